import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Contents, OtherBackup, ServiceBackup} from './run.js'
import type {ServiceSettings} from './settings.js'

export interface MakeOptions {
  readonly run: string
  /** Accepts changes that look like mistakes, e.g. an empty backup folder. */
  readonly accept: boolean
  /** The last verified backups, newest first, with which the parts of the new one are compared. */
  readonly earlier?: readonly ServiceBackup[]
  /** False if too much is missing. That is stored with the backup, so that it is still known after the state was lost. */
  readonly counts?: (backup: Contents) => boolean
  /** Folders of this computer with backups and copies, which are not backed up themselves. */
  readonly backupFolders?: readonly string[]
  /** The other services in the autopilot file. */
  readonly others?: readonly ServiceSettings[]
  /** True if this computer has made the run, so that its unfinished backups can be deleted. */
  readonly isOurs?: (run: string) => boolean
  /** Called with the task that makes the backup, as soon as it has been started. */
  readonly onTask?: (upid: string) => void
}

/** Stores backups of services. Each backup is marked with the run that made it. */
export interface BackupStore {
  /** Describes where the next backup of a service will be stored. */
  place(service: ServiceSettings): Promise<Result<string, Failure>>
  /** Makes a backup, and checks it. If the run has already made one, or it is still in progress, no second one is made. */
  make(service: ServiceSettings, options: MakeOptions): Promise<Result<ServiceBackup, Failure>>
  /** Lists the complete backups of a service. */
  list(service: ServiceSettings): Promise<Result<ServiceBackup[], Failure>>
  /** Lists backups of former guests with this name, and backups on other storages. Only for guests. */
  others?(service: ServiceSettings): Promise<Result<OtherBackup[], Failure>>
  /**
   * Reads a backup to verify it. Fails with `check-failed` if it is damaged or missing.
   * @param recorded the checksum that this computer has recorded
   */
  verify(service: ServiceSettings, backup: ServiceBackup, recorded?: string): Promise<Result<void, Failure>>
  /** Reads data that was changed since it was last read, where backups share it. `list` then knows which ones have lost some. */
  readChanged?(): Promise<Result<void, Failure>>
  delete(service: ServiceSettings, backups: readonly ServiceBackup[]): Promise<Result<void, Failure>>
}

/** Stores backups of files, which it can also restore. */
export interface FileStore extends BackupStore {
  /** Passes the files of a backup on as a tar archive. */
  read(
    service: ServiceSettings,
    backup: ServiceBackup,
    take: (tar: AsyncIterable<Uint8Array>) => Promise<void>,
  ): Promise<Result<void, Failure>>
  /**
   * Restores the files of a backup.
   * @param target absolute path of a folder; undefined to restore the files to their original paths on their host
   */
  restore(service: ServiceSettings, backup: ServiceBackup, target: string | undefined): Promise<Result<void, Failure>>
  /** Compares restored files with the backup. Fails with `check-failed` if one is missing or different. */
  compare(
    service: ServiceSettings,
    backup: ServiceBackup,
    folder: string,
  ): Promise<Result<{readonly files: number}, Failure>>
}
