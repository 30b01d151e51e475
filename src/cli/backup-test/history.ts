import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {
  conclusiveTest,
  currentTest,
  lastValidPass,
  testWithUnits,
  type RecordedTest,
  type TestRecord,
} from '../../domain/restore-test/recorded.js'
import type {BackupTest} from '../../domain/restore-test/result.js'

/** `restore` avoids the backups that have failed a test, so more than the last test is kept. */
const BACKUPS_PER_GUEST = 10
const MAX_REASON_LENGTH = 500

const texts = z.prefault(z.array(z.string()), [])
const stored = z.object({
  cluster: z.optional(z.string()),
  endpoints: z.array(z.string()),
  // The object is loose, so that it keeps the optional fields that only the report shows.
  test: z.looseObject({
    vmid: z.int(),
    type: z.enum(['lxc', 'qemu']),
    result: z.enum(['booted', 'failed', 'skipped', 'unconfirmed']),
    reason: z.string(),
    testedAt: z.iso.datetime(),
    backup: z.optional(z.looseObject({time: z.string(), volume: z.string()})),
    failedUnits: z.optional(z.array(z.string())),
    leftOut: texts,
    removed: texts,
    warnings: texts,
  }),
})

interface Entry {
  readonly file: string
  readonly test: BackupTest
}

/**
 * Stores each test in a file of its own, so that concurrent runs need no lock. Tests belong to a cluster's ID. While
 * that is unknown, contexts that share an endpoint share their tests.
 */
export class TestFiles implements TestRecord {
  private readonly folder: string
  private readonly clusterFile: string

  constructor(
    private readonly environment: AppEnvironment,
    private readonly endpoints: readonly string[],
  ) {
    this.folder = path.join(stateFolder(environment), 'backup-tests')
    this.clusterFile = path.join(this.folder, `cluster-${hashOf(endpoints.join(' '))}`)
  }

  setCluster(id: string): void {
    if (id === this.cluster()) return

    try {
      fs.mkdirSync(this.folder, {recursive: true, mode: 0o700})
      replaceFile(this.clusterFile, id, this.environment.unique())
    } catch {
      // `add` warns about an unusable folder.
    }
  }

  add({screenshot, ...complete}: BackupTest): string | undefined {
    // Tests are saved by VMID, so that of an upload would count for an unrelated guest.
    if (complete.backup?.uploaded) return undefined

    const test = {...complete, reason: complete.reason.slice(0, MAX_REASON_LENGTH)}
    const text = `${JSON.stringify({cluster: this.cluster(), endpoints: this.endpoints, test})}\n`
    const file = path.join(this.folder, `${test.vmid}-${hashOf(text)}.json`)
    try {
      fs.mkdirSync(this.folder, {recursive: true, mode: 0o700})
      replaceFile(file, text, this.environment.unique())
      if (screenshot !== undefined) fs.writeFileSync(pictureOf(file), screenshot, {mode: 0o600})

      prune(this.entries(`${test.vmid}-`))
      return undefined
    } catch (error) {
      return `cannot save the results of the test in ${this.folder}: ${(error as Error).message}`
    }
  }

  list(): BackupTest[] {
    return this.entries().map(({test}) => test)
  }

  screenshotFile({testedAt, vmid}: RecordedTest): string | undefined {
    const entry = this.entries(`${vmid}-`).find(({test}) => test.testedAt === testedAt)
    return entry !== undefined && fs.existsSync(pictureOf(entry.file)) ? pictureOf(entry.file) : undefined
  }

  private cluster(): string | undefined {
    try {
      return fs.readFileSync(this.clusterFile, 'utf8')
    } catch {
      return undefined
    }
  }

  /** Returns the readable files of this cluster, latest test first. */
  private entries(prefix = ''): Entry[] {
    const cluster = this.cluster()
    try {
      return fs
        .readdirSync(this.folder)
        .filter((name) => name.startsWith(prefix) && name.endsWith('.json'))
        .map((name) => readEntry(path.join(this.folder, name), cluster, this.endpoints))
        .filter((entry) => entry !== undefined)
        .sort((a, b) => Date.parse(b.test.testedAt) - Date.parse(a.test.testedAt))
    } catch {
      return []
    }
  }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

function pictureOf(file: string): string {
  return file.replace(/\.json$/, '.png')
}

function readEntry(file: string, cluster: string | undefined, endpoints: readonly string[]): Entry | undefined {
  try {
    const record = stored.parse(JSON.parse(fs.readFileSync(file, 'utf8')))
    const hasIds = cluster !== undefined && record.cluster !== undefined
    const isSameCluster = hasIds
      ? record.cluster === cluster
      : record.endpoints.some((endpoint) => endpoints.includes(endpoint))
    return isSameCluster ? {file, test: record.test as BackupTest} : undefined
  } catch {
    // The file is damaged, or another run has just pruned it.
    return undefined
  }
}

/** Keeps the tests that decide a guest's state, its last attempt and success, and the last verdict on each recent backup. */
function prune(latestFirst: readonly Entry[]): void {
  const tests = latestFirst.map(({test}) => test)
  const current = currentTest(tests)
  const passed = lastValidPass(
    tests,
    ({result}) => result === 'booted',
    ({backup}) => backup?.volume,
  )
  const needed = new Set([tests[0], current, passed, conclusiveTest(tests), testWithUnits(tests)])
  const volumes = new Set<string | undefined>()
  for (const {file, test} of latestFirst) {
    const isConclusive = test.result === 'booted' || test.result === 'failed'
    const isRecent = isConclusive && !volumes.has(test.backup?.volume) && volumes.size < BACKUPS_PER_GUEST
    if (isRecent) volumes.add(test.backup?.volume)
    if (test !== current) fs.rmSync(pictureOf(file), {force: true})
    if (!isRecent && !needed.has(test)) fs.rmSync(file, {force: true})
  }
}
