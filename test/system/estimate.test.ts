import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import {createCipheriv} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import {defined} from '../../src/domain/defined.js'
import {BuiltInDrivers} from '../../src/autopilot/destinations/list.js'
import {BackupRuns} from '../../src/autopilot/jobs/backup.js'
import {measureRatios} from '../../src/autopilot/estimate/sample.js'
import {surveyFiles} from '../../src/autopilot/sources/survey.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {StorageEstimates, type ServiceEstimate} from '../../src/autopilot/estimate/storage.js'
import {drain} from '../../src/autopilot/programs/streams.js'
import {listedFiles} from '../../src/autopilot/services/paths.js'
import {memoryDatabase} from '../helpers/memory-database.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/copy-lab.js'
import {StubAutopilot} from '../helpers/stub-autopilot.js'
import {DEFAULTS} from '../helpers/autopilot-settings.js'

const MIB = 1024 * 1024
const DAY = 86_400_000
const VERSIONS = 6

/** Always the same numbers, 0..1. */
function numbers(seed: number): () => number {
  let state = seed
  return () => {
    state = Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 0x9e3779b9
    return ((state ^ (state >>> 13)) >>> 0) / 2 ** 32
  }
}

const random = numbers(1)
const WORDS = Array.from({length: 3000}, () => Math.floor(random() * 1e9).toString(36))

/** Data that cannot be compressed, and is the same in each run. */
function randomBytes(size: number): Buffer {
  const key = Buffer.from(Array.from({length: 16}, () => random() * 256))
  return createCipheriv('aes-128-ctr', key, key).update(Buffer.alloc(Math.floor(size)))
}

function text(bytes: number): string {
  const words: string[] = []
  for (let length = 0; length < bytes; length += words.at(-1)!.length + 1)
    words.push(WORDS[Math.floor(WORDS.length * random() ** 2)]!)
  return words.join(' ').slice(0, bytes)
}

/** Photos, with a new one each day, and a dump that changes completely. */
function change(folder: string, day: number): void {
  for (let index = 0; index < (day === 0 ? 8 : 1); index++)
    fs.writeFileSync(path.join(folder, `${day}-${index}.jpg`), randomBytes(1.5 * MIB))
  fs.writeFileSync(path.join(folder, 'dump.sql'), text(2 * MIB))
}

describe('the storage estimate', () => {
  let root: string

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-estimate-'))
  })
  afterEach(() => fs.rmSync(root, {recursive: true, force: true, maxRetries: 10}))

  const sizeOf = (folder: string): number =>
    fs
      .readdirSync(folder, {recursive: true, encoding: 'utf8'})
      .map((name) => fs.statSync(path.join(folder, name)))
      .reduce((sum, stats) => sum + (stats.isFile() ? stats.size : 0), 0)

  it('the estimate is within 30% of the space that restic and zstd use', async () => {
    const [source, archives, repository] = [
      path.join(root, 'source'),
      path.join(root, 'archives'),
      path.join(root, 'repository'),
    ]
    fs.mkdirSync(source)
    putQuickRepository(repository)
    const restic = (...args: readonly string[]): string =>
      execFileSync('restic', ['--repo', repository, '--quiet', ...args], {
        env: {...process.env, RESTIC_PASSWORD: QUICK_PASSWORD},
        encoding: 'utf8',
      })
    let now = Date.UTC(2026, 0, 1, 3, 30)
    const service: ServiceSettings = {name: 'data', type: 'generic', backup: true, paths: [source], exclude: []}
    const backup = {...DEFAULTS.backup, root: archives, retention: {last: VERSIONS}}
    const autopilot = new StubAutopilot({
      settings: {...DEFAULTS, backup, services: [service]},
      programs: new Programs(process.env),
      timing: {now: () => now, random: () => 0},
      database: await memoryDatabase(),
      drivers: BuiltInDrivers,
      folderUse: 'create',
      keyFile: path.join(root, 'key'),
    })
    const options = {accept: false, parallel: 1, signal: autopilot.signal}
    let estimated: ServiceEstimate | undefined
    for (let day = 0; day < VERSIONS; day++) {
      change(source, day)
      for (const name of [`${day}-0.jpg`, 'dump.sql']) fs.utimesSync(path.join(source, name), now / 1000, now / 1000)
      restic('backup', source)
      const {results} = await new BackupRuns(autopilot).start([service], options)
      expect(results[0], JSON.stringify(results)).to.include({ok: true})
      if (day === 2) estimated = (await new StorageEstimates(autopilot).estimate(service))._unsafeUnwrap()
      now += DAY
    }

    expect(estimated).to.deep.include({backups: {now: 3, full: VERSIONS}})
    expect(estimated!.files!.fullBytes / sizeOf(archives), 'archives').to.be.within(0.7, 1.3)
    expect(estimated!.restic!.fullBytes / sizeOf(repository), 'restic').to.be.within(0.7, 1.3)
  })

  it('counts duplicate files once for restic, as its dry run reports', async () => {
    const photo = randomBytes(16 * MIB)
    for (const name of ['a', 'b', 'c', 'd']) fs.writeFileSync(path.join(root, name), photo)
    const service: ServiceSettings = {name: 'data', type: 'generic', backup: true, paths: [root], exclude: []}
    const autopilot = new StubAutopilot({programs: new Programs(process.env)})
    const ratios = await surveyFiles(service, listedFiles, autopilot).andThen((survey) =>
      measureRatios(autopilot, survey),
    )
    expect(ratios._unsafeUnwrap()?.archive).to.be.closeTo(1, 0.05)
    expect(ratios._unsafeUnwrap()?.chunks).to.be.within(0.25, 0.9)
  })

  it('reads a sample of large data, also on other hosts', async () => {
    const folder = path.join(root, 'ä "source"')
    fs.mkdirSync(folder)
    for (let index = 0; index < 64; index++) fs.writeFileSync(path.join(folder, `${index}\n`), Buffer.alloc(MIB / 4, 1))
    // tar prints times without a fraction shorter, and fills the gap before the name.
    for (const name of fs.readdirSync(folder)) fs.utimesSync(path.join(folder, name), 1e9, 1e9)
    fs.mkdirSync(path.join(root, 'bin'))
    // Does what sshd does with the last argument.
    fs.writeFileSync(path.join(root, 'bin/ssh'), '#!/bin/sh\neval "exec sh -c \\"\\${$#}\\""\n', {mode: 0o755})
    const programs = new Programs({...process.env, PATH: `${path.join(root, 'bin')}:${process.env.PATH}`})
    for (const host of [undefined, {destination: 'nas'}]) {
      const service = {name: 'data', type: 'generic', backup: true, paths: [folder], exclude: [], ...defined({host})}
      const survey = (
        await surveyFiles(service as ServiceSettings, listedFiles, new StubAutopilot({programs}))
      )._unsafeUnwrap()
      expect(survey.sizeBytes).to.equal(16 * MIB)
      expect(
        await survey
          .sample(4 * MIB)
          .read(drain)
          .unwrapOr(0),
      ).to.equal(4 * MIB)
      // These files are far larger than the sample may be.
      expect(
        await survey
          .sample(MIB / 4)
          .read(drain)
          .unwrapOr(0),
      ).to.be.within(MIB, 2 * MIB)
    }
  })
})
