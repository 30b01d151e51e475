/**
 * The results of backup tests on this machine. Each result is a file of its own, so concurrent runs need no lock.
 * Contexts that share an endpoint share their results.
 */
import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {defined} from '../../domain/defined.js'
import {groupBy} from '../../domain/group-by.js'
import type {RecordedTest} from '../../domain/restore-test/recorded.js'
import type {BackupTest} from '../../domain/restore-test/result.js'

/** More than one, so that testing older backups after a failure does not erase the failure. */
const BACKUPS_PER_GUEST = 10
const MAX_REASON_LENGTH = 500

const stored = z.object({
  endpoints: z.array(z.string()),
  test: z.object({
    vmid: z.int(),
    name: z.optional(z.string()),
    type: z.enum(['lxc', 'qemu']),
    result: z.enum(['booted', 'failed', 'unconfirmed']),
    reason: z.string(),
    testedAt: z.iso.datetime(),
    backup: z.object({time: z.string(), volume: z.string()}),
  }),
})

interface Entry {
  readonly file: string
  readonly test: RecordedTest
}

/**
 * Saves the results, except those of skipped tests, and deletes outdated ones.
 * @param endpoints the endpoints of the context, which identify the cluster
 * @returns a warning if the results could not be saved
 */
export function recordTests(
  environment: AppEnvironment,
  endpoints: readonly string[],
  tests: readonly BackupTest[],
): string | undefined {
  const folder = folderOf(environment)
  try {
    fs.mkdirSync(folder, {recursive: true, mode: 0o700})
    for (const test of tests) {
      if (test.result === 'skipped' || test.backup === undefined) continue
      // Parsing drops the other fields, such as the screenshot.
      const record = stored.parse({endpoints, test: {...test, reason: test.reason.slice(0, MAX_REASON_LENGTH)}})
      const file = path.join(folder, `${test.vmid}-${randomUUID()}.json`)
      replaceFile(file, `${JSON.stringify(record)}\n`, environment.unique())
    }

    prune(readEntries(folder, endpoints))
    return undefined
  } catch (error) {
    return `cannot save the results for the backup audit in ${folder}: ${(error as Error).message}`
  }
}

/** Returns the last result of each recently tested backup of a cluster, latest test first. Omits unreadable files. */
export function lastTests(environment: AppEnvironment, endpoints: readonly string[]): RecordedTest[] {
  try {
    return readEntries(folderOf(environment), endpoints).map(({test}) => test)
  } catch {
    return []
  }
}

function folderOf(environment: AppEnvironment): string {
  return path.join(stateFolder(environment), 'backup-tests')
}

function readEntries(folder: string, endpoints: readonly string[]): Entry[] {
  return fs
    .readdirSync(folder)
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => readEntry(path.join(folder, name), endpoints) ?? [])
    .sort((a, b) => Date.parse(b.test.testedAt) - Date.parse(a.test.testedAt))
}

function readEntry(file: string, endpoints: readonly string[]): Entry | undefined {
  try {
    const record = stored.parse(JSON.parse(fs.readFileSync(file, 'utf8')))
    const isSameCluster = record.endpoints.some((endpoint) => endpoints.includes(endpoint))
    return isSameCluster ? {file, test: defined(record.test)} : undefined
  } catch {
    // The file is damaged, or another run has just pruned it.
    return undefined
  }
}

function prune(latestFirst: readonly Entry[]): void {
  for (const entries of groupBy(latestFirst, ({test}) => test.vmid).values()) {
    const kept = new Set<string>()
    for (const {file, test} of entries) {
      if (kept.has(test.backup.volume) || kept.size === BACKUPS_PER_GUEST) fs.rmSync(file, {force: true})
      else kept.add(test.backup.volume)
    }
  }
}
