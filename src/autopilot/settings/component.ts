import type {DatabaseSummary} from './database.js'

/** One disk, mount, volume, path or database of a service. It is either in the backup, or excluded for a reason. */
export interface Component {
  /** Name of the component, such as `scsi0` or `/srv/photos`. */
  readonly name: string
  /**
   * Number of files in the component. This and `sizeBytes` are filled in after the backup, by counting the stored
   * files.
   */
  readonly files?: number
  readonly sizeBytes?: number
  /**
   * The paths in the backup that belong to the component, if they differ from its name. Examples are the target of a
   * symlink and a dump file with a date in its name.
   */
  readonly paths?: readonly string[]
  /**
   * An ID for detecting that the component's disk was unmounted or replaced. For a directory, it is the inode and
   * creation time. For a guest disk, it is the guest's UUID, or its MAC addresses separated by spaces.
   */
  readonly identity?: string
  /**
   * Set if it is normal for the component to be empty or to disappear. An example is a Docker volume that was never
   * used.
   */
  readonly mayBeEmpty?: true
  /**
   * The lines of the guest's configuration that only root@pam is allowed to restore. They apply to the whole guest, but
   * are recorded with its first disk.
   */
  readonly rootSettings?: readonly string[]
  readonly database?: DatabaseSummary
  /**
   * Tracks how regularly the user's pre-backup hook (`pre`) rewrites this dump file. Absent if the component is not a
   * dump file.
   */
  readonly dump?: DumpRecord
  /** Why the component is not in the backup. */
  readonly leftOut?: string
  /** Set if the autopilot leaves the component out of backups by design, so that the user gets no warning about it. */
  readonly isIntended?: true
  /** Why the component cannot be restored from this backup: its disk was not mounted, or a dump is empty or stale. */
  readonly problem?: string
  /** How to include the component in the next backup, or how to solve its problem. */
  readonly remedy?: string
}

/**
 * Tracks how regularly the user's pre-backup hook rewrites a database dump. If the hook usually rewrites it, an
 * unchanged dump is reported as a problem. Both counters, `writes` and `streak`, are capped at 2.
 */
export interface DumpRecord {
  /** Number of backups for which the pre-backup hook has written this dump file. */
  readonly writes: number
  /**
   * Number of consecutive backups for which the pre-backup hook has rewritten this dump file. Once it reaches 2, every
   * later backup expects a fresh dump.
   */
  readonly streak: number
  /** Modification time of the dump's newest file, in seconds since 1970, by the host's clock. */
  readonly modifiedAt?: number
  /** Format of the dump, such as `pg-dump` or `tar`. Absent if the format was not recognized. */
  readonly format?: string
}

/** Returns a sentence that explains why a component is not in a backup and how to include it. */
export function leftOutText({leftOut, name, remedy}: Component): string {
  return `${name} is not in the backup: ${leftOut}${remedy === undefined ? '' : `. To include it: ${remedy}`}`
}
