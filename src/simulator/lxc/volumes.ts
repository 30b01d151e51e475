import {randomUUID} from 'node:crypto'
import {KIB, MIB} from '../../domain/units.js'
import {awaitDiskRemoval} from '../guest/storage-lock.js'
import {die} from '../kernel/pve-error.js'
import {volumeKey, type GuestConfig, type GuestRecord, type VolumeRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {allocateVolume} from '../storage/allocate.js'
import type {Feature} from '../storage/types.js'
import {createdLogLines} from '../storage/volume-path.js'
import {findVolume, freeVolume, linkedClonesOf, storageConfig, volumeSupports} from '../storage/volumes.js'
import {ext4LogLines} from '../views/ext4.js'
import {mountPoints, type MountPoint, NEW_DISK, printMountPoint, usesVolume} from './mount-points.js'

/** Share of a volume that an empty file system uses. */
const EMPTY_FILESYSTEM = 0.004

export type Log = (line: string) => void

interface NewVolume {
  readonly storage: string
  readonly node: string
  readonly vmid: number
  readonly sizeBytes: number
  /** Total size of the files that it will contain. */
  readonly dataBytes?: number
}

/** Creates a volume for a container: a subvolume, or an image with an ext4 file system. */
export function newVolume(world: World, {sizeBytes, dataBytes = 0, ...request}: NewVolume, log: Log): VolumeRecord {
  const storage = storageConfig(world, request.storage)
  const isSubvolume = storage.type === 'zfspool' || sizeBytes === 0
  const volume = allocateVolume(world, {
    ...request,
    sizeBytes,
    format: isSubvolume ? 'subvol' : 'raw',
    prefix: isSubvolume ? 'subvol' : 'vm',
    content: 'rootdir',
    dataBytes: Math.floor(dataBytes + (isSubvolume ? 0 : sizeBytes * EMPTY_FILESYSTEM)),
  })
  for (const line of createdLogLines(world, volume)) log(line)
  if (!isSubvolume) for (const line of ext4LogLines(sizeBytes, randomUUID())) log(line)
  return volume
}

/** Total size of the files in a volume. */
export function fileBytes({format, size, used}: VolumeRecord): number {
  return format === 'subvol' ? used : Math.max(0, Math.floor(used - size * EMPTY_FILESYSTEM))
}

/**
 * Creates the volumes of mount points with `STORAGE:GIB`; existing volumes are used unchanged. If one fails, all new ones are
 * deleted.
 * @returns the mount points as they are stored
 */
export function createVolumes(
  world: World,
  where: {readonly node: string; readonly vmid: number},
  wanted: GuestConfig,
  log: Log,
  dataBytes: (key: string) => number = () => 0,
): {readonly config: GuestConfig; readonly volumes: readonly VolumeRecord[]} {
  const volumes: VolumeRecord[] = []
  const config: Record<string, string> = {}
  try {
    for (const [key, mountPoint] of mountPoints(wanted)) {
      const [, storage, gib] = NEW_DISK.exec(mountPoint.volume) ?? []
      if (storage === undefined) {
        config[key] = printMountPoint(existingVolume(world, where.node, mountPoint))
        continue
      }

      const sizeBytes = Math.floor(Number(gib) * KIB) * MIB
      const volume = newVolume(world, {...where, storage, sizeBytes, dataBytes: dataBytes(key)}, log)
      volumes.push(volume)
      config[key] = printMountPoint({...mountPoint, volume: volume.volid, size: sizeBytes})
    }
  } catch (error) {
    freeVolumes(world, volumes)
    throw error
  }

  return {config, volumes}
}

/** A mount point with an existing volume, and its real size. */
function existingVolume(world: World, node: string, mountPoint: MountPoint): MountPoint {
  if (mountPoint.type !== 'volume') return mountPoint

  const volume = findVolume(world, mountPoint.volume, node) ?? die(`unable to find volume '${mountPoint.volume}'`)
  return {...mountPoint, size: volume.size}
}

export function freeVolumes(world: World, volumes: readonly VolumeRecord[]): void {
  for (const volume of volumes) freeVolume(world, volumeKey(volume))
}

/**
 * Deletes a volume of a container, unless it belongs to another guest.
 * @throws PveError 500 for a base image with linked clones
 */
export function destroyVolume(world: World, {node, vmid}: Pick<GuestRecord, 'node' | 'vmid'>, volid: string): boolean {
  const volume = findVolume(world, volid, node)
  if (!volume || (volume.vmid !== undefined && volume.vmid !== vmid)) return false

  const clones = linkedClonesOf(world, volume)
  if (clones.length > 0) {
    die(`base volume '${nameOf(volume)}' is still in use by linked cloned`)
  }

  return freeVolume(world, volumeKey(volume))
}

function nameOf({volid, storage}: VolumeRecord): string {
  return volid.slice(storage.length + 1)
}

/**
 * Deletes all volumes of a container, including those in its snapshots.
 * @throws PveError 500 like `destroyVolume`, or if a shared storage cannot be locked
 */
export async function destroyVolumes(world: World, guest: GuestRecord, task: Task): Promise<void> {
  const volids = new Set<string>()
  const configs = [guest.config, ...Object.values(guest.snapshots ?? {}).map(({config}) => config)]
  for (const config of configs) {
    for (const [, {type, volume}] of mountPoints(config, {unused: true})) if (type === 'volume') volids.add(volume)
  }

  for (const volid of volids) {
    await awaitDiskRemoval(world, task, volid.split(':', 1)[0]!)
    destroyVolume(world, guest, volid)
  }
}

/** True if all volumes of a configuration support a feature. Directories of the node support none. */
export function hasFeature(
  world: World,
  {config, node}: Pick<GuestRecord, 'config' | 'node'>,
  feature: Feature,
  snapname?: string,
): boolean {
  return mountPoints(config).every(([, {volume}]) => volumeHas(world, node, volume, feature, snapname))
}

/** True if a volume supports a feature. Containers can only be cloned as raw images or subvolumes, which excludes images in files. */
export function volumeHas(world: World, node: string, volid: string, feature: Feature, snapname?: string): boolean {
  const volume = findVolume(world, volid, node)
  if (!volume || !volumeSupports(world, volume, feature, snapname)) return false
  return feature !== 'clone' || !makesQcow2(world, volume)
}

/** True if a linked clone of the volume is a qcow2 image. */
function makesQcow2(world: World, volume: VolumeRecord): boolean {
  const {type} = storageConfig(world, volume.storage)
  return ['dir', 'nfs', 'cifs', 'glusterfs'].includes(type)
}

/** True if a snapshot of the container contains the volume. */
export function inSnapshots({snapshots = {}}: GuestRecord, volid: string): boolean {
  return usesVolume(
    Object.values(snapshots).map(({config}) => config),
    volid,
  )
}
