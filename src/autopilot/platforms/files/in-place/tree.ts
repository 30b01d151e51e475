import {createHash} from 'node:crypto'
import {hashHole} from '../../../core/programs/holes.js'
import {isWithin} from '../../../core/programs/paths.js'
import {extentsOf, type Take, type TarEntry} from '../../../core/programs/tar-entries.js'
import type {ByteString} from '../../../core/programs/tar-format.js'

/**
 * How many bytes of each SHA-256 checksum are kept in memory. A prefix is enough to tell file versions apart, and saves
 * memory in backups with many files.
 */
const CHECKSUM_BYTES = 16
const ZEROS = Buffer.alloc(2 ** 20)

/**
 * The suffixes of SQLite's journal files. They must be replaced together with their database, or SQLite would apply
 * them to the wrong version of it.
 */
export const JOURNAL_SUFFIXES = ['-wal', '-shm', '-journal']

export interface Attributes {
  readonly mode: number
  readonly uid: number
  readonly gid: number
  /** The modification time in seconds since 1970, as a decimal number without trailing zeros. */
  readonly mtime: string
}

/**
 * The desired state of a path after a restore. If owner, mode and time are not given, the path keeps its current ones.
 */
export interface DesiredFile extends Partial<Omit<Attributes, 'mtime'>> {
  readonly type: string
  readonly mtime?: string | undefined
  readonly size?: number | undefined
  /** The size of the file, not counting sparse holes. */
  readonly dataBytes?: number
  /** The checksum of a file, or the target of a symbolic link. Absent if it is unknown. */
  readonly content?: string | undefined
  /** The file's extended attributes and ACLs from the tar archive, as JSON. */
  readonly extended?: string | undefined
  /** An ID that all hard links to one file share. */
  linkGroup?: string | undefined
  /** Set if the restore must replace this file or folder entirely, without comparing it with the backup first. */
  isForced?: true
  /** Whether the file on the host matched the backup when they were last compared. */
  state: 'different' | 'missing' | 'same'
}

export type Tree = Map<ByteString, DesiredFile>

/** A file or folder that is restored together with everything below it. */
export interface Root {
  /** The path of the file or folder in the backup. */
  readonly stored: ByteString
  /** The path on the host as written in the config file. Exclude patterns are matched against this form. */
  readonly name: ByteString
  /** The path on the host, with symbolic links in its parent directories resolved. */
  readonly path: ByteString
  /** The backed-up folder that contains the path being restored. The two are often the same. */
  readonly top: ByteString
  /**
   * A restore normally saves the files that it replaces next to the backed-up folder. False if it cannot, for example
   * because the parent folder is read-only.
   */
  readonly hasUsableParent: boolean
}

/** The paths on a host that a restore works on. */
export interface RestoreScope {
  readonly roots: readonly Root[]
  /** Paths that the restore must not read, move or write. */
  readonly protectedPaths: readonly ByteString[]
  /**
   * The data directories that database dumps are loaded into. The restore may replace files in them even if they match
   * an exclude pattern.
   */
  readonly dataDirectories: readonly ByteString[]
  /** The exclude patterns from the config file. */
  readonly exclude: readonly string[]
}

export function parentOf(path: ByteString): ByteString {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}

/** Yields a path, followed by each of its parent directories up to `/`. */
export function* upwardsFrom(path: ByteString): Generator<ByteString> {
  for (let current = path; current !== '/'; current = parentOf(current)) yield current

  yield '/'
}

/** Returns the innermost of the given folders that contains or equals a path. */
export function innermost(path: ByteString, folders: {has(path: ByteString): boolean}): ByteString | undefined {
  for (const folder of upwardsFrom(path)) if (folders.has(folder)) return folder
  return undefined
}

/** Replaces the leading folder `from` in a path with the folder `to`. */
export function rebase(path: ByteString, from: ByteString, to: ByteString): ByteString {
  if (from === to) return path
  if (path === from) return to
  return (to === '/' ? '' : to) + path.slice(from === '/' ? 0 : from.length)
}

/** Returns the path in the backup for a path on the host, which must be in one of the roots. */
export function storedPath(path: ByteString, roots: readonly Root[]): ByteString {
  const root = roots.find((candidate) => isWithin(path, candidate.path))!
  return rebase(path, root.path, root.stored)
}

/** True for an absolute path that has no empty, `.` or `..` segments. */
export function isPlainPath(path: string): boolean {
  return path === '/' || (path.startsWith('/') && !/\/\.{0,2}(?:\/|$)|\0/.test(path))
}

/** Returns the SQLite database that a journal file belongs to, judging by its name: `app.db` for `app.db-wal`. */
export function databaseOf(path: ByteString): ByteString | undefined {
  const suffix = JOURNAL_SUFFIXES.find((candidate) => path.endsWith(candidate))
  return suffix && path.slice(0, -suffix.length)
}

/** Makes a real copy of a string. A substring would keep the much larger string that it was cut from in memory. */
export function copyString(text: ByteString): ByteString {
  return Buffer.from(text, 'latin1').toString('latin1')
}

export function normalTime(seconds: string): string {
  return seconds.includes('.') ? seconds.replace(/\.?0*$/, '') : seconds
}

export function shortChecksum(sha256: Buffer): string {
  return sha256.toString('latin1', 0, CHECKSUM_BYTES)
}

/**
 * Reads one file from a tar archive, and returns its checksum and data size. Sparse holes count as zeros in the
 * checksum, and are not included in the size.
 */
export async function checksumEntry(entry: TarEntry, take: Take): Promise<{content: string; dataBytes: number}> {
  const hash = createHash('sha256')
  let position = 0
  let dataBytes = 0
  for (const [offset, length] of [...extentsOf(entry), [entry.size, 0] as const]) {
    await hashHole(hash, offset - position)
    for await (const chunk of take(length)) {
      hash.update(chunk)
      // Do not count all-zero chunks. restic restores them as holes in a sparse file, so they need no disk space.
      if (!ZEROS.subarray(0, chunk.length).equals(chunk)) dataBytes += chunk.length
    }

    position = offset + length
  }

  return {content: shortChecksum(hash.digest()), dataBytes}
}
