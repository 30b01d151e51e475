import type {GuestType} from '../../../domain/guest.js'
import type {Desired} from '../../../domain/resource/resource.js'

/** A guest whose backup is available. */
export interface SavedGuest {
  readonly vmid: number
  readonly type: GuestType
  /** The node that the guest was on. */
  readonly node: string
  /** The text of the guest's configuration file. */
  readonly savedConfig: string
  /** The bytes of data on the guest's disks, if known. Thin storages need only this much space. */
  readonly bytes?: number
}

/** One line of a recovery plan or recovery report. */
export interface Note {
  /** The resource that the note is about, such as `storage nas` or `vm haos (100)`. */
  readonly subject: string
  readonly message: string
  /** The next step, usually a command. */
  readonly hint?: string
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

export interface GuestPlan {
  readonly vmid: number
  /** `exists`: an earlier attempt has restored this guest. `blocked`: it cannot be restored, see `reason`. */
  readonly state: 'blocked' | 'exists' | 'restore'
  readonly reason?: Note
  /** The node to restore to, or the node that has the guest. */
  readonly node: string
  /** Maps each old storage that had a disk of the guest to the storage that the disk is restored to. */
  readonly storages: Readonly<Record<string, string>>
  /** Maps the guest's old network bridges to the new ones, where they differ. */
  readonly bridges: Readonly<Record<string, string>>
  /** Configuration keys to leave out, because the node lacks the device, folder or file. */
  readonly without: readonly string[]
}

export interface ClusterPlan {
  readonly mapping: readonly NameMapping[]
  /** Problems that prevent the recovery from starting: missing privileges, or too little free space. */
  readonly problems: readonly Note[]
  /** Risks that need no action, such as less memory than before. */
  readonly warnings: readonly Note[]
  /** Steps that the user has to do by hand after the recovery. */
  readonly manual: readonly Note[]
  readonly guests: readonly GuestPlan[]
  /**
   * The cluster settings to restore before the guests, because guests depend on them. Pass them to `applyLeniently`.
   */
  readonly before: readonly Desired[]
  /**
   * Returns the cluster settings to restore after the guests, because they refer to guests. Takes the VMIDs of all
   * restored guests.
   */
  after(restored: readonly number[]): {readonly desired: readonly Desired[]; readonly manual: readonly Note[]}
}

export interface SettingsResult {
  /**
   * Display names of the cluster resources that now match their saved settings, including those that needed no change.
   */
  readonly back: readonly string[]
  /** The resources and settings that could not be restored. */
  readonly manual: readonly Note[]
}
