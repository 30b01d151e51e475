import type {Result, ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {RequestedSettings} from '../../domain/create/differences.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {RootOptions} from '../../domain/guest-config/root-options.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import type {NativeLine} from '../../domain/guest/native-command.js'
import type {Unfinished} from '../../domain/guest/origin.js'
import type {StorageNeed, VolumeSpaceNeed} from '../../domain/placement/new-guest.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import type {ApplyOptions} from '../operation/plan.js'
import type {CloneRequest} from './creation-task.js'
import type {FinishStep, SetupSteps} from './finish.js'
import type {GuestPlace} from './placement.js'
import type {GuestCreateRequest, NamedGuest} from './request.js'

/** What differs between creating VMs (`vm.ts`), creating containers (`container.ts`) and importing VMs. */
export interface GuestKind<R extends GuestCreateRequest> {
  readonly type: GuestType
  /** Refuses invalid or contradictory requests, without asking the server. */
  readonly check?: (request: R) => Result<void, Failure>
  /** Refuses features that the server's release does not have. */
  readonly checkRelease?: (pve: Pve, request: R) => ResultAsync<void, Failure>
  /** Static IP and MAC addresses, which only one guest can have. */
  readonly addresses: (request: R) => readonly string[]
  /** Moves the static IP addresses of a request up, for a later guest of a count. */
  readonly countUp?: (request: R, offset: number) => Result<R, Failure>
  /** All storages that the request names. */
  readonly storages: (request: R) => readonly string[]
  /** The template to clone; undefined if the guests are created from files. */
  readonly templateToClone?: (request: R, resources: ClusterResources) => TemplateClone | undefined
  /** Finds the files that the guests are created from, such as an ISO image. Sends only GET requests. */
  readonly findFiles: (pve: Pve, request: R, resources: ClusterResources) => ResultAsync<CreationSource, Failure>
  /** For guests from files: true if the request does not name a storage for each disk. */
  readonly needsDefaultStorage: (request: R) => boolean
  /** For guests from files: the steps that remain after an interrupted creation. */
  readonly remainingSteps?: (request: R, unfinished: UnfinishedGuest) => SetupSteps
  /** The hardware and options that `--if-not-exists` compares an existing guest with. */
  readonly settings?: (request: R) => Omit<RequestedSettings, 'creation'>
}

/** How a clone is copied, and what is changed in it afterwards. */
export interface CloneSettings {
  readonly type: GuestType
  readonly linked: boolean
  readonly description?: string | undefined
  /** Format of the copied disks; VMs only. */
  readonly format?: string | undefined
  /** @param config configuration of the clone, or of its source if the clone does not exist yet */
  readonly options: (node: string, config: Readonly<Record<string, unknown>>) => Result<GuestOptions, Failure>
  /** Describes the inherited settings that follow the requested ones. */
  readonly dependentNotes?: (node: string, config: Readonly<Record<string, unknown>>) => readonly string[]
  /**
   * Space for additional disks.
   * @param fallback storage of disks that name none; without it, these are ignored
   */
  readonly storages: (fallback?: string) => readonly StorageNeed[]
}

/** A request to clone a template. */
export interface TemplateClone extends CloneSettings {
  /** Name or VMID. */
  readonly template: string
  /** Refuses options that clones do not support. */
  readonly check: () => Result<void, Failure>
}

/** A template or a set of files that was found in the cluster. */
export interface CreationSource {
  /** Chooses the best node for one guest from this source, with GET requests only. */
  chooseNode(guest: NamedGuest, resources: ClusterResources): ResultAsync<PlacedGuest, Failure>
}

/** The source of a new guest. */
export type GuestSource =
  | {
      readonly kind: 'appliance' | 'volume'
      /** Template file of a container, on its node. */
      readonly volume: string
    }
  | {readonly kind: 'empty'}
  | {
      readonly kind: 'image'
      readonly volume: string
      readonly url?: string
      /** False if the file already existed. */
      readonly downloaded?: boolean
    }
  | {readonly kind: 'esxi' | 'ova' | 'ovf'; readonly name: string; readonly volume: string}
  | {readonly kind: 'iso'; readonly volume: string}
  | {readonly kind: 'oci'; readonly volume: string; readonly reference: string}
  | {readonly kind: 'template'; readonly name?: string; readonly vmid: number; readonly node: string}

/** A guest with a chosen node, and everything that is needed to create it. Nothing has been changed yet. */
export interface PlacedGuest extends NamedGuest, GuestPlace {
  readonly type: GuestType
  readonly request: GuestCreateRequest
  readonly source: GuestSource
  readonly memoryBytes: number
  /** Space that its new volumes need. */
  readonly storages: readonly VolumeSpaceNeed[]
  /** Downloads the source if it is missing, or checks it again. */
  readonly fetchSource?: (options: ApplyOptions) => Promise<Result<FetchedSource, Failure>>
  /** The request that creates the guest. */
  readonly creation:
    | ({readonly kind: 'clone'} & CloneRequest)
    | {readonly kind: 'create'; readonly parameters: GuestOptions}
  /** Places a clone again, without its node. Absent if that is the node of its source. */
  readonly nextNode?: () => ResultAsync<PlacedGuest, Failure>
  /** Places a clone again if its request has failed because its template was replaced. Otherwise returns that failure. */
  readonly fromSuccessor?: (failed: Failure) => ResultAsync<PlacedGuest, Failure>
  /** The steps between the creation and the start. */
  readonly setup: SetupSteps
  /** What `--if-not-exists` needs to finish the guest after an interruption; absent if that is not possible. */
  readonly marker?: Unfinished
  /** The steps for the preview, up to the resizing of the disk: before the creation, the creation, and after it. */
  readonly before: readonly string[]
  readonly making: string
  readonly after: readonly string[]
  /** The options for the preview: all options of a new guest, or those to set in a clone. */
  readonly parameters: GuestOptions
  /** For the preview of a clone: the configuration of its source, with the disks on their new storage. */
  readonly inherited?: Readonly<Record<string, unknown>>
  /** Those of `parameters` that are reserved for root@pam. */
  readonly rootOptions?: RootOptions
  readonly warnings: readonly Prose[]
  /** Notes for the user before the guest is created. */
  readonly notes?: readonly string[]
  /** The equivalent commands of Proxmox VE's own tools, except the start. */
  readonly native: (vmid: number) => NativeLine[]
}

export interface FetchedSource {
  readonly steps: readonly FinishStep[]
  /** Changes the plan, if the guest may be made from another file than the planned one. */
  readonly adapt?: (guest: NumberedGuest) => NumberedGuest
}

export interface NumberedGuest extends PlacedGuest {
  /** The VMID to try first. It is free now, but not reserved. */
  readonly firstVmid: number
}

/** A guest whose creation has stopped after its first request. */
export interface UnfinishedGuest {
  readonly guest: Guest
  readonly mark: Unfinished
  readonly resources: ClusterResources
}
