import type {DefaultKey} from '../../domain/create/access-defaults.js'
import type {ContainerSetup} from '../../domain/create/container-setup.js'
import {creationOn, type CreationLayers} from '../../domain/create/defaults.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import type {ImageRef} from '../../domain/file/image.js'
import type {UnresolvedImage} from '../../domain/file/published-image.js'
import type {CloudInitSpec} from '../../domain/guest-config/cloud-init.js'
import type {GuestType} from '../../domain/guest.js'
import type {Origin} from '../../domain/guest/origin.js'
import type {WaitCondition} from '../../domain/guest/wait-condition.js'
import {startMemory} from '../../domain/placement/facts.js'
import type {NodeRequirements} from '../../domain/placement/placement.js'
import type {LeavingGuest} from '../../domain/placement/planned-guest.js'
import type {Advice} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import type {NodeShell} from '../node/node-shell.js'
import type {FirstBoot} from './cloud-init-wait.js'
import type {ContainerSource, FetchOptions} from './container-source.js'
import type {SetupScript} from './setup-script.js'

/** A request for one or more new guests. */
export interface GuestCreateRequest {
  readonly name: string
  /** Undefined for the best node. */
  readonly node?: string
  /** The machine class that sets the node, if the command line does not. */
  readonly boundBy?: string
  /** True for the guests of a count above 1, which are spread even if that needs a migration. */
  readonly hasSiblings?: boolean
  /** VMID of the first guest; further guests get the next ones. */
  readonly vmid?: number
  readonly layers: CreationLayers
  /** See `NodeRequirements`. */
  readonly memoryCeiling?: number
  /** Allow overcommitting thin storage. */
  readonly overcommit?: boolean
  readonly password?: Secret
  /** Turns on the defaults for the login and for DHCP. Absent if the guest must be exactly as described. */
  readonly defaultKey?: DefaultKey
  readonly start: boolean
  /** Boot a VM from a seed image. Requires `start`. */
  readonly firstBoot?: FirstBoot | undefined
  /** Run a script in a container. Requires `start`. */
  readonly setupScript?: SetupScript | undefined
  readonly waitFor: readonly WaitCondition[]
  readonly removeOnFailure: boolean
  /** The command that finishes the guest if this one is interrupted. */
  readonly finishCommand?: Advice | undefined
  /** True with `--no-wait`. Defaults that need a step after the creation task become warnings. */
  readonly detach?: boolean
  /** Allow a name or static address that another guest has, and numeric names. */
  readonly allowDuplicate?: boolean
  /** Allow a new volume in place of one that a clone inherits. */
  readonly replace?: boolean
  /** True if the guest becomes a template. Then it needs memory only for a start, and can have the same name as templates on other nodes. */
  readonly becomesTemplate?: boolean
  /** Present if the caller completes the guest. The guest then stays marked as unfinished. */
  readonly handover?: Handover | undefined
  /** Guests that the caller deletes first. Their VMIDs, names, addresses, memory and space count as free. */
  readonly leaving?: readonly LeavingGuest[]
  /** Returns the user's name for an API option, for error messages. */
  readonly fieldName?: (option: string) => string
  /** True if root@pam is logged in with a ticket (docs/proxmox/api.md, "Only root@pam"). */
  readonly rootLogin: boolean
  /** Sets the options that are reserved for root@pam, if the login cannot. */
  readonly ssh?: NodeShell | undefined
  /** True for a file without `--allow-root-options`. */
  readonly refuseRootOptions?: boolean | undefined
}

/** The data to store in the guest's marker when the caller finishes the guest itself. */
export type Handover = Pick<Origin, 'made' | 'replaces' | 'set'>

/** A request, and how many guests to create. Without a count, a single guest gets the name unchanged. */
export interface GuestBatch<R> {
  readonly request: R
  readonly count?: number
}

/** One guest of a batch. All other options are the same for the whole batch. */
export interface NamedGuest {
  readonly name: string
  readonly vmid?: number
}

/** Range for choosing a free VMID. A requested VMID can be outside of it. */
export function vmidsFor({layers, vmid}: GuestCreateRequest): Pick<NodeRequirements, 'vmidsOn'> {
  return vmid === undefined ? {vmidsOn: (node) => creationOn(node, layers).vmids} : {}
}

/** Requirements on the node of a guest, except memory and storages. */
export function nodeRequirements(request: GuestCreateRequest, name: string) {
  const {layers, memoryCeiling, start} = request
  return {
    name,
    starts: start,
    hasSiblings: request.hasSiblings,
    tags: creationOn(undefined, layers).tags ?? [],
    spread: layers.machineClass?.spread ?? false,
    ...(memoryCeiling !== undefined && {memoryCeiling}),
    ...vmidsFor(request),
  } satisfies Partial<NodeRequirements>
}

/**
 * Memory in bytes that the guest needs to start. Defaults can differ between nodes, so the largest value is used.
 * @param fallback the guest's limit if neither the request nor a default sets one
 */
export function memoryFor({layers}: GuestCreateRequest, type: GuestType, fallback = 0): number {
  const {requested, defaults, machineClass, nodeDefaults} = layers
  const ofNodes = Object.values(nodeDefaults).map(({memoryBytes = 0}) => memoryBytes)
  const usual = Math.max(defaults.memoryBytes ?? fallback, ...ofNodes)
  return startMemory(type, requested.memoryBytes ?? machineClass?.memoryBytes ?? usual)
}

/** The requested source of a new VM. */
export type VmSourceRequest =
  | {readonly kind: 'empty'}
  | {
      readonly kind: 'image'
      readonly image: ImageRef
      /** Storage for the downloaded image; undefined: choose one. */
      readonly imageStorage?: string
    }
  | {readonly kind: 'iso'; readonly volume: string}
  | {
      readonly kind: 'template'
      /** Name or VMID. */
      readonly template: string
      readonly linked: boolean
    }

/** A request for one or more new VMs. */
export interface VmCreateRequest extends GuestCreateRequest {
  readonly source: VmSourceRequest
  /** Until the node is chosen, `source` and `hardware.cdroms` have the text of these images instead of a volume ID. */
  readonly images?: readonly UnresolvedImage[]
  /** Size that the disk of an image grows to if no size is requested or configured. A larger image keeps its size. */
  readonly minDiskBytes?: number
  readonly hardware: VmHardware
  readonly cloudInit: CloudInitSpec
}

/** A request for one or more new containers. */
export interface ContainerCreateRequest extends GuestCreateRequest {
  readonly source: ContainerSource
  readonly fetch: FetchOptions
  readonly setup: ContainerSetup
}
