import {broadContentType} from '../../domain/storage/content.js'
import {esxiVms, vmxName} from '../import/esxi-host.js'
import type {Call} from '../kernel/call.js'
import type {Json} from '../kernel/pve-error.js'
import type {StorageRecord, VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {addressOf, mayAccessVolume} from './access.js'
import {isActiveOn} from './activation.js'
import {imageIn} from './cloud-images.js'
import {isLvm, storageType} from './types.js'
import {parseVolumeName} from './volume-name.js'
import {linkedBase} from './volume-path.js'
import {guestSize, isGuestDisk, volumesOn} from './volumes.js'

type Entry = {[key: string]: Json}

const FILE_BLOCK = 4096
/** What the result of a verification adds to a manifest, measured on Proxmox Backup Server 4.1. */
const VERIFICATION_BYTES = 72

/** The present content type of a volume: disks belong to VMs, unless their owner is a container. */
function contentOf(world: World, volume: VolumeRecord): string {
  if (!isGuestDisk(volume)) return volume.content

  const owner = volume.vmid === undefined ? undefined : world.store.of('guests').get(volume.vmid)
  return owner?.type === 'lxc' ? 'rootdir' : 'images'
}

function enabledContent({config}: StorageRecord): string[] {
  return String(config['content'] ?? '')
    .split(',')
    .map(broadContentType)
}

/** The disks with a VMID that a node finds on its active storages for VMs, even if a container has left them. */
export function scanImages(world: World, node: string, vmid: number): VolumeRecord[] {
  return [...world.store.of('storages').values()]
    .filter((storage) => isActiveOn(storage, node) && enabledContent(storage).includes('images'))
    .flatMap((storage) => volumesOn(world, storage, node))
    .filter((volume) => volume.vmid === vmid && isGuestDisk(volume))
}

/**
 * The volumes of a storage that the caller may see, sorted by name, for the content list.
 * @param content only this content type
 * @param vmid only volumes of this guest
 */
export function listContent(
  call: Call,
  storage: StorageRecord,
  {content, vmid}: {readonly content?: string | undefined; readonly vmid?: number | undefined},
): Entry[] {
  if (storage.type === 'esxi') {
    if (content !== undefined && content !== 'import') return []
    return esxiVms(call.world, storage).map((vm) => ({
      volid: `${storage.storage}:${vmxName(vm)}`,
      content: 'import',
      format: 'vmx',
      name: vm.name,
      size: 0,
    }))
  }

  const enabled = enabledContent(storage)
  return volumesOn(call.world, storage, call.node)
    .map((volume) => ({volume, kind: contentOf(call.world, volume)}))
    .filter(({kind}) => enabled.includes(kind) && (content === undefined || kind === content))
    .filter(({volume}) => vmid === undefined || volume.vmid === vmid)
    .filter(({volume}) => mayAccessVolume(call, addressOf(call, volume.volid)))
    .sort((a, b) => (a.volume.volid < b.volume.volid ? -1 : 1))
    .map(({volume, kind}) => listEntry(storage, volume, kind))
}

function listEntry(storage: StorageRecord, volume: VolumeRecord, content: string): Entry {
  const {volid, format, size, ctime, vmid, notes} = volume
  const base: Entry = {volid, content, format, size}
  if (storage.type !== 'zfspool') base['ctime'] = isLvm(storage) ? String(ctime) : ctime
  if (content === 'images' || content === 'rootdir') {
    return {...base, ...(vmid !== undefined && {vmid}), ...imageFacts(storage, volume)}
  }

  if (content !== 'backup') return base

  const {name} = parseVolumeName(storage, volid.slice(storage.storage.length + 1))
  const entry = {
    ...base,
    subtype:
      /^vzdump-(qemu|lxc)-/.exec(name)?.[1] ??
      /^(vm|ct)\//.exec(name)?.[1]?.replace('vm', 'qemu').replace('ct', 'lxc') ??
      'unknown',
    ...(vmid !== undefined && {vmid}),
    ...(volume.protected && {protected: 1}),
  }
  // All further values of a snapshot come from its manifest.
  if (storage.type === 'pbs' && volume.damage === 'empty') return {...entry, size: 1}
  return {
    ...entry,
    ...(notes !== undefined && notes !== '' && {notes: notes.split('\n', 1)[0]!}),
    ...(storage.type === 'pbs' && serverFacts(storage, volume)),
  }
}

/** Values that backup servers report. The size includes the manifest, which holds the notes and the verification. */
function serverFacts({config}: StorageRecord, volume: VolumeRecord): Entry {
  const {ctime, encrypted, notes = '', size, verification, verifiedAt = ctime} = volume
  const time = verifiedAt.toString(16).toUpperCase().padStart(8, '0')
  const upid = `UPID:pbs:00000001:00000001:00000001:${time}:verify:${config['datastore']}:root@pam:`
  return {
    size: size + Buffer.byteLength(notes) + (verification === undefined ? 0 : VERIFICATION_BYTES),
    ...(encrypted !== undefined && {encrypted}),
    ...(verification !== undefined && {verification: {state: verification, upid}}),
  }
}

function imageFacts(storage: StorageRecord, volume: VolumeRecord): Entry {
  if (storageType(storage.type).layout === 'file') return {used: volume.used, parent: linkedBase(volume) ?? null}

  const base = volume.parent === undefined ? undefined : volume.parent.slice(volume.parent.indexOf(':') + 1)
  const name = volume.volid.split(/[:/]/).at(-1)!
  const parent = base === undefined ? null : `${base}@__base__`
  if (storage.type === 'zfspool') return {name, parent}
  return storage.type === 'rbd' ? {name, ...(parent !== null && {parent})} : {}
}

/** The reply about a single volume. Files that are not disks are measured in whole sectors and blocks, like `qemu-img` does. */
export function volumeFacts(storage: StorageRecord, volume: VolumeRecord, path: string): Entry {
  if (isGuestDisk(volume)) {
    const parent = storageType(storage.type).layout === 'file' ? linkedBase(volume) : undefined
    return {path, size: volume.size, used: volume.used, format: volume.format, ...(parent !== undefined && {parent})}
  }

  const facts: Entry = {
    path,
    size: imageIn(volume)?.diskBytes ?? guestSize(volume),
    used: roundUp(volume.size, FILE_BLOCK),
    format: volume.content === 'import' ? volume.format : 'raw',
  }
  if (volume.content !== 'backup') return facts
  return {...facts, ...(volume.notes !== undefined && {notes: volume.notes}), protected: volume.protected ? 1 : 0}
}

const roundUp = (bytes: number, block: number): number => Math.ceil(bytes / block) * block
