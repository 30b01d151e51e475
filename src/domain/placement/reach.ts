import {nodeObstacle} from '../node/node.js'
import {allowsContent} from '../storage/content.js'
import type {NodeStorage} from '../storage/storage.js'
import {
  mappingId,
  takesMemory,
  type DiskNeed,
  type PlacementFacts,
  type PlacementGuest,
  type PlacementNode,
} from './facts.js'
import {haObstacle} from './ha-rules.js'

/** How guests may be moved, and how full nodes may get. */
export interface PlacementPolicy {
  /** Share of a node's memory that may be in use after a guest has arrived. Above 1, memory is overcommitted. */
  readonly memoryCeiling: number
  /** True if volumes on local storages may be copied with the guest. */
  readonly localDisks: boolean
  /** Target storage for volumes of each storage. Without an entry, the target has the same name. */
  readonly storageMap?: Readonly<Record<string, string>>
  /** True if the snapshots of series may be deleted where they prevent a move. */
  readonly deletesSeries?: boolean
}

export const PLACEMENT_POLICY: PlacementPolicy = {memoryCeiling: 0.9, localDisks: false}

/** A volume that is copied when the guest moves. */
export interface CopiedDisk {
  readonly key: string
  readonly from: string
  readonly to: string
  /** 0 if unknown. */
  readonly bytes: number
}

/** Lookup tables for storages and nodes, created once for many guests. */
export class PlaceIndex {
  readonly #nodes: ReadonlyMap<string, PlacementNode>
  readonly #storages: ReadonlyMap<string, NodeStorage>
  readonly #shared: ReadonlySet<string>

  constructor(readonly facts: PlacementFacts) {
    this.#nodes = new Map(facts.nodes.map((node) => [node.node, node]))
    this.#storages = new Map(facts.storages.map((entry) => [`${entry.node}/${entry.storage}`, entry]))
    this.#shared = new Set(facts.storages.filter(({shared}) => shared).map(({storage}) => storage))
  }

  node(name: string): PlacementNode | undefined {
    return this.#nodes.get(name)
  }

  storage(node: string, storage: string): NodeStorage | undefined {
    return this.#storages.get(`${node}/${storage}`)
  }

  isShared(storage: string): boolean {
    return this.#shared.has(storage)
  }

  /** True if HA could start guests on the node. */
  usable = (name: string): boolean => {
    const node = this.#nodes.get(name)
    return node !== undefined && nodeObstacle(node) === undefined
  }
}

/** Why a guest cannot leave its node, whatever the target; undefined if it can. */
export function migrationBlocker(
  guest: PlacementGuest,
  index: PlaceIndex,
  policy: PlacementPolicy,
): string | undefined {
  if (guest.template) return 'it is a template'

  const home = index.node(guest.node)
  if (home === undefined || home.status !== 'online') return `its node ${guest.node} is not online`
  if (guest.status === 'unknown') return 'its status is unknown'
  if (guest.lock !== undefined) return `it is locked (${guest.lock})`
  if (guest.needs === undefined) return 'cannot read its configuration'

  const [pin] = guest.needs.pins
  if (pin !== undefined) return pin

  const fixed = takesMemory(guest) ? guest.needs.devices.find(({live}) => !live) : undefined
  if (fixed !== undefined) return `${fixed.key} (${mappingId(fixed)}) does not support live migration`

  const stuck = guest.needs.disks.filter((disk) => !index.isShared(disk.storage) && !mayCopy(disk, policy))
  const file = stuck.find(({kind}) => kind === 'cdrom')
  if (file !== undefined) return `${file.key} uses a file on local storage ${file.storage}`

  const tie = snapshotObstacle(guest, index, policy)
  const [disk] = stuck
  // This check comes last, because the option to copy local disks helps only if nothing else prevents the move.
  return tie === undefined && disk !== undefined
    ? `${disk.key} is on local storage ${disk.storage} (use --with-local-disks to copy it)`
    : tie
}

function mayCopy({kind, storage}: DiskNeed, {localDisks, storageMap = {}}: PlacementPolicy): boolean {
  return kind === 'generated' || (kind === 'disk' && (localDisks || Object.hasOwn(storageMap, storage)))
}

/**
 * Storage types that can transfer a volume with its snapshots. On other types, only qcow2 images keep their snapshots.
 */
const SENDS_SNAPSHOTS: ReadonlySet<string> = new Set(['btrfs', 'zfspool'])

/** True if a disk is replicated to the node `to`, or to any node if that is undefined. */
export function isReplicated(
  {node, replicaNodes = []}: Pick<PlacementGuest, 'node' | 'replicaNodes'>,
  disk: DiskNeed,
  index: PlaceIndex,
  to?: string,
): boolean {
  if (disk.skipsReplication || index.storage(node, disk.storage)?.type !== 'zfspool') return false
  return to === undefined ? replicaNodes.length > 0 : replicaNodes.includes(to)
}

/**
 * Proxmox VE moves disks of a running VM with snapshots only if they are replicated to the target, and otherwise only
 * if the storage can export them. Containers are always stopped.
 * @param to the target; without it, only what prevents a move to every node is returned
 */
export function snapshotMigrationBlocker(guest: PlacementGuest, index: PlaceIndex, to?: string): string | undefined {
  const {needs, node, status, template, type} = guest
  if (needs?.snapshots !== true) return undefined

  const live = type === 'qemu' && takesMemory({status, template})
  const sends = ({format, storage}: DiskNeed): boolean =>
    !live && ((type === 'qemu' && format === 'qcow2') || SENDS_SNAPSHOTS.has(index.storage(node, storage)?.type ?? ''))
  const tied = needs.disks.find(
    (disk) =>
      disk.kind !== 'cdrom' &&
      !disk.key.startsWith('unused') &&
      !index.isShared(disk.storage) &&
      !sends(disk) &&
      !isReplicated(guest, disk, index, to),
  )
  return tied === undefined
    ? undefined
    : `${tied.key} on local storage ${tied.storage} cannot be ${live ? 'migrated live' : 'copied'} with snapshots`
}

/** Like `snapshotMigrationBlocker`, but names the series of the snapshots, and knows whether they may be deleted. */
function snapshotObstacle(
  guest: PlacementGuest,
  index: PlaceIndex,
  {deletesSeries}: PlacementPolicy,
  to?: string,
): string | undefined {
  const tie = snapshotMigrationBlocker(guest, index, to)
  const {series} = guest
  if (tie === undefined || series === undefined) return tie
  if (!series.areAll) return `${tie} (${series.text}, and others)`

  // A guest with a replica keeps its snapshots, and moves only to that node.
  if (snapshotMigrationBlocker(guest, index) === undefined) return `${tie} (${series.text})`
  return deletesSeries === true ? undefined : `${tie} (use --delete-series to delete its ${series.text})`
}

/** Disks that are copied if the guest moves to a node; empty for its present node. */
export function copiedDisks(
  guest: PlacementGuest,
  to: string,
  index: PlaceIndex,
  {storageMap = {}}: PlacementPolicy,
): CopiedDisk[] {
  if (guest.node === to) return []
  return (guest.needs?.disks ?? [])
    .filter(({kind, storage}) => kind !== 'cdrom' && !index.isShared(storage))
    .map((disk) => {
      const {bytes = 0, key, storage} = disk
      return {
        key,
        from: storage,
        to: Object.hasOwn(storageMap, storage) ? (storageMap[storage] ?? storage) : storage,
        // A replica already takes its space on the target.
        bytes: isReplicated(guest, disk, index, to) ? 0 : bytes,
      }
    })
}

/** Checks storages, bridges, mapped devices and HA, but not memory and other guests. */
export function reachObstacle(
  guest: PlacementGuest,
  node: string,
  index: PlaceIndex,
  policy: PlacementPolicy,
  leaving?: ReadonlySet<string>,
): string | undefined {
  const targetNode = index.node(node)
  if (targetNode === undefined) return 'no such node'

  const out = nodeObstacle(targetNode)
  if (out !== undefined) return out
  if (leaving?.has(node) === true) return 'its guests are being moved away'
  if (guest.node !== node) {
    const lack = findUnmetNeed(guest, targetNode, index, policy) ?? snapshotObstacle(guest, index, policy, node)
    if (lack !== undefined) return lack
  }

  return guest.ha === undefined
    ? undefined
    : haObstacle(guest.vmid, guest.ha.failback, node, index.facts.rules, index.usable)
}

function findUnmetNeed(
  guest: PlacementGuest,
  {bridges, mappings, node}: PlacementNode,
  index: PlaceIndex,
  policy: PlacementPolicy,
): string | undefined {
  const {needs, type} = guest
  if (needs === undefined) return 'cannot read the configuration of the guest'

  const copied = new Map(copiedDisks(guest, node, index, policy).map(({key, to}) => [key, to]))
  for (const disk of needs.disks) {
    const target = copied.get(disk.key) ?? disk.storage
    const storage = index.storage(node, target)
    if (storage === undefined) return `storage ${target} not available`
    if (!storage.available) return `storage ${target} not active`

    const content = type === 'qemu' ? 'images' : 'rootdir'
    if (copied.has(disk.key) && !allowsContent(storage.content, content)) {
      return `storage ${target} does not allow ${type === 'qemu' ? 'disk images' : 'container disks'}`
    }
  }

  const bridge = bridges === undefined ? undefined : needs.bridges.find((name) => !bridges.has(name))
  if (bridge !== undefined) return `bridge ${bridge} not found`

  const device = mappings === undefined ? undefined : needs.devices.find((needed) => !mappings.has(mappingId(needed)))
  return device === undefined ? undefined : `no mapped device for ${device.key} (${mappingId(device)})`
}
