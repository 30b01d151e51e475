import type {Remedies} from '../../core/drivers/destination.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {FileEntry, StoredFinding, Hold, Receipt} from '../../core/state/catalog-records.js'
import type {Restore} from './context.js'
import type {FileHistory} from './files.js'
import type {GuestHistory} from './guests.js'
import type {RowHistory} from './rows.js'
import type {SeenWarnings} from './warnings.js'

/** What a service's earlier backups leave for the comparison of the next one. Stored as JSON in the state database. */
export interface History extends FileHistory, GuestHistory, RowHistory {
  readonly seenWarnings?: SeenWarnings
  /** The service's `backup_paths` setting at the time of the previous backup. */
  readonly configuredPaths?: readonly string[]
  /** The `exclude` patterns whose effect has been reported. */
  readonly exclude?: readonly string[]
}

/**
 * The input for comparing a new backup with earlier ones. For speed, large file lists should be `FileTable`s from the
 * same `FileStore`.
 */
export interface InspectionInput {
  readonly service: Pick<
    ServiceSettings,
    'container' | 'exclude' | 'host' | 'name' | 'notBackedUp' | 'paths' | 'pre' | 'volatile'
  >
  /** True for a Proxmox guest, whose left-out disks the audit judges. */
  readonly isAudited?: boolean
  readonly current: Hold & {
    readonly sizeBytes: number
    readonly components: readonly Component[]
    /** See `Captured.retired`. */
    readonly retired?: readonly string[]
    readonly warnings: readonly string[]
    readonly remedies?: Remedies | undefined
    /** The file list of the new backup. Absent for guests. */
    readonly files?: Iterable<FileEntry>
    /**
     * The paths of the files that were modified since an earlier backup, by its run ID. Needed only if the file lists
     * have no checksums to compare.
     */
    readonly modified?: ReadonlyMap<string, ReadonlySet<string>>
  }
  /**
   * The previous backup and its file list. The list is absent for guests, or if it could not be read from any
   * destination.
   */
  readonly previous?: {readonly receipt: Receipt; readonly files?: Iterable<FileEntry>}
  /** The restores since the last backup, latest first. */
  readonly restores?: readonly Restore[]
  /** See `InspectionContext.refilled`. */
  readonly refilled?: readonly string[]
  /** The metadata of all earlier backups, newest first. */
  readonly earlier: readonly Receipt[]
  /** The file lists of the earlier backups to compare with, by run ID. Lists that could not be read are left out. */
  readonly earlierFiles?: ReadonlyMap<string, Iterable<FileEntry>>
  /** Absent before the first backup, and after the state database was lost. */
  readonly history?: History
  /**
   * The problems and notices already reported for the service, even if the user has acknowledged them. Excludes
   * problems with backup destinations.
   */
  readonly findings: readonly StoredFinding[]
}
