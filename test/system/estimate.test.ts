import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import {createCipheriv} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {chunkBytes} from '../../src/autopilot/estimate/chunks.js'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import {defined} from '../../src/domain/defined.js'
import {BuiltInDrivers} from '../../src/autopilot/destinations/list.js'
import {BackupRuns} from '../../src/autopilot/jobs/backup.js'
import {FileMeasurer} from '../../src/autopilot/estimate/measure-files.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {StorageEstimates} from '../../src/autopilot/estimate/storage.js'
import {listedFiles} from '../../src/autopilot/services/paths.js'
import {memoryDatabase} from '../helpers/memory-database.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/copy-lab.js'
import {StubAutopilot} from '../helpers/stub-autopilot.js'
import {DEFAULTS} from '../helpers/autopilot-settings.js'

const MIB = 1024 * 1024
const DAY = 86_400_000
const VERSIONS = Number(process.env['SOAK_ROUNDS'] ?? 6)
/** Backups that are known at the time of the estimate. */
const KNOWN = 3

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

/** Makes the data on the first day, and changes them on the others. */
const DATA: Readonly<Record<string, (folder: string, day: number) => void>> = {
  'small texts, of which some are edited'(folder, day) {
    for (let index = 0; index < (day === 0 ? 600 : 20); index++) {
      const number = day === 0 ? index : Math.floor(random() * 600)
      fs.mkdirSync(path.join(folder, String(number % 20)), {recursive: true})
      const file = path.join(folder, String(number % 20), `${number}.txt`)
      fs.appendFileSync(file, text(day === 0 ? 500 + random() ** 3 * 30_000 : 300))
    }
  },
  'photos, some of them twice, and new ones each day'(folder, day) {
    for (let index = 0; index < (day === 0 ? 8 : 1); index++) {
      const photo = randomBytes(MIB * (1 + random()))
      fs.writeFileSync(path.join(folder, `${day}-${index}.jpg`), photo)
      if (index % 5 === 0 && day % 3 === 0) fs.writeFileSync(path.join(folder, `copy ${day}-${index}.jpg`), photo)
    }
  },
  'a disk with holes and repeated parts, of which one per cent changes'(folder, day) {
    const file = fs.openSync(path.join(folder, 'disk.img'), day === 0 ? 'w' : 'r+')
    const size = 48 * MIB
    if (day === 0) {
      const repeated = Buffer.from(text(3 * MIB))
      fs.writeSync(file, Buffer.concat([Buffer.from(text(4 * MIB)), repeated, randomBytes(20 * MIB)]), 0, null, 0)
      fs.writeSync(file, Buffer.concat([repeated, Buffer.from(text(3 * MIB))]), 0, null, 36 * MIB)
      fs.ftruncateSync(file, size)
    } else {
      const changed = Buffer.from(text(size / 100))
      fs.writeSync(file, changed, 0, changed.length, Math.floor(random() * (size - changed.length)))
    }

    fs.closeSync(file)
  },
}

describe('the estimate of storage', () => {
  let root: string

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-estimate-'))
  })
  afterEach(() => fs.rmSync(root, {recursive: true, force: true, maxRetries: 10}))

  const sizeOf = (folder: string): number =>
    fs
      .readdirSync(folder, {recursive: true, encoding: 'utf8'})
      .map((name) => fs.statSync(path.join(folder, name)))
      .reduce((sum, one) => sum + (one.isFile() ? one.size : 0), 0)

  for (const [name, change] of Object.entries(DATA)) {
    it(`is within 20% of what restic and zstd need for ${name}`, async () => {
      const [source, archives, repository] = ['source', 'archives', 'repository'].map((one) => path.join(root, one))
      fs.mkdirSync(source!)
      const restic = (...args: readonly string[]): void =>
        void execFileSync('restic', ['--repo', repository!, '--quiet', ...args], {
          env: {...process.env, RESTIC_PASSWORD: QUICK_PASSWORD},
        })
      // A new repository would cut files at other places each time.
      putQuickRepository(repository!)
      const programs = new Programs(process.env)
      let now = Date.UTC(2026, 0, 1, 3, 30)
      const backup = {...DEFAULTS.backup, root: archives!, retention: {last: VERSIONS}}
      const service: ServiceSettings = {name: 'data', type: 'generic', backup: true, paths: [source!], exclude: []}
      const autopilot = new StubAutopilot({
        settings: {...DEFAULTS, backup, services: [service]},
        programs,
        timing: {now: () => now, random: () => 0},
        database: await memoryDatabase(),
        drivers: BuiltInDrivers,
        folderUse: 'create',
        keyFile: path.join(root, 'key'),
      })
      const estimates = new StorageEstimates(autopilot)
      const options = {accept: false, parallel: 1, signal: autopilot.signal}
      let estimated: Awaited<ReturnType<StorageEstimates['estimate']>> | undefined
      for (let day = 0; day < VERSIONS; day++) {
        change(source!, day)
        restic('backup', source!)
        const {results} = await new BackupRuns(autopilot).start([service], options)
        expect(results[0], JSON.stringify(results)).to.include({ok: true})
        if (day === KNOWN - 1) estimated = await estimates.estimate(service)
        now += DAY
      }

      const {files, restic: chunks, ...rest} = estimated!._unsafeUnwrap()
      expect(rest).to.deep.include({backups: {now: KNOWN, full: VERSIONS}, changes: 'backups'})
      expect(files!.fullBytes / sizeOf(archives!), 'archives').to.be.within(0.8, 1.2)
      expect(chunks!.fullBytes / sizeOf(repository!), 'restic').to.be.within(0.8, 1.2)
    })
  }

  it('reads a sample of large data, also on other hosts', async () => {
    const folder = path.join(root, 'ä "source"')
    fs.mkdirSync(folder)
    for (let index = 0; index < 40; index++) fs.writeFileSync(path.join(folder, `${index}\n`), randomBytes(MIB + index))
    fs.writeFileSync(path.join(folder, 'dïsk'), Buffer.concat([randomBytes(64 * MIB), Buffer.alloc(64 * MIB)]))
    // tar prints times without a fraction shorter, and fills the gap before the name.
    for (const name of fs.readdirSync(folder)) fs.utimesSync(path.join(folder, name), 1e9, 1e9)
    fs.mkdirSync(path.join(root, 'bin'))
    // Does what sshd does with the last argument.
    fs.writeFileSync(path.join(root, 'bin/ssh'), '#!/bin/sh\neval "exec sh -c \\"\\${$#}\\""\n', {mode: 0o755})
    const programs = new Programs({...process.env, PATH: `${path.join(root, 'bin')}:${process.env.PATH}`})
    for (const host of [undefined, {destination: 'nas'}]) {
      const service = {
        ...{name: 'data', type: 'generic', backup: true, paths: [folder], exclude: []},
        ...defined({host}),
      }
      const measurer = new FileMeasurer(
        service as ServiceSettings,
        listedFiles,
        new StubAutopilot({programs}),
        100 * MIB,
      )
      const measured = await measurer.current('run')
      measurer.close()
      const {archiveBytes, chunks, sizeBytes} = measured.match(
        (value) => value,
        ({message}) => expect.fail(message),
      )
      expect(Math.round(sizeBytes / MIB)).to.equal(168)
      expect(archiveBytes / MIB).to.be.within(70, 140)
      expect(chunkBytes(chunks) / MIB).to.be.within(70, 140)
    }
  })
})
