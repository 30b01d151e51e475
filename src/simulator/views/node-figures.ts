import type {GuestRecord, NodeRecord, StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {guestLimits, guestUsage} from './guest-figures.js'

const EMPTY_DATASET_BYTES = 96 * 1024

/** Resources and usage of a node: sizes in bytes, times in seconds, load as a share of all CPUs. */
interface NodeFigures {
  readonly maxcpu: number
  readonly cpu: number
  readonly maxmem: number
  readonly mem: number
  readonly maxdisk: number
  readonly disk: number
  readonly uptime: number
}

export interface StorageUsage {
  readonly total: number
  readonly used: number
  readonly avail: number
}

/** Usage of all nodes and storages at one moment. Create one per request, because it reads each guest and volume only once. */
export class Figures {
  private readonly guestsByNode = new Map<string, GuestRecord[]>()
  private usedByFilesystem: Map<string, number> | undefined

  /** @param reading which updates the server process knows; absent: the current state */
  constructor(
    private readonly world: World,
    private readonly reading?: number,
  ) {
    const guests = reading === undefined ? world.store.of('guests').values() : world.broadcasts.guests(reading)
    for (const guest of guests) {
      const list = this.guestsByNode.get(guest.node)
      if (list) list.push(guest)
      else this.guestsByNode.set(guest.node, [guest])
    }
  }

  /** The guests of a node. */
  guests(node: string): readonly GuestRecord[] {
    return this.guestsByNode.get(node) ?? []
  }

  /** True if the last update of a node has not expired. */
  knows(node: string): boolean {
    return this.reading === undefined || this.world.broadcasts.knows(node, this.reading)
  }

  /** True if a node has reported a storage since it was added. */
  knowsStorage({storage}: StorageRecord, node: string): boolean {
    return this.reading === undefined || this.world.broadcasts.knowsStorage(storage, node, this.reading)
  }

  /** True for five minutes after a storage has failed, because its last report is valid for that long. */
  wasJustLost({lostAt}: StorageRecord): boolean {
    return lostAt !== undefined && this.world.secondsLeft(lostAt, 300) > 0
  }

  node(node: NodeRecord): NodeFigures {
    const {broadcasts, clock} = this.world
    const now = this.reading === undefined ? clock.nowMs() : broadcasts.sentAt(node.node, this.reading)
    const maxcpu = node.sockets * node.cores
    let mem = node.baseMemoryBytes
    let busy = node.baseCpu * maxcpu
    for (const guest of this.guests(node.node)) {
      if (!guest.run) continue

      const limits = this.world.derived(guest, guestLimits)
      const usage = guestUsage(guest, now, limits)
      mem += usage.mem
      busy += usage.cpu * (limits.maxcpu || maxcpu)
    }

    const root = [...this.world.store.of('storages').values()].find((storage) => storage.filesystem === 'root')
    return {
      maxcpu,
      cpu: Math.min(1, busy / maxcpu),
      maxmem: node.memoryBytes,
      mem: Math.min(node.memoryBytes, mem),
      maxdisk: node.rootfsTotalBytes,
      disk: node.rootfsUsedBytes + (root ? this.volumesOn(root, node.node) : 0),
      uptime: Math.max(0, Math.floor((now - node.bootedAt) / 1000)),
    }
  }

  /** Used and free space of a storage, as a node sees it. On ZFS, other datasets only shrink the total. */
  storage(storage: StorageRecord, node: string): StorageUsage {
    const whole = this.filesystem(storage, node)
    if (storage.type !== 'zfspool') return whole

    const used = Math.min(whole.used, Math.max(EMPTY_DATASET_BYTES, whole.used - this.otherDatasets(storage, node)))
    return {total: used + whole.avail, used, avail: whole.avail}
  }

  /** Used and free space of the file system or pool that holds a storage. */
  filesystem(storage: StorageRecord, node: string): StorageUsage {
    const total = storage.totalBytes
    const filled = storage.filled?.[isShared(storage) ? '' : node] ?? 0
    const used = Math.min(total, storage.usedBytes + filled + this.volumesOn(storage, node))
    return {total, used, avail: Math.max(0, total - used - (storage.reservedBytes ?? 0))}
  }

  /** Bytes in a ZFS pool outside the dataset of a storage. The fault `storage-full` writes there. */
  private otherDatasets(storage: StorageRecord, node: string): number {
    const {store} = this.world
    let bytes = (storage.filled?.[node] ?? 0) + (storage.filesystem === 'root' ? storage.usedBytes : 0)
    for (const volume of store.of('volumes').values()) {
      const other = store.of('storages').get(volume.storage)
      if (!other || filesystemKey(other, volume.node ?? '') !== filesystemKey(storage, node)) continue
      if (!`${other.config['pool']}/`.startsWith(`${storage.config['pool']}/`)) bytes += volume.used
    }

    return bytes
  }

  private volumesOn(storage: StorageRecord, node: string): number {
    this.usedByFilesystem ??= this.sumVolumes()
    const key = filesystemKey(storage, node)
    const used = this.usedByFilesystem.get(key) ?? 0
    if (this.reading === undefined) return used

    const storages = this.world.store.of('storages')
    return [...this.world.broadcasts.takenSince(node)].reduce((sum, [place, bytes]) => {
      const [id = '', own = ''] = place.split(' ')
      const other = storages.get(id)
      return other && filesystemKey(other, own) === key ? sum - bytes : sum
    }, used)
  }

  private sumVolumes(): Map<string, number> {
    const sums = new Map<string, number>()
    const storages = this.world.store.of('storages')
    for (const volume of this.world.store.of('volumes').values()) {
      const storage = storages.get(volume.storage)
      if (!storage) continue

      const key = filesystemKey(storage, volume.node ?? '')
      sums.set(key, (sums.get(key) ?? 0) + volume.used + (volume.tableBytes ?? 0))
    }

    return sums
  }
}

/** True if all nodes see the same content. */
export function isShared(storage: StorageRecord): boolean {
  return storage.config['shared'] === 1
}

/** True if a storage is enabled and configured for a node. */
export function isEnabledOn(storage: StorageRecord, node: string): boolean {
  const nodes = storage.config['nodes']
  return storage.config['disable'] !== 1 && (typeof nodes !== 'string' || nodes.split(',').includes(node))
}

function filesystemKey(storage: StorageRecord, node: string): string {
  return `${isShared(storage) ? '' : node} ${storage.filesystem ?? storage.storage}`
}
