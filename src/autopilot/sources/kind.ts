import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Programs} from '../programs/program.js'
import type {ServiceSettings} from '../settings/settings.js'

type Step = (service: ServiceSettings, programs: Programs) => Promise<Result<void, Failure>>

/** Describes how one kind of service is backed up and restored as files. */
export interface ServiceFiles {
  /** Returns the absolute paths to back up. Fails with `not-found` if one of them does not exist. */
  paths(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>>
  /**
   * Returns the folders and files that an in-place restore may write to. They come from the config file and the host, never
   * from the backup. Default: `paths`.
   */
  restorable?(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** True if a destination may read the discovered `paths` without tar. That is always allowed for `backup_paths`. */
  readonly allowsDirectRead?: boolean
  /** True if the files are disk images. They are large and change daily, so a stream is cheaper than reading them one by one. */
  readonly hasDiskImages?: boolean
  /** Path of an SQLite database that is always in use. If it is one of the `paths`, it is copied with sqlite3. */
  readonly database?: string
  /** Returns the hint for a backup that contains files outside of `restorable`. */
  foreignHint?(service: ServiceSettings): string
  /** Returns the working directory of the hooks, or a file in it. Default: the user's home folder. */
  hookFolder?(service: ServiceSettings): string
  /** Keeps the files unchanged while they are read. `thaw` always runs afterwards, even if `freeze` failed. */
  readonly freeze?: Step
  readonly thaw?: Step
  /** Writes the files to back up into an empty folder, for a service without readable `paths`. Returns warnings. */
  write?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** Restores the service from a folder with the files that `write` produced. */
  putBack?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<void, Failure>>
  /** Why an in-place restore is never possible, and what to do instead. */
  readonly onlyCopies?: {readonly reason: string; readonly hint: string}
  /** Fails if an in-place restore is not possible on this host. */
  readonly checkInPlace?: Step
  /** Run before and after an in-place restore. */
  readonly beforeRestore?: Step
  readonly afterRestore?: Step
}
