import {err, ok, type Result} from 'neverthrow'
import {defined} from '../defined.js'
import {fail, failure, type Failure} from '../failure.js'
import {isDiskKey} from '../guest-config/keys.js'
import {hasSetting, pendingMark, settingKeys, type GuestSettings, type PendingMark} from '../guest-config/pending.js'
import {guestLabel, type Guest, type GuestType} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {parsePropertyString} from '../text/property-string.js'
import {parseSize} from '../text/size.js'
import {closest} from '../text/suggest.js'
import {BUS_SLOTS} from './disk-spec.js'

/** `bind` is a directory or device of the node that is mounted in a container; it is on no storage. */
export type DiskKind = 'bind' | 'cdrom' | 'cloudinit' | 'disk' | 'efi' | 'mount' | 'rootfs' | 'tpm' | 'unused'

/** One disk, drive or mount point in the configuration of a guest. */
export interface DiskLine {
  readonly key: string
  readonly kind: DiskKind
  /** A volume id; a path for `bind`; `none` for an empty CD-ROM drive. */
  readonly volume: string
  readonly storage?: string
  readonly sizeBytes?: number
  readonly format?: string
  /** Mount path inside a container. */
  readonly mountPath?: string
  readonly options: Readonly<Record<string, boolean | number | string>>
}

export interface GuestDisk extends DiskLine {
  readonly unused: boolean
  /** The change that the next start of the guest will make, if any. */
  readonly pending?: PendingMark
  /** The disk after the pending change. */
  readonly next?: DiskLine
}

const FLAGS: ReadonlySet<string> = new Set([
  'acl',
  'backup',
  'detect_zeroes',
  'iothread',
  'keepattrs',
  'pre-enrolled-keys',
  'quota',
  'replicate',
  'ro',
  'scsiblock',
  'shared',
  'snapshot',
  'ssd',
])
const NUMBER = /^(?:iops|mbps|bps|queues)/
/** How many mount points a container can have. */
const MOUNT_POINTS = 256
const ORDER = ['rootfs', 'mp', 'virtio', 'scsi', 'sata', 'ide', 'efidisk', 'tpmstate', 'unused']

/** The storage in a volume id; undefined for paths, `none` and `cdrom`. */
export function parseStorageId(volume: string): string | undefined {
  return /^([A-Za-z][\w.-]*):./.exec(volume)?.[1]
}

/** Parses a disk line of a guest configuration, e.g. `scsi0: local-lvm:vm-100-disk-0,size=32G,ssd=1`. */
export function readDisk(type: GuestType, key: string, value: string): DiskLine {
  const parts = parsePropertyString(value, {defaultKey: 'volume'})
  const volume = parts.get('volume') ?? parts.get('file') ?? ''
  const size = parseSize(parts.get('size') ?? '').unwrapOr(undefined)
  const storage = parseStorageId(volume)
  const kind = kindOf(type, key, volume, parts)
  const mountPath = kind === 'rootfs' ? '/' : parts.get('mp')
  const format = parts.get('format') ?? (storage === undefined ? undefined : formatInName(volume))
  const rest = [...parts].filter(([name]) => !['file', 'format', 'mp', 'size', 'volume'].includes(name))
  return {
    key,
    kind,
    volume,
    ...defined({storage, sizeBytes: size, format, mountPath}),
    options: Object.fromEntries(rest.map(([name, text]) => [camelCase(name), optionValue(name, text)])),
  }
}

/** All disks of a guest: drives and mount points first, then unused disks. */
export function listGuestDisks(type: GuestType, settings: GuestSettings): GuestDisk[] {
  return settingKeys(settings)
    .filter((key) => isDiskKey(type, key))
    .sort(diskOrder)
    .map((key) => diskAt(type, settings, key))
    .filter((disk) => disk !== undefined)
}

/** Compares the keys of disks for sorting, in the order of `listGuestDisks`. */
export function diskOrder(a: string, b: string): number {
  return rank(a) - rank(b) || naturalOrder(a, b)
}

/** The disk with this key, current or pending; undefined if there is none. */
export function diskAt(type: GuestType, settings: GuestSettings, key: string): GuestDisk | undefined {
  const value = settings.now[key] ?? settings.next[key]
  if (value === undefined || !isDiskKey(type, key)) return undefined

  const pending = pendingMark(settings, key)
  const line = readDisk(type, key, value)
  return {
    ...line,
    unused: line.kind === 'unused',
    ...defined({pending}),
    ...(pending === 'change' && {next: readDisk(type, key, settings.next[key] ?? '')}),
  }
}

/** True if a pending change keeps the volume, but has another size. Proxmox VE resizes only the active entry. */
export function hasStalePendingSize({next, sizeBytes, volume}: GuestDisk): boolean {
  return next?.volume === volume && next.sizeBytes !== undefined && next.sizeBytes !== sizeBytes
}

/** The disk with this key, or a `not-found` failure that lists the existing disks. */
export function requireDisk(guest: Guest, settings: GuestSettings, key: string): Result<GuestDisk, Failure> {
  const disk = diskAt(guest.type, settings, key)
  if (disk !== undefined) return ok(disk)

  const keys = listGuestDisks(guest.type, settings).map((disk) => disk.key)
  const near = closest(key, keys)
  return fail('not-found', `${guestLabel(guest)} has no disk "${key}"`, {
    isDefinite: true,
    hint: `${near === undefined ? '' : `Did you mean "${near}"? `}It has: ${keys.join(', ') || 'none'}`,
    details: {disk: key, disks: keys},
  })
}

/** The disk that uses a volume, current or pending. An `unusedN` is returned only if no other disk has the volume. */
export function diskWithVolume(type: GuestType, settings: GuestSettings, volume: string): GuestDisk | undefined {
  return listGuestDisks(type, settings).find((disk) => disk.volume === volume || disk.next?.volume === volume)
}

/**
 * The slot for a new disk: the requested one if it is free, else the first free one on the bus. Containers use `mp0`,
 * `mp1`, …. Fails with `usage` for an invalid slot, with `already-exists` if the slot is taken, and with `no-capacity`
 * if the bus is full.
 * @param desired `scsi3`, or only a bus; for containers `mp3`
 */
export function freeDiskSlot(guest: Guest, settings: GuestSettings, desired?: string): Result<string, Failure> {
  const {type} = guest
  const bus = desired?.replace(/\d+$/, '') ?? (type === 'qemu' ? defaultBus(settings) : 'mp')
  const count = slotCount(type, bus)
  if (count === 0 || (desired !== undefined && /\d$/.test(desired) && !isDiskKey(type, desired))) {
    return fail('usage', `invalid disk slot "${desired ?? bus}" for a ${type === 'qemu' ? 'VM' : 'container'}`, {
      hint:
        type === 'qemu'
          ? `Use ${Object.entries(BUS_SLOTS)
              .map(([name, slots]) => `${name}0 to ${name}${slots - 1}`)
              .join(', ')}`
          : `Use mp0 to mp${MOUNT_POINTS - 1}`,
      details: {slot: desired ?? bus},
    })
  }

  if (desired !== undefined && /\d$/.test(desired)) {
    return hasSetting(settings, desired) ? err(taken(guest, settings, desired)) : ok(desired)
  }

  for (let index = 0; index < count; index++) {
    if (!hasSetting(settings, `${bus}${index}`)) return ok(`${bus}${index}`)
  }

  return fail('no-capacity', `${guestLabel(guest)} has no free slot on ${bus} (${count} in use)`, {
    hint: type === 'qemu' ? 'Use another bus: --bus scsi' : 'Remove a mount point first',
    details: {bus, slots: count},
  })
}

function slotCount(type: GuestType, bus: string): number {
  if (type === 'qemu') return BUS_SLOTS[bus] ?? 0
  return bus === 'mp' ? MOUNT_POINTS : 0
}

/** The first free `unusedN` key. */
export function freeUnused(settings: GuestSettings): string {
  let index = 0
  while (hasSetting(settings, `unused${index}`)) index++
  return `unused${index}`
}

function taken(guest: Guest, settings: GuestSettings, slot: string): Failure {
  const held = settings.now[slot] ?? settings.next[slot]
  const mark = pendingMark(settings, slot)
  const waiting = mark === 'remove' ? ' until the next restart' : ''
  return failure('already-exists', `${slot} of ${guestLabel(guest)} is taken${waiting}: ${held}`, {
    hint: 'Leave out --slot to get the next free one',
    details: {slot, value: held, ...defined({pending: mark})},
  })
}

/** The bus of the VM's other disks; `scsi` if there are none. */
function defaultBus(settings: GuestSettings): string {
  const first = listGuestDisks('qemu', settings).find(({kind}) => kind === 'disk')
  const bus = first?.key.replace(/\d+$/, '')
  return bus === undefined || bus === 'ide' ? 'scsi' : bus
}

/** True for the volume of a cloud-init drive, which Proxmox VE lists like an ISO image in a CD-ROM drive. */
export function isCloudInitVolume(volume: string): boolean {
  return /(?:[:/]vm-\d+-cloudinit(?:\.\w+)?|:cloudinit)$/.test(volume)
}

function kindOf(type: GuestType, key: string, volume: string, parts: ReadonlyMap<string, string>): DiskKind {
  if (key.startsWith('unused')) return 'unused'
  if (key === 'efidisk0') return 'efi'
  if (key === 'tpmstate0') return 'tpm'
  if (type === 'lxc' && key === 'rootfs') return 'rootfs'
  if (type === 'lxc') return volume.startsWith('/') ? 'bind' : 'mount'
  if (isCloudInitVolume(volume)) return 'cloudinit'
  return parts.get('media') === 'cdrom' || volume === 'none' || volume === 'cdrom' ? 'cdrom' : 'disk'
}

/** Returns the format of a volume: the extension for a file, otherwise raw or a container's subvolume. */
function formatInName(volume: string): string {
  const extension = /\.(iso|qcow2|raw|subvol|vmdk)$/.exec(volume)?.[1]
  return extension ?? (/[:/](?:base|sub)vol-\d+-/.test(volume) ? 'subvol' : 'raw')
}

function optionValue(name: string, text: string): boolean | number | string {
  if (FLAGS.has(name) && /^[01]$/.test(text)) return text === '1'
  return NUMBER.test(name) && /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : text
}

function camelCase(name: string): string {
  return name.replaceAll(/[_-]([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

function rank(key: string): number {
  return ORDER.indexOf(key.replace(/\d+$/, ''))
}

/** A size for Proxmox VE in the largest unit (K, M, G or T) that needs no decimals: `40G`, `1536M`. */
export function proxmoxSize(bytes: number): string {
  const kib = Math.ceil(bytes / 1024)
  const units = ['K', 'M', 'G', 'T'] as const
  let [size, unit] = [kib, 0]
  while (size > 0 && size % 1024 === 0 && unit < units.length - 1) {
    size /= 1024
    unit++
  }

  return `${size}${units[unit]}`
}

/**
 * The slot for a disk that is reassigned to another guest: the requested one, or one of the same kind. The EFI disk and
 * the TPM state have only one slot each, and unused disks stay unused unless a slot is requested. Fails with
 * `already-exists` if the slot or mount path is taken, and otherwise like `freeDiskSlot`.
 */
export function slotForReassignedDisk(
  receiver: Guest,
  settings: GuestSettings,
  disk: GuestDisk,
  desired: string | undefined,
): Result<string, Failure> {
  if (disk.kind === 'efi' || disk.kind === 'tpm') {
    return hasSetting(settings, disk.key) ? err(taken(receiver, settings, disk.key)) : ok(disk.key)
  }

  if (disk.unused && (desired === undefined || receiver.type === 'lxc')) return ok(freeUnused(settings))

  const rival = disk.mountPath === undefined ? undefined : diskMountedAt(settings, disk.mountPath)
  if (rival !== undefined) return err(mountTaken(receiver, rival, disk.mountPath ?? ''))
  return freeDiskSlot(receiver, settings, desired ?? disk.key.replace(/\d+$/, ''))
}

/** The container's mount point at a path. */
export function diskMountedAt(settings: GuestSettings, path: string): GuestDisk | undefined {
  const plain = (text: string | undefined) => text?.replace(/(?<=[^/])\/+$/, '')
  return listGuestDisks('lxc', settings).find((disk) =>
    [disk.mountPath, disk.next?.mountPath].some((mounted) => plain(mounted) === plain(path)),
  )
}

/** The failure for a path that already has a mount point, which the new one would hide. */
export function mountTaken(guest: Guest, rival: GuestDisk, path: string): Failure {
  return failure('already-exists', `${path} in ${guestLabel(guest)} is taken: ${rival.key} is mounted there`, {
    hint: 'Choose another path',
    details: {mountPath: path, disk: rival.key},
  })
}

/** True for a volume that Proxmox VE still has to allocate: `local-lvm:32`, `local-lvm:cloudinit`. */
export function isNewVolume(value: string): boolean {
  return /^(?:file=|volume=)?[^:,]+:(?:\d+(?:\.\d+)?|cloudinit)(?:,|$)/.test(value)
}

const DISK_KEY = /^(?:ide[0-3]|sata[0-5]|scsi\d+|virtio\d+)$/

/** True if a key of a VM holds a disk, and not a CD-ROM drive, a cloud-init drive or firmware state. */
export function isDisk(config: Readonly<Record<string, unknown>>, key: string): boolean {
  const value = config[key]
  if (!DISK_KEY.test(key) || typeof value !== 'string') return false

  const {kind, volume} = readDisk('qemu', key, value)
  return kind !== 'cdrom' && kind !== 'cloudinit' && volume !== 'none'
}

/**
 * Key of the VM's boot disk, e.g. `scsi0`: the first disk in the boot order, the old option `bootdisk`, or the only disk.
 * Undefined if none of these is conclusive.
 */
export function bootDisk(config: Readonly<Record<string, unknown>>): string | undefined {
  const order = /(?:^|,)order=([^,]*)/.exec(String(config['boot'] ?? ''))?.[1]?.split(';') ?? []
  const listed = [...order, String(config['bootdisk'] ?? '')].find((key) => isDisk(config, key))
  if (listed !== undefined) return listed

  const disks = Object.keys(config).filter((key) => isDisk(config, key))
  return disks.length === 1 ? disks[0] : undefined
}

/** The storages that the `import-from` disks among a VM's options are copied to. */
export function importTargets(options: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(options)
    .filter(([key, value]) => isDiskKey('qemu', key) && String(value).includes('import-from='))
    .map(([key, value]) => readDisk('qemu', key, String(value)).storage)
    .filter((storage) => storage !== undefined)
}
