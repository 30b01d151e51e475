import type {ClusterResources} from '../cluster/resources.js'
import {defined} from '../defined.js'
import {defaultDiskFormat} from '../device/disk-format.js'
import type {Guest} from '../guest.js'
import {guestNeeds} from '../placement/needs.js'
import type {CloneRoute} from '../placement/placement.js'
import {canHoldDisks, type NodeStorage} from '../storage/storage.js'
import {cloneObstacle} from './clone-check.js'

/** A full clone that is wanted on a node without a copy of its template. */
interface RemoteClone {
  readonly source: Guest
  readonly config: Readonly<Record<string, unknown>>
  readonly target: string
  /** Storage of the disks on the target; undefined: that of the template's disks, or else a similar one. */
  readonly storage?: string | undefined
  readonly format?: string | undefined
}

/** Storage types that exchange raw volumes in an offline migration. ZFS only sends to and receives from ZFS. */
const RAW_STREAMS: ReadonlySet<string> = new Set(['btrfs', 'dir', 'lvm', 'lvmthin'])

/**
 * Plans a clone on the template's node that is then migrated, because Proxmox VE clones to other nodes only on shared
 * storage. Returns the reason if that is impossible, and undefined if local storage is not what prevents a direct clone.
 */
export function migrationRoute(clone: RemoteClone, resources: ClusterResources): CloneRoute | string | undefined {
  const {config, source, storage, target} = clone
  if (cloneObstacle({source, config, target, linked: false, ...defined({storage})}, resources) === undefined) {
    return undefined
  }

  const usable = resources.storages.filter((entry) => entry.available && canHoldDisks(entry, source.type))
  const onSource = usable.filter(({node}) => node === source.node)
  const onTarget = usable.filter(({node}) => node === target)
  const isLocal = (name: string) => resources.storages.some((entry) => entry.storage === name && !entry.shared)
  const disks = guestNeeds(source.type, config).disks.filter(({key}) => !key.startsWith('unused'))
  const inherited = disks.filter(({kind}) => kind !== 'cdrom').map((disk) => disk.storage)
  const wanted = storage === undefined ? inherited : [storage]
  if (![...inherited, ...wanted].some(isLocal)) return undefined

  const image = disks.find((disk) => disk.kind === 'cdrom' && isLocal(disk.storage))
  if (image !== undefined) return `${image.key} of the template uses a file on local storage ${image.storage}`

  const route = (from?: NodeStorage, to = from): CloneRoute => ({
    source,
    storage: to?.storage,
    migration: {cloneStorage: from?.storage},
    ...defined({format: source.type === 'qemu' ? (clone.format ?? formatFor(from, to)) : undefined}),
  })
  if (wanted.every((name) => named(onSource, name) && named(onTarget, name))) return route(named(onSource, storage))
  if (storage !== undefined && named(onTarget, storage) === undefined) return `storage ${storage} not available`

  // A migration leaves disks on shared storage where they are, so the clone must start on a local one.
  const holdsTemplate = (entry: NodeStorage) => Number(inherited.includes(entry.storage))
  const origins = onSource.filter(({shared}) => !shared).toSorted((a, b) => holdsTemplate(b) - holdsTemplate(a))
  const destinations = onTarget
    .filter((entry) => (storage === undefined ? !entry.shared : entry.storage === storage))
    .toSorted((a, b) => freeBytes(b) - freeBytes(a))
  for (const to of destinations) {
    const from = origins.find(({type}) => canSend(type, to.type))
    if (from !== undefined) return route(from, to)
  }

  return `the template is on ${source.node}, which has no storage of a type that can migrate to ${storage ?? 'this node'}`
}

/** The configuration of a template, as if its disks were on another storage. */
export function withDisksOn(storage: string, {type}: Guest, config: RemoteClone['config']): RemoteClone['config'] {
  const moved = guestNeeds(type, config)
    .disks.filter(({kind}) => kind === 'disk')
    .map((disk) => [disk.key, String(config[disk.key]).replace(`${disk.storage}:`, `${storage}:`)] as const)
  return {...config, ...Object.fromEntries(moved)}
}

function named(storages: readonly NodeStorage[], name: string | undefined): NodeStorage | undefined {
  return storages.find(({storage}) => storage === name)
}

function freeBytes({totalBytes = 0, usedBytes = 0}: NodeStorage): number {
  return totalBytes - usedBytes
}

function canSend(fromType = '', toType = ''): boolean {
  return fromType === toType || (RAW_STREAMS.has(fromType) && RAW_STREAMS.has(toType))
}

/** An offline migration does not convert disks, so the clone needs a format that both storages support. */
function formatFor(from?: NodeStorage, to?: NodeStorage): string | undefined {
  if (from === undefined) return undefined
  return from.type === to?.type ? defaultDiskFormat(from.type) : 'raw'
}
