import type {StorageRecord, VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {Figures} from '../views/node-figures.js'
import {storageType} from './types.js'
import {contentDirectory, parseVolumeName, type VolumeName} from './volume-name.js'
import {ownName, qcow2Preallocation, storageConfig} from './volumes.js'

/** Path of a volume on a node: a file, a device, or what its storage uses instead. */
export function volumePath(world: World, volume: Pick<VolumeRecord, 'storage' | 'volid'>): string {
  const storage = storageConfig(world, volume.storage)
  return pathOf(storage, parseVolumeName(storage, volume.volid.slice(storage.storage.length + 1)))
}

/** Path of a volume by its name, whether or not it exists. */
export function pathOf(storage: StorageRecord, {content, format, name, vmid}: VolumeName): string {
  const {config, type} = storage
  switch (type) {
    case 'lvm':
    case 'lvmthin': {
      return `/dev/${config['vgname']}/${name}`
    }

    case 'zfspool': {
      return format === 'subvol' ? `/${config['pool']}/${name}` : `/dev/zvol/${config['pool']}/${name}`
    }

    case 'rbd': {
      return `rbd:${config['pool'] ?? 'rbd'}/${name}:conf=/etc/pve/ceph.conf`
    }

    case 'iscsi': {
      return `/dev/disk/by-id/${name.replace(/^\d+\.\d+\.\d+\./, '')}`
    }

    case 'iscsidirect': {
      return `iscsi://${config['portal']}/${config['target']}/${name.replace('lun', '')}`
    }

    case 'zfs': {
      return `iscsi://${config['portal']}/${config['target']}/0`
    }

    case 'pbs': {
      return `${config['server']}:${config['datastore']}:${name}`
    }

    default: {
      const directory = contentDirectory(storage, content)
      if (content !== 'images') return `${directory}/${name}`
      if (type === 'btrfs' && format === 'raw') return `${directory}/${vmid}/${name.replace(/\.raw$/, '')}/disk.raw`
      if (type === 'btrfs' && format === 'subvol') return `${directory}/${vmid}/${name.replace(/\.subvol$/, '')}`
      return `${directory}/${vmid}/${name}`
    }
  }
}

/** The base file in the format that the file of a linked clone contains: `../100/base-100-disk-0.qcow2`. */
export function linkedBase({parent}: Pick<VolumeRecord, 'parent'>): string | undefined {
  return parent === undefined ? undefined : `../${ownName(parent)}`
}

/** LVM compares with the size of the volume group, which a simulated pool fills. */
function overcommitWarnings(world: World, storage: StorageRecord, node: string | undefined): string[] {
  if (storage.type !== 'lvmthin' || node === undefined) return []

  const promisedBytes = [...world.store.of('volumes').values()]
    .filter((volume) => volume.storage === storage.storage && volume.node === node)
    .reduce((sum, {size}) => sum + size, 0)
  if (promisedBytes <= new Figures(world).storage(storage, node).total) return []
  return ['  WARNING: You have not turned on protection against thin pools running out of space.']
}

/** Messages in the task log about a new volume. */
export function createdLogLines(world: World, volume: VolumeRecord): readonly string[] {
  const storage = storageConfig(world, volume.storage)
  const parsed = parseVolumeName(storage, volume.volid.slice(storage.storage.length + 1))
  const path = pathOf(storage, parsed)
  if (storage.type === 'lvm' || storage.type === 'lvmthin') {
    return [...overcommitWarnings(world, storage, volume.node), `  Logical volume "${parsed.name}" created.`]
  }

  if (storageType(storage.type).layout !== 'file' || volume.format === 'subvol') return []

  const base = volume.parent?.slice(volume.storage.length + 1)
  const preallocation = qcow2Preallocation(storage)
  if (volume.format === 'qcow2') {
    const origin =
      base === undefined ? '' : ` backing_file=../${ownName(`:${base}`)} backing_fmt=${base.split('.').at(-1)}`
    const prepared = base === undefined && preallocation !== 'off' ? ` preallocation=${preallocation}` : ''
    return [
      `Formatting '${path}', fmt=qcow2 cluster_size=65536 extended_l2=off${prepared} compression_type=zlib size=${volume.size}${origin} lazy_refcounts=off refcount_bits=16`,
    ]
  }

  if (volume.format === 'vmdk') {
    return [`Formatting '${path}', fmt=vmdk size=${volume.size} compat6=off hwversion=undefined`]
  }

  // on btrfs, a raw disk is a sparse file in a subvolume, which creates no output
  if (storage.type === 'btrfs') return []
  return [
    `Formatting '${path}', fmt=raw size=${volume.size} preallocation=${preallocation === 'metadata' ? 'off' : preallocation}`,
  ]
}
