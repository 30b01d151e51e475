import type {Backup} from '../../domain/backup/backup.js'
import type {RestoreKind, RestorePlan, RestoreTarget} from '../../domain/backup/restore-plan.js'
import type {VolumeFate} from '../../domain/backup/volume-fates.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import type {NodeRequirements} from '../../domain/placement/placement.js'
import type {TestRecord} from '../../domain/restore-test/recorded.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {Prose} from '../../domain/text/advice.js'
import type {PlacementReport} from '../create/placement.js'
import type {NodeShell} from '../node/node-shell.js'
import type {WrittenVolume} from '../storage/pool-guard.js'
import type {BackupPlaces} from './find.js'
import type {RestoreRoute} from './restore-route.js'

export interface GuestRestoreRequest extends Pick<NodeRequirements, 'memoryCeiling' | 'vmidsOn'> {
  /** A volume, `GUEST@WHEN` or `GUEST`. */
  readonly backup: string
  readonly places: BackupPlaces
  readonly name?: string
  readonly allowDuplicate?: boolean
  readonly vmid?: number
  readonly inPlace: boolean
  /** Default: the best node. */
  readonly node?: string
  readonly settings: Omit<RestoreTarget, 'keepMounts' | 'keepNetwork' | 'kind' | 'name'>
  /** Keep the name, the MAC addresses and the network under `vmid`, or under a free VMID. */
  readonly keepIdentity?: boolean
  /** Whether the NICs stay connected. Default: false for a clone. */
  readonly keepNetwork?: boolean
  readonly keepMounts?: boolean
  /** Restore although the data does not fit into a thin storage. */
  readonly overcommit?: boolean | undefined
  /** Require space for the full disks, even on a thin storage. */
  readonly needsFullSize?: boolean
  readonly pool?: string
  /** Whether to start the guest. Default: only after an in-place restore of a running guest. */
  readonly start?: boolean
  /** In place: stop a running guest. */
  readonly stop: boolean
  /** In place: back up the guest first. */
  readonly safetyCopy: boolean
  /** Receives a restore that fails on the backup's data. In place, a safety copy may share data only with a tested backup. */
  readonly testRecord?: Pick<TestRecord, 'add' | 'list'> | undefined
  /** Set for a plan that is only shown, if the one that is applied decides whether a test is needed. */
  readonly isCheckedLater?: boolean | undefined
  /** Bandwidth limit in KiB/s. */
  readonly bandwidthKib?: number
  /** Start the VM while it is being restored; backup servers only. */
  readonly live: boolean
  /** Root shell to use if the login cannot restore the guest. Without a shell, such a restore is refused. */
  readonly ssh?: NodeShell | undefined
  /** Set if the caller removes raw LXC options from the copy, and then starts it. */
  readonly isIsolatedLater?: true
  /**
   * Set when recovering to a rebuilt cluster. The guest is restored unchanged under `vmid`, except for the settings in
   * `without`.
   */
  readonly recovery?: {readonly without: readonly string[]}
  /** Set if the backup is the guest's state from just before a failed restore. */
  readonly isRollback?: true
  /** The fates that an interrupted attempt had planned. Its task may have changed the guest and its storages since. */
  readonly earlierVolumes?: readonly VolumeFate[] | undefined
  /** Set if an interrupted attempt has finished the restore task, so that only the steps after it remain. */
  readonly done?: {readonly task: TaskReport; readonly guest: Guest}
}

/** How a restore fits into the storages of its node. */
export interface RestoreSpace {
  /** True if the restore goes ahead although a storage may fill up. */
  readonly mayFill: boolean
  /** Why, if the figures of a storage show it. */
  readonly risk?: string | undefined
  /** What `PoolGuard` watches. */
  readonly volumes: readonly WrittenVolume[]
  readonly warnings: readonly Prose[]
}

/** A validated restore. */
export interface PreparedRestore {
  readonly request: GuestRestoreRequest
  readonly backup: Backup
  readonly type: GuestType
  readonly kind: RestoreKind
  readonly plan: RestorePlan
  readonly volumes: readonly VolumeFate[]
  readonly route: RestoreRoute
  /** The `key: value` lines from the backup that give the guest access to its node. */
  readonly nodeAccess: readonly string[]
  /** The warnings about an upload that its confirmation repeats. */
  readonly uploadRisks?: readonly string[]
  readonly node: string
  readonly placement?: PlacementReport
  /** The guest that a restore in place overwrites. */
  readonly target?: Guest
  /** Its uid at the time of the plan. */
  readonly targetUid?: string
  /** The storage of the safety copy. */
  readonly safetyStorage?: string
  /** The safety copies of earlier restores of this backup, newest first. */
  readonly earlierCopies?: readonly string[]
  /** The CD-ROM drives whose image is missing on the node. */
  readonly drivesToEject?: readonly string[]
  readonly running: boolean
  readonly space: RestoreSpace
  readonly resources: ClusterResources
  readonly warnings: readonly Prose[]
}

/** A restore whose node is chosen, but not yet whether it runs through the API or over SSH. */
export type PlacedRestore = Omit<PreparedRestore, 'nodeAccess' | 'route'>
