import {ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import type {Chunks} from '../programs/streams.js'
import type {Take, TarEntry} from '../programs/tar-entries.js'
import type {ByteString} from '../programs/tar-format.js'
import type {Compression} from '../settings/settings.js'
import type {Receipt} from './records.js'

export type Async<T> = ResultAsync<T, Failure>

/** Consumes a byte stream. If it throws, the read fails with `task-failed`, or with `no-capacity` for a full disk. */
export type Sink = (bytes: Chunks) => Promise<void>

/**
 * The data of one backup, in every form in which it is available. A source or a destination produces a payload, and the
 * receiver picks the form that suits it best. Nothing is read until a form is used.
 *
 * Reading a stored replica fails with `check-failed` only if the replica is damaged. A consumer must discard what it has received
 * if the read fails.
 */
export interface Payload {
  readonly tree?: FileTree
  readonly fileSet?: FileSet
  readonly stream?: Stream
  readonly native?: NativeBackup
  readonly archive?: ArchiveFile
  readonly snapshot?: Snapshot
  /** Returns the properties of a guest's backup that a copy stores in its receipt. */
  describeOriginal?(): Async<Pick<Receipt, 'notes' | 'volume'>>
}

export type PayloadForm = Exclude<keyof Payload, 'describeOriginal'>

/** Files on this machine, which the destination may read itself. */
export interface FileTree {
  readonly paths: readonly string[]
  /** Patterns from the config file. */
  readonly exclude: readonly string[]
  /** Exact paths to skip, such as the backup folders and the signing key. */
  readonly excludedPaths: readonly string[]
  /** A folder whose subfolder `METADATA_FOLDER` is stored at the top of the backup. No exclusion applies to it. */
  readonly stagingFolder?: string
}

/**
 * Files that only the source can read, for example on another host. A destination may ask for the changed ones only. Both methods
 * fail with `not-supported` if the host lacks a program, if its output is malformed, or if the callback throws. The stream of the
 * same payload may still work then.
 */
export interface FileSet {
  /** Reports every file, directory and link, in any order and possibly twice, and returns warnings. Reads no contents. */
  list(onFile: (file: ListedFile) => void): Async<readonly string[]>
  /** Reads listed paths, and returns warnings. Hard links arrive as separate files. A deleted file is skipped with a warning. */
  read(paths: readonly ByteString[], onFile: (entry: TarEntry, take: Take) => Promise<void>): Async<readonly string[]>
}

export interface ListedFile {
  readonly path: ByteString
  readonly sizeBytes: number
  /**
   * A value that changes whenever the file's contents or metadata change. Absent for files generated for this backup,
   * such as a database copy.
   */
  readonly fingerprint?: string | undefined
  /**
   * Identifies the inode, so that all hard links to a file have the same value. Absent for files without hard links.
   */
  readonly inode?: string | undefined
}

/** An uncompressed archive. */
export interface Stream {
  /** `tar`, or the file extension of a hypervisor's format, such as `vma`. Only `tar` has a file list. */
  readonly format: string
  /** Set for the backup of a guest. The destination stores the stream as it is, without listing its files. */
  readonly isOpaque?: true
  /** Passes the archive to `sink`, and returns the warnings of the program that produced it. May be called again. */
  read(sink: Sink): Async<readonly string[]>
  /**
   * Returns a tar archive of one file or directory and its parents, without reading the whole backup. Absent if that is
   * not possible.
   */
  readonly subtree?: (path: string) => Stream
}

/** A guest backup that the hypervisor writes directly to a storage, as vzdump does. */
export interface NativeBackup {
  readonly hypervisor: string
  /** Volume ID of the stored backup. Absent for a guest that is about to be backed up. */
  readonly ref?: string
  /**
   * Compares the stored data with the receipt, which the hypervisor does not do. Absent if the receipt has no checksum.
   * Returns a warning if the data is not accessible from this machine.
   */
  readonly verify?: () => Async<readonly string[]>
}

/** Shortcut: the compressed file in which a replica is stored, which can be copied without recompressing it. */
export interface ArchiveFile {
  readonly format: string
  readonly compression: Compression
  readonly storedBytes: number
  /** Passes the file to `sink`, from byte `start` on. */
  read(start: number, sink: Sink): Async<void>
  /** Returns the SHA-256 (hex) of the first `bytes` bytes, which is used to check a partial copy before resuming it. */
  prefixChecksum(bytes: number): Async<string>
}

/** Shortcut: a snapshot in a restic repository, which restic can copy and restore by itself. */
export interface Snapshot {
  /** Access to the individual files of the snapshot. Absent if the snapshot contains a stream instead. */
  readonly files?: {
    /**
     * Restores files with their full paths below an existing, empty folder.
     * @param paths the only files or directories to restore
     */
    extract(folder: string, paths?: readonly string[]): Async<void>
    /**
     * Reads and verifies a file or directory, and reports each directory before its contents. `take` is absent if the contents of
     * a file are not available in this way.
     */
    read(path: string, onFile: (entry: SnapshotEntry, take: Take | undefined) => Promise<void>): Async<void>
  }
}

export interface SnapshotEntry extends TarEntry {
  /**
   * Identifies the inode of a file with hard links; absent for other files. Unrelated files can have the same value.
   */
  readonly inode?: string | undefined
  /** Set if the file name is not valid UTF-8 and its raw bytes are not available. */
  readonly hasUnknownName?: boolean
}

/** A failed read of a replica. */
export interface ReadFailure extends Failure {
  /** Set if the destination caused the failure, not the receiver, so that another replica may work. */
  readonly isUnreadable?: true
}

/** Marks a failure as caused by the destination. */
export function unreadable(failed: Failure): ReadFailure {
  return {...failed, isUnreadable: true}
}

/** Converts an error thrown by a `Sink` to a `Failure`. */
export function sinkFailure(error: unknown): Failure {
  const {code, message} = error as NodeJS.ErrnoException
  if (code !== 'ENOSPC' && code !== 'EDQUOT') return failure('task-failed', message)
  return failure('no-capacity', 'the backup folder is full', {hint: 'Free some space, or keep fewer backups'})
}

/**
 * Runs `cleanUp` after `work`, whether that succeeds or fails, and returns the result of `work`. Inside `safeTry`, a
 * failing `yield*` would skip a `finally` block.
 */
export function withCleanup<T>(work: Async<T>, cleanUp: () => PromiseLike<unknown>): Async<T> {
  return new ResultAsync(Promise.resolve(work).finally(cleanUp))
}
