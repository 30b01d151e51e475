import {prose, type Prose} from '../../../domain/text/advice.js'
import type {DatabaseSummary} from './database.js'

/** A volume or bind mount of one service in a Compose file. */
export interface ComposeMount {
  readonly service: string
  /** The path on the host. */
  readonly path: string
  /** The mount point in the container. */
  readonly destination: string
  readonly isReadOnly?: true
}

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
   * The component's paths in the backup, if `name` is not the real path. For example, `name` may be a symlink.
   */
  readonly paths?: readonly string[]
  /**
   * An ID that changes if the directory or disk is replaced or unmounted.
   * - Directory: its inode and creation time.
   * - Guest disk: the guest's UUID, or its MAC addresses separated by spaces.
   */
  readonly identity?: string
  /** Path: where its filesystem was mounted. Absent for the root filesystem. */
  readonly mountPoint?: string
  /** Path of a Compose project: the mounts at or below it. */
  readonly mounts?: readonly ComposeMount[]
  /** Guest disk: the uid that Proxmox VE has given the guest, since 9.3. */
  readonly uid?: string
  /**
   * Set if it is normal for the component to be empty or to disappear. An example is a Docker volume that was never
   * used.
   */
  readonly mayBeEmpty?: true
  /** The lines of the guest's configuration that only root@pam may restore. Set only on the guest's first disk. */
  readonly rootSettings?: readonly string[]
  readonly database?: DatabaseSummary
  /** Set for data in a container's own layer: its path in the container. */
  readonly containerPath?: string
  /** Why this disk, volume, path or database is not in the backup. */
  readonly leftOut?: string
  /** Set if this disk, path or database is left out of backups on purpose. The user then gets no warning about it. */
  readonly isIntended?: true
  /**
   * Why this path or database cannot be restored from the backup: its disk was not mounted, or its dump failed.
   */
  readonly problem?: string
  /** Advice for the user on how to get this disk, path or database backed up correctly. */
  readonly remedy?: Prose
}

/** Returns a sentence that explains why a disk, volume, path or database is not in a backup, and how to include it. */
export function leftOutText({leftOut = '', name, remedy}: Component): Prose {
  const problem = `${name} is not in the backup: ${leftOut}`
  return remedy === undefined ? problem : prose`${problem}. To include it: ${remedy}`
}
