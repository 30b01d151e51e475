/**
 * Reads when each file of a restic repository was uploaded to its server. On an append-only server, an intruder with
 * stolen credentials cannot forge these times. So they show which files existed before a break-in.
 */
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {withoutLogin} from '../../../core/settings/location.js'

const KINDS = ['data', 'index', 'keys', 'locks', 'snapshots'] as const
const SHARD = /^[\da-f]{2}$/
const FINGERPRINT_LENGTH = 32

/** A file or folder in a restic repository. Do not trust its name or type, because an intruder may have created it. */
export interface Arrival {
  readonly kind: (typeof KINDS)[number]
  readonly name: string
  /** Path of the entry, relative to the repository. */
  readonly path: string
  /**
   * The file's modification time, in ms since 1970. This is its upload time, because restic's REST protocol gives
   * clients no way to change it.
   */
  readonly arrivedAt: number
  readonly sizeBytes: number
}

/** Returns the absolute path of a repository. Fails with `not-supported` for a remote address, and with `not-found`. */
export function repositoryFolder(address: string, cwd: string): Result<string, Failure> {
  const folder = path.resolve(cwd, address)
  if (['config', 'keys'].every((name) => fs.existsSync(path.join(folder, name)))) return ok(folder)
  if (/^[a-z][a-z\d]+:/.test(address)) {
    return fail('not-supported', `cannot determine when files were uploaded to ${withoutLogin(address)}`, {
      hint: 'Only the backup server knows the real upload times. Run this command on that server, and pass the repository folder',
    })
  }

  return fail('not-found', `no restic repository found in ${folder}`, {
    hint: 'Use the restic repository folder, which contains config, data and snapshots',
  })
}

/**
 * Lists the files of a repository in the order in which they were uploaded. Fails with `refused` if the folder cannot
 * be read.
 */
export function listArrivals(folder: string, kinds: readonly Arrival['kind'][] = KINDS): Result<Arrival[], Failure> {
  const entriesOf = (kind: Arrival['kind'], parent: string): Arrival[] =>
    fs.readdirSync(path.join(folder, parent)).flatMap((name) => {
      const relative = path.join(parent, name)
      const stats = fs.lstatSync(path.join(folder, relative), {throwIfNoEntry: false})
      if (stats === undefined) return []
      if (parent === 'data' && SHARD.test(name) && stats.isDirectory()) return entriesOf(kind, relative)
      return {kind, name, path: relative, arrivedAt: stats.mtimeMs, sizeBytes: stats.size}
    })
  return inFolder('read', folder, () =>
    kinds
      .filter((kind) => fs.existsSync(path.join(folder, kind)))
      .flatMap((kind) => entriesOf(kind, kind))
      .sort((a, b) => a.arrivedAt - b.arrivedAt),
  )
}

/**
 * Returns the upload time of each snapshot, in ms since 1970, by its ID. Fails with `refused` if the folder cannot be
 * read.
 */
export function snapshotArrivals(folder: string): Result<Map<string, number>, Failure> {
  return listArrivals(folder, ['snapshots']).map((files) => new Map(files.map((file) => [file.name, file.arrivedAt])))
}

/**
 * Hashes the IDs of the snapshots uploaded up to `time` (ms since 1970). The user copies this hash from the backup
 * server to the client, to prove that both see the same snapshots. It is not stored in the repository, where an
 * intruder could forge it.
 */
export function fingerprintOf(snapshotIds: readonly string[], time: number): string {
  const text = JSON.stringify([time, snapshotIds.toSorted()])
  return createHash('sha256').update(text).digest('hex').slice(0, FINGERPRINT_LENGTH)
}

/** Runs file operations in a repository. Fails with `refused` if they throw. */
export function inFolder<T>(action: string, folder: string, work: () => T): Result<T, Failure> {
  return Result.fromThrowable(work, (error) =>
    failure('refused', `cannot ${action} ${folder}: ${(error as Error).message}`, {
      hint: 'Run the command as the user who owns the repository, and check the free space',
    }),
  )()
}
