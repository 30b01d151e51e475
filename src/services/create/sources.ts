import type {Result, ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {Unfinished} from '../../domain/guest-config/origin.js'
import type {Guest} from '../../domain/guest.js'
import type {NativeLine} from '../../domain/guest/native-command.js'
import type {VolumeSpaceNeed} from '../../domain/placement/new-guest.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {GuestSource, PlacementReport} from './report.js'
import type {NamedGuest} from './request.js'
import type {Finish, FinishStep, SetupSteps} from './finish.js'
import type {ApplyOptions} from '../operation/plan.js'

/** A new guest that exists, and the remaining steps. */
export interface MadeGuest {
  readonly vmid: number
  readonly node: string
  readonly placement: PlacementReport
  readonly source: GuestSource
  readonly task: TaskReport
  readonly steps: readonly FinishStep[]
  readonly finish: Finish
}

/** A guest with a chosen node. Nothing has been changed yet. */
export interface PlacedGuest extends NamedGuest {
  readonly node: string
  readonly placement: PlacementReport
  readonly source: GuestSource
  readonly memoryBytes: number
  /** Space that its new volumes need. */
  readonly storages: readonly VolumeSpaceNeed[]
  /** Steps for the preview: before the creation, the creation itself, and those after it. */
  readonly before: readonly string[]
  readonly making: string
  readonly after: readonly string[]
  readonly parameters: GuestOptions
  readonly warnings: readonly string[]
  /** Notes for the user before the guest is created. */
  readonly notes?: readonly string[]
  /** The equivalent commands of Proxmox VE's own tools. */
  native(vmid: number): NativeLine[]
  /** See `GuestCreateRequest`. */
  readonly removeOnFailure: boolean
  /** @param firstVmid the free VMID to try first */
  make(options: ApplyOptions, firstVmid?: number): Promise<Result<MadeGuest, Failure>>
}

/** A checked request whose source was found. */
export interface PreparedGuests {
  /** Chooses a node for one of the guests. */
  place(guest: NamedGuest, resources: ClusterResources): ResultAsync<PlacedGuest, Failure>
}

/** A guest whose creation has stopped after its first request. */
export interface UnfinishedGuest {
  readonly guest: Guest
  readonly mark: Unfinished
  readonly resources: ClusterResources
}

/** Creates guests from one kind of source. Sends only GET requests, until `PlacedGuest.make` is called. */
export interface GuestMaker<R> {
  prepare(request: R, resources: ClusterResources): ResultAsync<PreparedGuests, Failure>
  /** The steps that complete a guest. Fails with `conflict` if it was created from another source. */
  resume(request: R, unfinished: UnfinishedGuest): Result<SetupSteps, Failure>
}
