import type {Guest} from '../guest.js'
import type {HaRules} from './ha-rules.js'
import type {ClusterNode} from '../node/node.js'
import type {NodeStorage} from '../storage/storage.js'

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
  'cpus' | 'cpuUsage' | 'lock' | 'memoryBytes' | 'name' | 'node' | 'status' | 'tags' | 'template' | 'type' | 'vmid'
> {
  /** Present if HA manages the guest and may move it; see `HaRules`. */
  readonly ha?: HaResource
  /** Absent if the configuration was not read; then the guest cannot be moved. */
  readonly needs?: GuestNeeds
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

/** Memory usage of a node: the configured memory of its guests, plus what the node uses beyond that. */
export function memoryLoad(
  {node, memoryUsedBytes = 0}: Pick<ClusterNode, 'memoryUsedBytes' | 'node'>,
  guests: readonly Pick<PlacementGuest, 'memoryBytes' | 'node' | 'status' | 'template'>[],
): number {
  const there = guests.filter((guest) => guest.node === node)
  return Math.max(
    memoryUsedBytes,
    there.reduce((sum, guest) => sum + runningMemory(guest), 0),
  )
}

/**
 * Returns the memory ceiling, as a fraction of the node's memory, that lets all drained guests return. May exceed 1.
 * @param bytes `memoryLoad` before the drain
 */
export function returnMemoryCeiling(
  node: string,
  bytes: number,
  {guests, nodes}: Pick<PlacementFacts, 'guests' | 'nodes'>,
): number {
  const there = nodes.find((entry) => entry.node === node)
  if (there?.memoryBytes === undefined) return 0
  const beyond = memoryLoad(there, guests) - memoryLoad({node}, guests)
  return Math.ceil(((bytes + beyond) / there.memoryBytes) * 1e6) / 1e6
}

/** Memory of a running guest; 0 if it is stopped. */
export function runningMemory(guest: Pick<PlacementGuest, 'memoryBytes' | 'status' | 'template'>): number {
  return takesMemory(guest) ? (guest.memoryBytes ?? 0) : 0
}
