import {ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {View} from '../programs/program.js'
import type {Chunks} from '../programs/streams.js'
import type {Take, TarEntry} from '../programs/tar-entries.js'
import type {ByteString} from '../programs/tar-format.js'
import type {ServiceTree} from '../programs/view.js'
import type {Compression} from '../settings/settings.js'
import type {Receipt} from '../state/catalog-records.js'

/** Consumes a byte stream. If it throws, the read fails with `task-failed`, or with `no-capacity` for a full disk. */
export type Sink = (bytes: Chunks) => Promise<void>

/**
 * The ways to read one backup's data, such as a tar stream or a local file tree. The caller picks one, and nothing is
 * read until then.
 * If a read fails, discard the data received so far. For a stored backup, `check-failed` means that it is damaged.
 */
export interface Payload {
  readonly tree?: FileTree
  readonly fileSet?: FileSet
  readonly stream?: Stream
  readonly native?: NativeBackup
  readonly archive?: ArchiveFile
  readonly snapshot?: Snapshot
  /** Returns the notes and the volume name of a guest's backup, so that they can be stored with its copies. */
  describeOriginal?(): ResultAsync<Pick<Receipt, 'notes' | 'volume'>, Failure>
}

export type PayloadForm = Exclude<keyof Payload, 'describeOriginal'>

/** Receives a file or folder that was skipped because it cannot be read, with a reason such as `permission denied`. */
export type OnUnreadable = (path: string, reason: string) => void

/** The files to back up, if they are on this machine. The destination can then read them directly. */
export interface FileTree extends ServiceTree {
  /**
   * A temporary folder with generated files such as database dumps. Its subfolder `METADATA_FOLDER` is stored at the
   * top of the backup, regardless of exclude patterns.
   */
  readonly stagingFolder?: string
  /** Without it, an unreadable file fails the backup. */
  readonly onUnreadable?: OnUnreadable
  /** A destination's program that reads the files must run in this view, so that it follows no link of a container. */
  readonly view?: View | undefined
}

/**
 * Lists and reads the files to back up, for example on a remote host. Listing them first lets the caller download only
 * the changed ones. Both methods fail with `not-supported` if a required program is missing or prints invalid output,
 * or if `onFile` throws. The caller can then use tar instead.
 */
export interface FileSet {
  /**
   * Calls `onFile` for every file, directory and link to back up, in any order and possibly twice. Reads no contents.
   * Returns warnings.
   */
  list(onFile: (file: ListedFile) => void): ResultAsync<readonly string[], Failure>
  /**
   * Reads the files at `paths` and passes each to `onFile`. Each hard link is passed as a regular file with its own
   * contents. Skips files that were deleted since they were listed, and returns warnings. Fails with `check-failed` if
   * any other file is missing without a reason.
   */
  read(
    paths: readonly ByteString[],
    onFile: (entry: TarEntry, take: Take) => Promise<void>,
  ): ResultAsync<readonly string[], Failure>
}

export interface ListedFile {
  readonly path: ByteString
  readonly sizeBytes: number
  /** In whole seconds since 1970. Set only for regular files. */
  readonly modifiedAt?: number | undefined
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

/** Backup data as an uncompressed archive stream. */
export interface Stream {
  /**
   * The archive format: `tar`, or the file extension of a hypervisor's format, such as `vma`. Only the files in a `tar`
   * archive can be listed.
   */
  readonly format: string
  /** Set for the backup of a guest. The destination stores the stream as it is, without listing its files. */
  readonly isOpaque?: true
  /**
   * Streams the archive to `sink`, and returns the warnings of the program that produced it. Can be called more than
   * once.
   */
  read(sink: Sink): ResultAsync<readonly string[], Failure>
  /**
   * Returns a tar archive of one file or directory and its parent directories, without reading the whole backup. Absent
   * if the destination cannot do that.
   */
  readonly subtree?: (path: string) => Stream
  /** Present if the backup has an index with checksums. Reading then verifies each file against it. */
  readonly index?: {
    /** Calls `onFile` for each entry of the archive, without reading any contents. */
    list(onFile: (file: IndexedFile) => Promise<void>): ResultAsync<void, Failure>
    /** Returns an archive of some entries, which reads only the pieces of the backup that have them. */
    only(isWanted: (path: TarEntry['path']) => boolean): Stream
  }
}

/** An entry of an archive, as the backup's index describes it. */
export interface IndexedFile extends TarEntry {
  /** The checksum (hex) of a regular file. Sparse holes count as zeros. */
  readonly sha256: string | undefined
  /** The size without sparse holes. */
  readonly dataBytes: number
}

/** A guest backup that the hypervisor writes directly to a storage, as vzdump does. */
interface NativeBackup {
  readonly hypervisor: string
  /** The Proxmox volume ID of the backup. Absent if the backup has not been made yet. */
  readonly ref?: string
  /**
   * Verifies the backup's checksum, which the hypervisor does not do itself. Returns a warning if this machine cannot
   * read the backup. Absent if no checksum was recorded.
   */
  readonly verify?: () => ResultAsync<readonly string[], Failure>
}

/** The compressed file in which a backup is stored. Copying this file directly avoids recompressing the data. */
export interface ArchiveFile {
  readonly format: string
  readonly compression: Compression
  readonly storedBytes: number
  /** Streams the compressed backup file to `sink`, starting at byte offset `start`. */
  read(start: number, sink: Sink): ResultAsync<void, Failure>
  /** Returns the SHA-256 (hex) of the first `bytes` bytes, which is used to check a partial copy before resuming it. */
  prefixChecksum(bytes: number): ResultAsync<string, Failure>
}

/**
 * A backup as a snapshot in a restic repository. restic can copy and restore it directly, which is faster than
 * streaming it.
 */
export interface Snapshot {
  /** Access to the snapshot's individual files. Absent if the backup was piped into restic as a single archive. */
  readonly files?: {
    /**
     * Restores files with their full paths below an existing, empty folder.
     * @param paths the only files or directories to restore
     */
    extract(folder: string, paths?: readonly string[]): ResultAsync<void, Failure>
    /**
     * Reads and verifies a file or directory from the snapshot. Calls `onFile` for each entry, parents first. The
     * callback's `take` argument reads the entry's data, and is undefined if no data is available.
     */
    read(
      path: string,
      onFile: (entry: SnapshotEntry, take: Take | undefined) => Promise<void>,
    ): ResultAsync<void, Failure>
    /** Returns the names of each hard-linked file in the whole snapshot. Reads no contents. */
    hardLinks(): ResultAsync<ByteString[][], Failure>
  }
}

export interface SnapshotEntry extends TarEntry {
  /**
   * An ID shared by all hard links to the same file. Absent for a file without hard links. With old restic versions,
   * unrelated files can get the same ID if their timestamps match.
   */
  readonly inode?: string | undefined
  /** Set if the file name is not valid UTF-8 and its raw bytes are not available. */
  readonly hasUnknownName?: boolean
}

/** A failure to read a stored backup. */
export interface ReadFailure extends Failure {
  /**
   * Set if reading from the destination failed, as opposed to writing the data. A copy at another destination may then
   * still work.
   */
  readonly isUnreadable?: true
}

/** Marks a failure as an error in reading a backup from its destination. */
export function unreadable(failed: Failure): ReadFailure {
  return {...failed, isUnreadable: true}
}

/** The failure of a destination that finds the archive of a guest incomplete or corrupt while it stores a copy. */
export function damagedOriginal(reason: string): Failure {
  return failure('check-failed', reason, {details: {reason: 'original-damaged'}})
}

/** Converts an error thrown by a `Sink` to a `Failure`. */
export function sinkFailure(error: unknown): Failure {
  const {code, message} = error as NodeJS.ErrnoException
  if (code !== 'ENOSPC' && code !== 'EDQUOT') return failure('task-failed', message)
  return failure('no-capacity', 'the backup folder is full', {hint: 'Free some space, or keep fewer backups'})
}

/**
 * Runs `cleanUp` after `work` succeeds or fails, and returns the result of `work`. Use this instead of a `finally`
 * block inside `safeTry`, where a failing `yield*` skips that block.
 */
export function withCleanup<T>(
  work: ResultAsync<T, Failure>,
  cleanUp: () => PromiseLike<unknown>,
): ResultAsync<T, Failure> {
  return new ResultAsync(Promise.resolve(work).finally(cleanUp))
}
