import {appliesTo, type IgnoreRule} from '../audit/ignore.js'
import type {GuestDisk} from '../device/disks.js'
import {guestArgumentFor, guestNameOrId, commandTopic, type Guest} from '../guest.js'
import type {FileSystemUse} from '../guest/file-systems.js'
import {prose, homelab, type Prose} from '../text/advice.js'
import {counted, oneLine, shortList} from '../text/lines.js'
import {formatSize} from '../text/size.js'
import type {Diagnosis} from './finding.js'
import {ALMOST_FULL} from './storage-rules.js'

/** The suggested growth, as a share of the file system. A full one is then 80% full. */
const GROWTH = 0.25
/** A share of the file system. Without this margin, one that hovers at the threshold would alert again and again. */
const HYSTERESIS = 0.02
/** An unprivileged container on ext4 is full at this share, even for its root. Measured on Proxmox VE 9.2. */
const EXT4_USABLE = 0.94
/** A subvolume counts as having its configured size from this share on, which allows for rounding. */
const WHOLE_QUOTA = 0.99
const MAX_NAMES = 5

export interface GuestFileSystems {
  readonly guest: Guest
  /** Empty if the guest could not be read. */
  readonly fileSystems: readonly FileSystemUse[]
  /** The root disk of a container, or the only disk of a VM. Absent if a VM has several, or if that is unknown. */
  readonly disk?: Pick<GuestDisk, 'key' | 'sizeBytes' | 'volume'> | undefined
}

interface FullFileSystem extends Diagnosis {
  /** The mount point. */
  readonly part: string
  readonly evidence: string
  readonly fix: Prose
}

/** Applies the threshold of the nodes' disks. */
export function isAlmostFull({usedShare}: FileSystemUse): boolean {
  return usedShare >= ALMOST_FULL
}

/** True if a reading ends the warning about a mount point. A guest that could not be read ends none. */
export function hasRecovered(fileSystems: readonly FileSystemUse[], mountpoint: string): boolean {
  const usedShare = fileSystems.find((use) => use.mountpoint === mountpoint)?.usedShare ?? 0
  return fileSystems.length > 0 && usedShare < ALMOST_FULL - HYSTERESIS
}

/** True if `audit.ignore` declares it intended that a file system is full. */
export function mayBeFull(guest: Guest, mountpoint: string, ignore: readonly IgnoreRule[]): boolean {
  return ignore
    .filter(({code, reason = mountpoint}) => code === 'guest-disk-full' && reason === mountpoint)
    .some((rule) => appliesTo(rule, guest))
}

/** Returns a warning for each file system of a guest that is almost full. */
export function fullFileSystems(
  reading: GuestFileSystems,
  guests: readonly Guest[],
  ignore: readonly IgnoreRule[],
): FullFileSystem[] {
  // The storage is then at least as full, and has its own finding.
  if (isLimitedByStorage(reading)) return []

  const {fileSystems, guest} = reading
  const full = fileSystems.filter((use) => isAlmostFull(use) && !mayBeFull(guest, use.mountpoint, ignore))
  return full.map(({mountpoint, totalBytes, usedBytes, usedShare}) => {
    const subject = guestArgumentFor(guest, guests)
    const free = describeFreeSpace(reading, totalBytes, usedBytes)
    const disk = diskToGrow(reading, totalBytes)
    const steps =
      disk === undefined
        ? 'Grow its partition in the VM. If its disk has no unused space, resize that first'
        : 'Resize its disk, then the partition and file system in the VM'
    const growth = `+${Math.ceil((totalBytes * GROWTH) / 2 ** 30)}GiB`
    return {
      code: 'guest-disk-full',
      severity: 'warning',
      subject,
      part: mountpoint,
      message: `file system ${oneLine(mountpoint)} is ${Math.round(usedShare * 100)}% full`,
      evidence: guest.type === 'lxc' ? free : `${free}. ${steps}`,
      fix:
        disk === undefined
          ? homelab`proxmox ${commandTopic(guest.type)} disk list ${subject}`
          : homelab`proxmox ${commandTopic(guest.type)} disk resize ${subject} ${disk} ${growth}`,
    }
  })
}

/** A container's volume is either a subvolume, as on ZFS, or an ext4 image. */
function isSubvolume(volume: string): boolean {
  return /[:/]subvol-/.test(volume)
}

/** True if a container's storage runs out before its quota does. Its file system then shrinks, and no resize helps. */
function isLimitedByStorage({disk, fileSystems}: GuestFileSystems): boolean {
  if (disk === undefined || !isSubvolume(disk.volume)) return false

  const {sizeBytes = 0} = disk
  return sizeBytes === 0 || fileSystems.some(({totalBytes}) => totalBytes < sizeBytes * WHOLE_QUOTA)
}

/** The size of a container includes reserved blocks. A VM's agent has already subtracted them. */
function describeFreeSpace({disk, guest}: GuestFileSystems, totalBytes: number, usedBytes: number): string {
  const hasReserve = guest.type === 'lxc' && disk !== undefined && !isSubvolume(disk.volume)
  const usableBytes = hasReserve ? Math.floor(totalBytes * EXT4_USABLE) : totalBytes
  const free = `${formatSize(Math.max(0, usableBytes - usedBytes))} of ${formatSize(totalBytes)} free`
  return hasReserve ? `${free}, not counting the blocks that ext4 reserves` : free
}

/**
 * A disk cannot shrink again, so it is named only if the file system fills it. A smaller one is /boot, or has not followed
 * the last resize. A larger one is on a device that is passed through.
 */
function diskToGrow({disk, guest}: GuestFileSystems, fileSystemBytes: number): string | undefined {
  if (guest.type === 'lxc') return disk?.key
  if (disk?.sizeBytes === undefined) return undefined

  const fillsDisk = fileSystemBytes <= disk.sizeBytes && fileSystemBytes * (1 + GROWTH) > disk.sizeBytes
  return fillsDisk ? disk.key : undefined
}

/** Counts the guests that could not be read. Many VMs have no agent, so this does not count as a failed check. */
export function unreadGuests(guests: readonly Guest[]): Diagnosis[] {
  if (guests.length === 0) return []

  const names = shortList(guests.map(guestNameOrId), MAX_NAMES)
  const vmids = guests.filter(({type}) => type === 'qemu').map(({vmid}) => String(vmid))
  const retry = homelab`proxmox vm agent fsinfo ${vmids.length > MAX_NAMES ? ['--all'] : vmids}`
  return [
    {
      code: 'not-checked',
      severity: 'notice',
      subject: 'filesystems',
      message: `${counted(guests.length, 'running guest')} could not be read`,
      evidence: vmids.length === 0 ? names : prose`${names}. To see why: ${retry}`,
    },
  ]
}
