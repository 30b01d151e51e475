import type {DatabaseSummary} from './database.js'

/** One disk, mount, volume, path or database of a service. It is either in the backup, or excluded for a reason. */
export interface Component {
  /** Name of the component, such as `scsi0` or `/srv/photos`. */
  readonly name: string
  /**
   * Number of files in the component. Sources omit this and `sizeBytes`, because both are counted in the stored backup.
   */
  readonly files?: number
  readonly sizeBytes?: number
  /** The backed-up paths that belong to the component, if they differ from its name: a link target or a dated dump. */
  readonly paths?: readonly string[]
  /**
   * Detects an unmounted or replaced disk. For a directory, this is its inode and creation time. For a guest disk, it
   * is the guest's UUID, or its MAC addresses separated by spaces.
   */
  readonly identity?: string
  /** Set if it is normal for the component to be empty or to disappear, as for a Docker volume that was never used. */
  readonly mayBeEmpty?: true
  /** The lines of a guest's configuration that only root@pam may restore. Set on the guest's first disk. */
  readonly rootSettings?: readonly string[]
  readonly database?: DatabaseSummary
  /** The history of a dump file that the `pre` hook writes. Absent for other components. */
  readonly dump?: DumpRecord
  /** Why the component is not in the backup. */
  readonly leftOut?: string
  /** Set if the autopilot excludes the component by design, so that there is nothing to report. */
  readonly isIntended?: true
  /** Why the component cannot be restored from this backup: its disk was not mounted, or a dump is empty or stale. */
  readonly problem?: string
  /** How to include the component in the next backup, or how to solve its problem. */
  readonly remedy?: string
}

/**
 * The history of a dump file, which decides whether the next backup expects a new dump. Both counters are capped at 2.
 */
export interface DumpRecord {
  /** Number of backups for which the `pre` hook has written the dump. */
  readonly writes: number
  /**
   * Number of consecutive backups for which the hook has written the dump. From 2 on, every backup expects a new dump.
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
