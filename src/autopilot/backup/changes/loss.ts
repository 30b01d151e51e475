import type {FileEntry, Hold} from '../../core/state/catalog-records.js'
import type {FileTable} from './file-table.js'

export interface IndexedBackup extends Hold {
  readonly files: FileTable
}

export const LOSS_KINDS = ['corrupted', 'deleted', 'overwritten', 'truncated'] as const

/** A version of a file that an earlier backup has and the new backup lacks. */
export interface Loss {
  readonly file: FileEntry
  /** How a file was lost. `corrupted` means that its contents changed, but its size and modification time did not. */
  readonly kind: (typeof LOSS_KINDS)[number]
}
