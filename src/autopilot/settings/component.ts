import type {DatabaseSummary} from './database.js'

/** One disk, mount, volume, path or database of a service. It is either in the backup, or excluded for a reason. */
export interface Component {
  /** Name of the component, such as `scsi0` or `/srv/photos`. */
  readonly name: string
  /**
   * Number of files in this part of the backup. Like `sizeBytes`, it is computed from the stored files after the
   * backup.
   */
  readonly files?: number
  readonly sizeBytes?: number
  /**
   * The component's paths in the backup, if `name` is not the real path. For example, `name` may be a symlink or a
   * pattern such as `dump-*.sql`.
   */
  readonly paths?: readonly string[]
  /**
   * An ID that changes if the directory or disk is replaced or unmounted.
   * - Directory: its inode and creation time.
   * - Guest disk: the guest's UUID, or its MAC addresses separated by spaces.
   */
  readonly identity?: string
  /**
   * Set if it is normal for the component to be empty or to disappear. An example is a Docker volume that was never
   * used.
   */
  readonly mayBeEmpty?: true
  /** The lines of the guest's configuration that only root@pam may restore. Set only on the guest's first disk. */
  readonly rootSettings?: readonly string[]
  readonly database?: DatabaseSummary
  /**
   * Tracks how regularly the user's pre-backup hook (`pre`) rewrites this dump file. Absent if the component is not a
   * dump file.
   */
  readonly dump?: DumpRecord
  /** Why this disk, volume, path or database is not in the backup. */
  readonly leftOut?: string
  /** Set if this disk, path or database is left out of backups on purpose. The user then gets no warning about it. */
  readonly isIntended?: true
  /**
   * Why this path or database cannot be restored from the backup: its disk was not mounted, or its dump is empty or
   * stale.
   */
  readonly problem?: string
  /** Advice for the user on how to get this disk, path or database backed up correctly. */
  readonly remedy?: string
}

/**
 * Tracks how regularly the user's pre-backup hook writes a database dump, so that an alert can be sent if it stops. The
 * counters are capped at 2.
 */
export interface DumpRecord {
  /** How many times the pre-backup hook has written this dump file, not necessarily in a row. */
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

/** Reasons that are stored in backups and compared later, so their text must not change. `reasonText` displays them. */
export const NOT_WRITTEN = 'pre has not written it this time, so there is only the old one'
export const EXCLUDED = 'pre writes it to an excluded path'
export const MISPLACED = 'pre writes it to another folder'
export const NO_LONGER_USED = 'the last backup had it, but nothing uses it any more'

const REASON_TEXTS = new Map([
  [NOT_WRITTEN, 'the pre hook did not update this database dump'],
  [EXCLUDED, 'the pre hook writes this database dump to an excluded path'],
  [MISPLACED, 'the pre hook writes this database dump outside the backed-up folders'],
  [NO_LONGER_USED, 'this path was in an earlier backup, but the service no longer uses it'],
])

/** Converts the stored reason why a disk, path or database is not protected into a message for the user. */
export function reasonText(stored: string): string {
  return REASON_TEXTS.get(stored) ?? stored
}

/** Returns a sentence that explains why a disk, volume, path or database is not in a backup, and how to include it. */
export function leftOutText({leftOut = '', name, remedy}: Component): string {
  const problem = `${name} is not in the backup: ${reasonText(leftOut)}`
  return remedy === undefined ? problem : `${problem}. To include it: ${remedy}`
}
