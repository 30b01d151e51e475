import {allowsContent} from '../../domain/storage/content.js'
import {KIB} from '../../domain/units.js'
import {die} from '../kernel/pve-error.js'
import {volumeKey, type StorageRecord, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {Figures, isEnabledOn, isShared, type StorageUsage} from '../views/node-figures.js'
import {type Feature, storageType, supports as typeSupports, type VolumeState} from './types.js'

/**
 * A storage by its id, whether or not a node can use it.
 * @throws PveError 500 `storage 'x' does not exist`
 */
export function storageConfig(world: World, storageId: string): StorageRecord {
  return world.store.of('storages').get(storageId) ?? die(`storage '${storageId}' does not exist`)
}

/**
 * A storage a node can use.
 * @throws PveError 500 with Proxmox VE's text if it does not exist, is disabled or is not for this node
 */
export function storageOnNode(world: World, storageId: string, node: string): StorageRecord {
  const storage = storageConfig(world, storageId)
  if (storage.config['disable'] === 1) die(`storage '${storageId}' is disabled`)
  if (!isEnabledOn(storage, node)) die(`storage '${storageId}' is not available on node '${node}'`)
  return storage
}

/** True if a storage is configured for a content type. */
export function hasContent(storage: StorageRecord, content: string): boolean {
  return allowsContent(String(storage.config['content'] ?? '').split(','), content)
}

/** Image formats that a storage supports, with the default first. */
export function validFormats(storage: StorageRecord): readonly string[] {
  const {formats} = storageType(storage.type)
  const own = storage.config['format']
  return typeof own === 'string' && formats.includes(own)
    ? [own, ...formats.filter((format) => format !== own)]
    : formats
}

/** The default format of new disks. */
export function defaultFormat(storage: StorageRecord): string {
  return validFormats(storage)[0] ?? 'raw'
}

/** Preallocation of new qcow2 files; `metadata` by default. */
export function qcow2Preallocation({config}: StorageRecord): string {
  return String(config['preallocation'] ?? 'metadata')
}

/** Used and free space of a storage on a node, in bytes; `avail` is never negative. Storages on the same file system share the free space. */
export function usage(world: World, storageId: string, node: string): StorageUsage {
  return new Figures(world).storage(storageConfig(world, storageId), node)
}

/** Finds a volume by its id on a node. The id may be with or without the base image. Undefined if it does not exist. */
export function findVolume(world: World, volid: string, node: string): VolumeRecord | undefined {
  const storage = world.store.of('storages').get(volid.split(':', 1)[0]!)
  if (!storage) return undefined

  const volumes = world.store.of('volumes')
  const where = isShared(storage) ? {} : {node}
  const exact = volumes.get(volumeKey({volid, ...where}))
  if (exact) return exact

  const wanted = ownName(volid)
  for (const volume of volumes.values()) {
    if (
      volume.storage === storage.storage &&
      volume.node === where.node &&
      volume.parent !== undefined &&
      ownName(volume.volid) === wanted
    ) {
      return volume
    }
  }

  return undefined
}

/** The volumes of a storage that a node sees. */
export function volumesOn(world: World, storage: StorageRecord, node: string): readonly VolumeRecord[] {
  const shared = isShared(storage)
  return [...world.store.of('volumes').values()].filter(
    (volume) => volume.storage === storage.storage && (shared || volume.node === node),
  )
}

/** Deletes a volume by its key. Returns false if it did not exist. The caller must check for linked clones (`linkedClonesOf`). */
export function freeVolume(world: World, key: string): boolean {
  return world.store.of('volumes').delete(key)
}

/** The linked clones of a base volume. */
export function linkedClonesOf(world: World, base: VolumeRecord): readonly VolumeRecord[] {
  // a thin snapshot does not depend on its origin
  if (world.store.of('storages').get(base.storage)?.type === 'lvmthin') return []
  return [...world.store.of('volumes').values()].filter(
    (volume) =>
      volume.parent === base.volid &&
      volume.storage === base.storage &&
      (base.node === undefined || volume.node === base.node),
  )
}

/** True for a disk of a VM or container. A storage does not know for which of the two it was made. */
export function isGuestDisk({content}: Pick<VolumeRecord, 'content'>): boolean {
  return content === 'images' || content === 'rootdir'
}

/** Size of a volume in bytes, as a guest sees it. Files that are not disks (ISO images) are measured in whole sectors. */
export function guestSize({content, size}: Pick<VolumeRecord, 'content' | 'size'>): number {
  return isGuestDisk({content}) ? size : Math.ceil(size / 512) * 512
}

/**
 * Renames a volume: to `base-…` for a template, or to the name of another guest. Linked clones are not renamed.
 * @throws PveError 500 if the name is in use
 */
export function renameVolume(
  world: World,
  key: string,
  change: {readonly name: string; readonly vmid?: number},
): VolumeRecord {
  const volumes = world.store.of('volumes')
  const volume = volumes.get(key) ?? die(`volume '${key.slice(key.indexOf('/') + 1)}' does not exist`)
  const storage = storageConfig(world, volume.storage)
  const vmid = change.vmid ?? volume.vmid ?? 0
  const volname = storageType(storage.type).layout === 'file' ? `${vmid}/${change.name}` : change.name
  const renamed: VolumeRecord = {...volume, volid: `${storage.storage}:${volname}`, vmid}
  if (volumes.has(volumeKey(renamed))) die(`target volume '${renamed.volid}' already exists`)

  volumes.delete(key)
  volumes.put(volumeKey(renamed), renamed)
  return renamed
}

/** The name of a volume after its guest is converted to a template: `vm-100-disk-0` becomes `base-100-disk-0`. */
export function baseName(volume: VolumeRecord): string {
  const name = volume.volid.split(/[:/]/).at(-1)!
  return name.replace(/^subvol-/, 'basevol-').replace(/^vm-/, 'base-')
}

/** True if a volume, or one of its snapshots, supports a feature. */
export function volumeSupports(
  world: World,
  volume: Pick<VolumeRecord, 'format' | 'storage' | 'volid'>,
  feature: Feature,
  snapname?: string,
): boolean {
  const storage = storageConfig(world, volume.storage)
  const ownState = isBaseVolume(volume) ? 'base' : 'current'
  const state: VolumeState = snapname === undefined ? ownState : 'snap'
  return typeSupports(storage.type, volume.format, feature, state)
}

/** True for the base image of a template. */
export function isBaseVolume({volid}: Pick<VolumeRecord, 'volid'>): boolean {
  return /^base(?:vol)?-/.test(volid.split(/[:/]/).at(-1)!)
}

/** Removes the base image from a volume id: `s:100/base-…/101/vm-…` is the file `101/vm-…`. */
export function ownName(volid: string): string {
  const name = volid.slice(volid.indexOf(':') + 1)
  return name.replace(/^(?:\d+\/base-[^/]+\/(?=\d+\/)|base(?:vol)?-[^/]+\/)/, '')
}

/** Formats a size for a configuration like Proxmox VE: in the largest unit that needs no decimals (0 is `0T`). */
export function formatDiskSize(bytes: number): string {
  let value = bytes
  for (const unit of ['', 'K', 'M', 'G']) {
    if (value % KIB !== 0) return `${value}${unit}`

    value /= KIB
  }

  return `${value}T`
}
