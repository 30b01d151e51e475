import type {Component} from '../../core/settings/component.js'
import type {StoredFinding, Hold, Receipt} from '../../core/state/catalog-records.js'
import type {Comparison} from './compare.js'
import type {FileTable} from './file-table.js'

/** A completed restore in place. */
export interface Restore {
  /** The run of the restored backup. */
  readonly run: string
  /** The restored file or folder, or `/` for the whole service. */
  readonly path: string
  /** The folders and volumes that a restore of the whole service has left as they were. */
  readonly kept?: readonly string[] | undefined
}

/** What all checks of a new backup know about it and about the earlier backups. */
export interface InspectionContext {
  readonly service: string
  /** Returns the value of `--to` to suggest for a new folder. Default: a local folder. */
  readonly folderFor?: (name: string) => string
  /** The time of the new backup, in ms since 1970. */
  readonly now: number
  /** The disks, volumes, paths and databases in the new backup, with their file counts and sizes. */
  readonly components: readonly Component[]
  /** The file list of the new backup. Undefined for guests. */
  readonly files: FileTable | undefined
  /** The source directories of the new and the previous backup. */
  readonly roots: readonly string[]
  /** The volumes and bind mounts that containers write to. */
  readonly written: readonly string[]
  /** See `Captured.retired`. */
  readonly retired: readonly string[]
  readonly previous: Receipt | undefined
  /** True if `previous` is a backup that was restored in place after the last backup. */
  readonly isRestored: boolean
  /** The restores since the last backup, latest first. */
  readonly restores: readonly Restore[]
  /** The folders into which missing files were put back since the last backup. */
  readonly refilled: readonly string[]
  /** All earlier backups, newest first. */
  readonly earlier: readonly Receipt[]
  /** The backups of about the last day to compare with besides `previous`, newest first. */
  readonly references: readonly Receipt[]
  /** The service's problems, and its notices that are not acknowledged. */
  readonly open: readonly StoredFinding[]
  /** Compares the new backup with an earlier one. Returns undefined if either has no file list. */
  readonly comparisonWith: (hold: Hold) => Comparison | undefined
  /** True for a path that the `volatile` setting names, or that has the name of a cache. */
  readonly isVolatile: (path: string) => boolean
  /** True for a path where files come and go, so that they never count as lost. */
  readonly isSkipped: (path: string) => boolean
  /** True for a path that the `exclude` setting keeps out of the new backup. */
  readonly isExcluded: (path: string) => boolean
}
