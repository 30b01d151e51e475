import type {GuestType} from '../../../../domain/guest.js'
import type {Desired} from '../../../../domain/resource/resource.js'
import type {Recovery} from '../../../core/drivers/restorer.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import type {Note} from '../../bundle/bundle.js'

export type {Note}

/** Data of a service that does not come back, such as a disk that no backup contains. */
export interface LostPart {
  /** For example `scsi1 (tank:vm-100-disk-1)` or `/srv/films`. */
  readonly name: string
  /** Why the backup does not contain it. */
  readonly reason: string
  /** Set if the owner has waived it. The service then still counts as recovered. */
  readonly isIntended?: true
}

/** Data of a guest that its backup does not contain. Without `key` and `path`, it cannot have survived. */
export interface UnsavedPart extends LostPart {
  /** The setting that attaches it, such as `scsi1`. */
  readonly key?: string
  /** Its path on the node, if it has no setting of its own. */
  readonly path?: string
}

/** A guest of the old cluster that can be recovered from a backup. */
export interface SavedGuest {
  readonly vmid: number
  readonly type: GuestType
  /** The node that the guest ran on in the old cluster. */
  readonly node: string
  /** The text of the guest's configuration file. */
  readonly savedConfig: string
  /** The backup to restore. Thin storages need space only for its data. */
  readonly backup?: Pick<Backup, 'id' | 'sizeBytes' | 'time'> | undefined
  /** True if the guest must not start by itself when the node boots. */
  readonly staysStopped?: boolean
  readonly unsaved?: readonly UnsavedPart[]
}

export type MappedKind = 'bridge' | 'node' | 'storage'

/**
 * A node, storage or bridge of the old cluster, and its replacement in the new one. The user can set it with `--map
 * KIND:FROM=TO`.
 */
export interface NameMapping {
  readonly kind: MappedKind
  readonly from: string
  readonly to: string
  readonly reason: string
}

export interface GuestPlan extends Recovery {
  /**
   * What the recovery does with the guest. `exists` means that an earlier attempt has already restored it. `blocked`
   * means that it cannot be restored, and `reason` says why.
   */
  readonly state: 'blocked' | 'exists' | 'restore'
  readonly reason?: Note
  /** The unsaved parts that have not survived. For an existing guest: those that it cannot be shown to have. */
  readonly lost?: readonly LostPart[]
  /** The node to restore the guest to. If the guest already exists, this is its current node. */
  readonly node: string
}

export interface ClusterPlan {
  readonly mapping: readonly NameMapping[]
  /** Problems that prevent the recovery from starting: missing privileges, or too little thick storage. */
  readonly problems: readonly Note[]
  /** Warnings that do not block the recovery, for example that a new node has less memory than its guests can use. */
  readonly warnings: readonly Note[]
  /** Steps that the user has to do by hand after the recovery. */
  readonly manual: readonly Note[]
  readonly guests: readonly GuestPlan[]
  /** True if `before` adds a storage for backup archives. Its free space is not known yet. */
  readonly createsBackupStorage: boolean
  /**
   * The cluster settings to restore before the guests, because guests depend on them. Pass them to `applyLeniently`.
   */
  readonly before: readonly Desired[]
  /**
   * Returns the cluster settings that refer to guests, and so must be restored after the guests.
   * @param restored the VMIDs of all restored guests
   */
  after(restored: readonly number[]): {readonly desired: readonly Desired[]; readonly manual: readonly Note[]}
}

export interface SettingsResult {
  /**
   * Display names of the cluster resources that now match their saved settings, including those that needed no change.
   */
  readonly back: readonly string[]
  /** The cluster resources and settings that could not be restored, and need the user's attention. */
  readonly manual: readonly Note[]
}
