import {createCipheriv} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {BackupRuns} from '../../src/autopilot/backup/backup.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../src/autopilot/core/settings/settings.js'
import {BuiltInDrivers} from '../../src/autopilot/destinations/drivers.js'
import {StorageEstimates, type ServiceEstimate} from '../../src/autopilot/destinations/estimate/storage.js'
import {listedFiles} from '../../src/autopilot/platforms/files/settings.js'
import {surveyFiles} from '../../src/autopilot/platforms/files/survey.js'
import {defined} from '../../src/domain/defined.js'
import {DEFAULTS} from '../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'
import {expectOk} from '../helpers/result.js'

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
  for (let length = 0; length < bytes; length += words.at(-1)!.length + 1) {
    words.push(WORDS[Math.floor(WORDS.length * random() ** 2)]!)
  }

  return words.join(' ').slice(0, bytes)
}

/** Photos, with a new one each day, and a dump that changes completely. */
function change(folder: string, day: number): void {
  for (let index = 0; index < (day === 0 ? 8 : 1); index++) {
    fs.writeFileSync(path.join(folder, `${day}-${index}.jpg`), randomBytes(1.5 * MIB))
  }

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

  /** Makes nightly backups, and returns the estimate after the third night and the bytes used after the last. */
  async function estimateAndUse(backend: 'files' | 'restic') {
    const [source, backups] = [path.join(root, 'source'), path.join(root, 'backups')]
    fs.mkdirSync(source)
    let now = Date.UTC(2026, 0, 1, 3, 30)
    const service: ServiceSettings = {name: 'data', type: 'generic', backup: true, paths: [source], exclude: []}
    const backup = {...DEFAULTS.backup, backend, root: backups, retention: {last: VERSIONS}}
    const autopilot = new StubAutopilot({
      settings: {...DEFAULTS, backup, services: [service]},
      programs: new Programs(process.env),
      timing: {now: () => now, random: () => 0},
      database: await memoryDatabase(),
      drivers: BuiltInDrivers,
      folderUse: 'create',
      keyFile: path.join(root, 'key'),
    })
    const options = {parallel: 1, signal: autopilot.signal}
    let estimated: ServiceEstimate | undefined
    for (let day = 0; day < VERSIONS; day++) {
      change(source, day)
      const {results} = await new BackupRuns(autopilot).start([service], options)
      expect(results[0], JSON.stringify(results)).to.include({ok: true})
      if (day === 2) estimated = expectOk(await new StorageEstimates(autopilot).estimate(service))

      now += DAY
    }

    expect(estimated).to.deep.include({backups: {now: 3, full: VERSIONS}})
    const stored = backend === 'restic' ? path.join(backups, 'restic/data') : backups
    return {estimatedBytes: estimated![backend]!.fullBytes, usedBytes: sizeOf(stored)}
  }

  for (const backend of ['files', 'restic'] as const) {
    it(`the estimate is within 50% of the space that the ${backend} backend uses`, async () => {
      const {estimatedBytes, usedBytes} = await estimateAndUse(backend)
      expect(estimatedBytes / usedBytes).to.be.within(0.5, 1.5)
    })
  }

  it('adds up the sizes of files, also on other hosts', async () => {
    const folder = path.join(root, 'ä "source"')
    fs.mkdirSync(folder)
    for (let index = 0; index < 64; index++) fs.writeFileSync(path.join(folder, `${index}\n`), Buffer.alloc(MIB / 4, 1))

    fs.mkdirSync(path.join(root, 'bin'))
    // Does what sshd does with the last argument.
    fs.writeFileSync(path.join(root, 'bin/ssh'), '#!/bin/sh\neval "exec sh -c \\"\\${$#}\\""\n', {mode: 0o755})
    const programs = new Programs({...process.env, PATH: `${path.join(root, 'bin')}:${process.env.PATH}`})
    for (const host of [undefined, {destination: 'nas'}]) {
      const service = {name: 'data', type: 'generic', backup: true, paths: [folder], exclude: [], ...defined({host})}
      const sizeBytes = expectOk(
        await surveyFiles(service as ServiceSettings, listedFiles, new StubAutopilot({programs})),
      )
      expect(sizeBytes).to.equal(16 * MIB)
    }
  })
})
