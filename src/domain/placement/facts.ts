import type {Guest, GuestType} from '../guest.js'
import type {ClusterNode} from '../node/node.js'
import type {NodeStorage} from '../storage/storage.js'
import {MIB} from '../units.js'
import type {HaRules} from './ha-rules.js'

/**
 * Snapshot of everything that decides where guests can run. Values that could not be read are absent. Missing bridges
 * or mappings exclude no node, but a node without memory values takes no guests.
 */
export interface PlacementFacts {
  readonly nodes: readonly PlacementNode[]
  /** All guests of the cluster, including templates and guests that do not move. */
  readonly guests: readonly PlacementGuest[]
  /** Storages with one entry per node, as in `GET /cluster/resources`. */
  readonly storages: readonly NodeStorage[]
  readonly rules: HaRules
}

/** A node with the resources that guests need. With `haState: 'maintenance'` it takes no guests. */
export interface PlacementNode extends ClusterNode {
  /** Bridges that NICs can be connected to. */
  readonly bridges?: ReadonlySet<string>
  /** Resource mappings that include a device of this node, in the form of `mappingId`. */
  readonly mappings?: ReadonlySet<string>
}

export interface PlacementGuest extends Pick<
  Guest,
  | 'cpus'
  | 'cpuUsage'
  | 'lock'
  | 'memoryBytes'
  | 'memoryUsedBytes'
  | 'name'
  | 'node'
  | 'status'
  | 'tags'
  | 'template'
  | 'type'
  | 'vmid'
> {
  /** Present if HA manages the guest and may move it; see `HaRules`. */
  readonly ha?: HaResource
  /** Absent if the configuration was not read; then the guest cannot be moved. */
  readonly needs?: GuestNeeds
  /** The targets of the guest's replication jobs. */
  readonly replicaNodes?: readonly string[]
  /** Set if the guest has a local disk, and snapshots of a series. */
  readonly series?: SeriesSnapshots
}

/** The snapshots that series (rolling snapshots) have taken of a guest. */
export interface SeriesSnapshots {
  readonly names: readonly string[]
  /** For example, `24 snapshots of the series hourly`. */
  readonly text: string
  /** True if the guest has no other snapshots. */
  readonly areAll: boolean
}

export interface HaResource {
  /** True if HA moves the guest back to the best node of its rule as soon as that is online. */
  readonly failback: boolean
}

export interface GuestNeeds {
  readonly disks: readonly DiskNeed[]
  readonly bridges: readonly string[]
  readonly devices: readonly DeviceNeed[]
  /** True if the guest has snapshots, which must be copied with its disks. */
  readonly snapshots?: true
  /** Volumes with the guest's cloud-init data or hook script. The guest does not start without them. */
  readonly snippets?: readonly string[]
  /** Why the guest cannot leave its node, e.g. `hostpci0 is a device of the node itself`. */
  readonly pins: readonly string[]
}

/** A volume that the guest's node must have access to. */
export interface DiskNeed {
  /** Key of the disk, e.g. `scsi0` or `rootfs`. */
  readonly key: string
  readonly storage: string
  /** `generated`: a cloud-init drive, which moves automatically. */
  readonly kind: 'cdrom' | 'disk' | 'generated'
  /** `qcow2` or `raw`, if known. */
  readonly format?: string
  /** True if the disk has `replicate=0`. */
  readonly skipsReplication?: true
  /** Absent if unknown; then no space is reserved. */
  readonly bytes?: number
}

/** A device that the guest uses by resource mapping, which can exist on several nodes. */
export interface DeviceNeed {
  readonly key: string
  readonly kind: 'dir' | 'pci' | 'usb'
  readonly mapping: string
  /** True if a running guest can be migrated with the device. */
  readonly live: boolean
}

/** Returns the ID of a resource mapping, e.g. `pci:gpu`. */
export function mappingId({kind, mapping}: Pick<DeviceNeed, 'kind' | 'mapping'>): string {
  return `${kind}:${mapping}`
}

/** True if the guest uses memory on its node. A guest with unknown status may be running. */
export function takesMemory({status, template}: Pick<PlacementGuest, 'status' | 'template'>): boolean {
  return !template && status !== 'stopped'
}

/** Memory that a guest uses now, in bytes: 0 if it is stopped, and its limit if its usage is unknown. */
export function runningMemory(
  guest: Pick<PlacementGuest, 'memoryBytes' | 'memoryUsedBytes' | 'status' | 'template'>,
): number {
  if (!takesMemory(guest)) return 0

  // A guest that has just started reports 0 until the next status update.
  const used = guest.memoryUsedBytes ?? 0
  return used > 0 ? used : (guest.memoryBytes ?? 0)
}

/** A generous estimate for a container that has just started. It is also the default limit in Proxmox VE. */
const CONTAINER_START_BYTES = 512 * MIB

/**
 * Memory that must be free to start a guest, in bytes. A VM takes its configured memory from the node, but the limit of
 * a container reserves nothing.
 */
export function startMemory(type: GuestType, limitBytes: number): number {
  return type === 'qemu' ? limitBytes : Math.min(limitBytes, CONTAINER_START_BYTES)
}
