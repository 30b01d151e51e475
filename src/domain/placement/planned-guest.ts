import type {ClusterResources} from '../cluster/resources.js'
import {volumesToDelete} from '../device/deletion.js'
import {parseStorageId} from '../device/disks.js'
import {isThick} from '../storage/storage.js'
import type {VolumeSpaceNeed} from './new-guest.js'

/** A guest that will be created. The placement of further guests takes it into account. */
interface PlannedGuest {
  readonly name: string
  readonly node: string
  readonly memoryBytes: number
  /** Space that its new volumes need. */
  readonly storages: readonly VolumeSpaceNeed[]
  /** VMID of the guest, if already known. */
  readonly vmid?: number
}

/** Adds the new guest to the cluster as if it were running. Without a VMID, it gets an impossible one. */
export function withPlanned(
  resources: ClusterResources,
  {memoryBytes, name, node, storages, vmid}: PlannedGuest,
): ClusterResources {
  return {
    ...resources,
    nodes: resources.nodes.map((entry) =>
      entry.node === node && entry.memoryUsedBytes !== undefined
        ? {...entry, memoryUsedBytes: entry.memoryUsedBytes + memoryBytes}
        : entry,
    ),
    storages: resources.storages.map((entry) => {
      const needs = entry.node === node || entry.shared ? storages.filter(({storage}) => storage === entry.storage) : []
      return needs.length === 0 ? entry : {...entry, promised: [...(entry.promised ?? []), ...needs]}
    }),
    guests: [
      ...resources.guests,
      {
        vmid: vmid ?? Math.min(0, ...resources.guests.map((guest) => guest.vmid)) - 1,
        name,
        type: 'qemu',
        node,
        status: 'running',
        template: false,
        tags: [],
        memoryBytes,
      },
    ],
  }
}

/** A guest that is deleted before the new ones are created. */
export interface LeavingGuest {
  readonly vmid: number
  readonly config: Readonly<Record<string, unknown>>
}

/** Takes a guest out of the cluster. How much it has written to a thin storage is not known, so that frees nothing. */
export function withoutGuest(resources: ClusterResources, {config, vmid}: LeavingGuest): ClusterResources {
  const guest = resources.guests.find((other) => other.vmid === vmid)
  if (guest === undefined) return resources

  const content = guest.type === 'qemu' ? 'images' : 'rootdir'
  const storages = volumesToDelete(guest, config).map(({sizeBytes = 0, volume}) => {
    const storage = parseStorageId(volume) ?? ''
    const isReserved = resources.storages.some((entry) => entry.storage === storage && isThick(entry))
    return {storage, content, bytes: -sizeBytes, writtenBytes: isReserved ? -sizeBytes : 0}
  })
  const credited = withPlanned(resources, {
    name: '',
    node: guest.node,
    memoryBytes: -(guest.memoryUsedBytes ?? 0),
    storages,
  })
  return {...credited, guests: resources.guests.filter((other) => other !== guest)}
}

/** Space that guests planned earlier will use on a node's storages. */
export function reservedSpaceOn(node: string, {storages}: Pick<ClusterResources, 'storages'>): VolumeSpaceNeed[] {
  return storages
    .filter((entry) => entry.node === node)
    .flatMap(({promised = [], storage}) => promised.map((volume) => ({...volume, storage})))
}
