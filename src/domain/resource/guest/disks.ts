import {defined} from '../../defined.js'
import {bootDisk, isCloudInitVolume, proxmoxSize, readDisk, parseStorageId} from '../../device/disks.js'
import {isDiskKey} from '../../guest-config/keys.js'
import type {GuestType} from '../../guest.js'
import {formatPropertyString, parsePropertyString} from '../../text/property-string.js'
import {GIB} from '../../units.js'
import {isOn, plainValue, textWhere, type Field} from '../fields.js'
import {isDocument, type Document, type FileValue} from '../resource.js'
import type {Patch, Settings, Value} from '../settings.js'
import {bytesOf, exactSize, mergeParts, partToFile, textOf, type Parts} from './values.js'

/**
 * LVM rounds a volume up to whole extents. A disk that exceeds the desired size by less than this amount counts as
 * correct.
 */
const ROUNDING_BYTES = 4 * 2 ** 20

/** The names that Proxmox VE gives to the volumes of guests. */
const GUEST_VOLUME = /[:/](?:vm|base|subvol|basevol)-\d+-[^/]*$/

/** `local-lvm:32` asks for a volume of 32 GiB. The storage or the size is empty if a file does not name it. */
const REQUEST = /^([^:/]*):(\d+(?:\.\d+)?)?$/

/** The value of a disk, drive or mount point. */
export interface DiskValue {
  /**
   * `volume`: a volume with the guest's data. `request`: storage and size without a volume, which asks for a new volume in an empty
   * slot, and for a move in a slot that has one. `external`: an ISO image, a path on the node, or an empty drive.
   */
  readonly source: 'cloudinit' | 'external' | 'request' | 'volume'
  readonly volume: string
  readonly storage?: string
  readonly sizeBytes?: number
  /** Only if the value or the name of the volume states it. */
  readonly format?: string
  /** All parts except the volume. */
  readonly parts: ReadonlyMap<string, string>
}

/** True for the keys of attached disks, drives and mount points. */
export function isSlot(type: GuestType, key: string): boolean {
  return isDiskKey(type, key) && !key.startsWith('unused')
}

/** The firmware decides the size of these disks, and each storage reports another one. */
export const hasFixedSize = (key: string): boolean => key === 'efidisk0' || key === 'tpmstate0'

export function parseDisk(value: Value): DiskValue {
  const parts = parsePropertyString(textOf(value), {defaultKey: 'volume'})
  const volume = parts.get('volume') ?? parts.get('file') ?? ''
  parts.delete('volume')
  parts.delete('file')
  const [request, storage, size] = REQUEST.exec(volume) ?? []
  if (request !== undefined) {
    const wanted = {storage: storage || undefined, sizeBytes: bytesOf(size, 'GiB'), format: parts.get('format')}
    return {source: 'request', volume, parts, ...defined(wanted)}
  }

  return defined({
    source: volumeSource(volume),
    volume,
    storage: parseStorageId(volume),
    sizeBytes: bytesOf(parts.get('size'), 'B'),
    format: parts.get('format') ?? /\.(qcow2|raw|vmdk)$/.exec(volume)?.[1],
    parts,
  })
}

function volumeSource(volume: string): DiskValue['source'] {
  if (isCloudInitVolume(volume)) return 'cloudinit'

  const isOwn = parseStorageId(volume) !== undefined && GUEST_VOLUME.test(volume) && !/:(?:iso|import)\//.test(volume)
  return isOwn ? 'volume' : 'external'
}

/** The disk in a slot; undefined if the slot is empty. */
export function diskIn(settings: Settings, key: string): DiskValue | undefined {
  const value = settings[key]
  return value === undefined ? undefined : parseDisk(value)
}

export function formatDiskValue(volume: string, parts: ReadonlyMap<string, string>): string {
  return formatPropertyString([['', volume], ...[...parts].sort(([a], [b]) => (a < b ? -1 : 1))])
}

/** The options of `wanted` with the volume, size and format of `present`. */
export function withVolumeOf(present: DiskValue, wanted: DiskValue): string {
  const parts = new Map(wanted.parts)
  mergeParts(parts, {size: present.parts.get('size') ?? null, format: present.parts.get('format') ?? null})
  return formatDiskValue(present.volume, parts)
}

/** Describes a disk without the name of its volume, which differs in every cluster. */
export function diskToFile(type: GuestType, key: string, value: Value): Document {
  const {format, parts, sizeBytes, source, storage, volume} = parseDisk(value)
  const options = [...parts]
    .filter(([name]) => name !== 'size' && (source !== 'cloudinit' || name !== 'media'))
    .sort(([a], [b]) => (a < b ? -1 : 1))
  const rest = Object.fromEntries(options.map(([name, text]) => [name, partToFile(name, text)]))
  if (source === 'external') return {volume, ...rest}
  if (source === 'cloudinit') return {...defined({storage}), cloudInit: true, ...rest}

  const size = sizeBytes === undefined || hasFixedSize(key) ? undefined : plainValue(exactSize(sizeBytes))
  const hasFormat = type === 'qemu' && (key !== 'tpmstate0' || format !== 'raw')
  return {...defined({storage, size, format: hasFormat ? format : undefined}), ...rest}
}

/** Merges the keys of a file into the present value of a slot. */
export function diskToApi(type: GuestType, key: string, named: Document, value: Value | undefined): string {
  const {cloudInit: _cloudInit, format, size, storage, volume, ...options} = named
  const present = value === undefined ? undefined : parseDisk(value)
  const source = sourceOf(named, present)
  // The options of a CD-ROM drive make no sense for the disk that replaces it.
  const kept = present !== undefined && sourceOf({}, present) === source ? present : undefined
  const parts: Parts = new Map(kept?.parts)
  mergeParts(parts, options)
  const place = String(storage ?? kept?.storage ?? '')
  if (source === 'cloudinit') {
    return formatDiskValue(place === kept?.storage ? kept.volume : `${place}:cloudinit`, parts)
  }

  if (volume !== undefined || source === 'external') {
    const wanted = String(volume ?? kept?.volume)
    if (wanted !== kept?.volume) {
      mergeParts(parts, {size: null, format: null})
      if (/^(?:none|cdrom)$|\.iso$/.test(wanted) && !parts.has('media')) parts.set('media', 'cdrom')
    }

    if (format !== undefined) mergeParts(parts, {format})
    return formatDiskValue(wanted, parts)
  }

  const bytes = hasFixedSize(key) ? undefined : grownSize(kept?.sizeBytes, bytesOf(size, 'GiB'))
  const isConverted = typeof format === 'string' && format !== readDisk(type, key, textOf(value)).format
  if (kept?.source === 'volume' && place === kept.storage && !isConverted) {
    if (bytes !== undefined && bytes !== kept.sizeBytes) parts.set('size', proxmoxSize(bytes))
    return formatDiskValue(kept.volume, parts)
  }

  mergeParts(parts, {size: null, format: format ?? null})
  return formatDiskValue(`${place}:${hasFixedSize(key) ? 1 : gibibytes(bytes)}`, parts)
}

/** `disks` of a VM, or `mounts` of a container. */
export function disksField(type: GuestType, schema: Field['schema'], description: string): Field {
  return {
    schema,
    description,
    toFile: (key, value) => (isSlot(type, key) && key !== 'rootfs' ? {[key]: diskToFile(type, key, value)} : undefined),
    toApi: (slots, present) => slotPatch(slots, (key, named) => diskToApi(type, key, named, present[key])),
  }
}

/** Converts a map by slot. The older text and list forms change nothing. */
export function slotPatch(slots: FileValue, convert: (key: string, named: Document) => string): Patch {
  const entries = Object.entries(isDocument(slots) ? slots : {})
  return Object.fromEntries(entries.map(([key, named]) => [key, isDocument(named) ? convert(key, named) : null]))
}

/** Includes the new mount points of a container in backups, as `lxc create` does. Proxmox VE leaves them out. */
export function withMountDefaults(patch: Patch, present: Settings): Patch {
  const withBackup = ([key, value]: [string, Value | null | undefined]) => {
    const disk = /^mp\d+$/.test(key) && value && present[key] === undefined ? parseDisk(value) : undefined
    if (disk?.source !== 'request' || disk.parts.has('backup')) return [key, value]
    return [key, formatDiskValue(disk.volume, new Map(disk.parts).set('backup', '1'))]
  }

  return Object.fromEntries(Object.entries(patch).map(withBackup)) as Patch
}

/** The slot that `diskSize` refers to; undefined if the guest has no such disk, or if it is unclear. */
export function mainDisk(type: GuestType, settings: Settings): string | undefined {
  const key = type === 'qemu' ? bootDisk(settings) : 'rootfs'
  return key !== undefined && diskIn(settings, key)?.storage !== undefined ? key : undefined
}

export function diskSizeField(type: GuestType, description: string): Field {
  return {
    schema: textWhere((text) => bytesOf(text, 'GiB') !== undefined, 'write GiB as a number, or a size like 40GiB'),
    description,
    toApi(size, present, document) {
      const key = mainDisk(type, present)
      if (key === undefined || size === null) return {}

      const slots = type === 'qemu' ? document['disks'] : document
      const own = isDocument(slots) ? slots[key] : undefined
      return isDocument(own) && own['size'] !== undefined ? {} : {[key]: diskToApi(type, key, {size}, present[key])}
    },
  }
}

function sourceOf({cloudInit, size, storage, volume}: Document, present: DiskValue | undefined): DiskValue['source'] {
  if (isOn(cloudInit)) return 'cloudinit'
  if (volume !== undefined) return parseDisk(String(volume)).source
  if (present?.source === 'cloudinit' && size === undefined && cloudInit === undefined) return 'cloudinit'
  return present?.source === 'external' && storage === undefined && size === undefined ? 'external' : 'volume'
}

function grownSize(present: number | undefined, wanted: number | undefined): number | undefined {
  if (wanted === undefined) return present

  const isRounded = present !== undefined && present >= wanted && present - wanted < ROUNDING_BYTES
  return isRounded ? present : Math.ceil(wanted / 1024) * 1024
}

/** Converts bytes to GiB. Twenty decimals represent any whole number of KiB exactly. */
function gibibytes(bytes: number | undefined): string {
  return bytes === undefined ? '' : (bytes / GIB).toFixed(20).replace(/\.?0+$/, '')
}
