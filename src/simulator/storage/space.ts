import {KIB} from '../../domain/units.js'
import {die} from '../kernel/pve-error.js'
import type {StorageRecord, VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {Figures} from '../views/node-figures.js'
import {storageType} from './types.js'
import {parseVolumeName} from './volume-name.js'
import {volumePath} from './volume-path.js'
import {qcow2Preallocation, storageConfig} from './volumes.js'

const CLUSTER = 64 * KIB
/** Overhead of a qcow2 file: header, reference counts, first table, and the block with its last bytes. */
const QCOW2_BASE = 3 * CLUSTER + 4 * KIB
/** How much of a disk one level 2 table of a qcow2 file covers, in bytes. */
const L2_REACH = 512 * KIB * KIB

/** True if a volume reserves its full size. The size of a subvolume is only a quota. */
function isThick(storage: StorageRecord, format: string): boolean {
  return storageType(storage.type).thick === true && storage.config['sparse'] !== 1 && format !== 'subvol'
}

/** Written data of a volume in bytes, without tables and headers. For volumes without thin provisioning, half of their size. */
export function writtenBytes(world: World, volume: VolumeRecord): number {
  const storage = storageConfig(world, volume.storage)
  const empty = occupied(storage, volume.format, volume.size, 0, volume.parent !== undefined)
  return isThick(storage, volume.format)
    ? Math.floor(volume.size / 2)
    : Math.max(0, Math.min(volume.size, volume.used - empty))
}

/** Space that a volume of this size needs, with `data` bytes written. */
export function occupied(
  storage: StorageRecord,
  format: string,
  size: number,
  data: number,
  isLinked: boolean,
): number {
  const preallocation = qcow2Preallocation(storage)
  if (isLinked) return format === 'qcow2' ? QCOW2_BASE + data : data
  if (isThick(storage, format)) return size

  const full = preallocation === 'full' || preallocation === 'falloc' ? size : data
  if (storageType(storage.type).layout !== 'file') return data
  if (format === 'qcow2') {
    return full + QCOW2_BASE + (preallocation === 'off' ? 0 : Math.ceil(size / L2_REACH) * CLUSTER)
  }

  return format === 'raw' ? full : data
}

/** @throws PveError 500 with the storage's message if it has not enough free space for a volume */
export function checkSpace(
  world: World,
  storage: StorageRecord,
  node: string,
  volume: VolumeRecord,
  bytes: number,
): void {
  const {avail} = new Figures(world).storage(storage, node)
  // LVM-thin allocates a volume of any size, unless the pool is already full.
  if (avail > 0 && (bytes <= avail || storage.type === 'lvmthin')) return
  if (bytes <= 0) return

  const volname = volume.volid.slice(storage.storage.length + 1)
  const {name} = parseVolumeName(storage, volname)
  switch (storage.type) {
    case 'lvm': {
      return die(`not enough free space (${avail} < ${bytes})`)
    }

    case 'lvmthin': {
      const {vgname, thinpool} = storage.config
      return die(
        `lvcreate '${vgname}/${name}' error:   Cannot create new thin volume, free space in thin pool ${vgname}/${thinpool} reached threshold.`,
      )
    }

    case 'zfs':
    case 'zfspool': {
      return die(`zfs error: cannot create '${storage.config['pool']}/${name}': out of space`)
    }

    case 'rbd': {
      return die("error with 'rbd create': rbd: create error: (28) No space left on device")
    }

    default: {
      return die(`unable to create image: qemu-img: ${volumePath(world, volume)}: No space left on device`)
    }
  }
}
