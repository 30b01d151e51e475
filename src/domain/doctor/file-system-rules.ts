import type {IgnoreRule} from '../audit/ignore.js'
import {findGuestsByName, guestArgumentFor, nameOf, topicOf, type Guest} from '../guest.js'
import type {FileSystemUse} from '../guest/file-systems.js'
import {prose, homelab, type Prose} from '../text/advice.js'
import {counted, oneLine, shortList} from '../text/lines.js'
import {formatSize} from '../text/size.js'
import type {Diagnosis} from './finding.js'
import {ALMOST_FULL} from './storage-rules.js'
import type {GuestDisk} from '../device/disks.js'

/** The suggested growth, as a share of the file system. A full one is then 80% full. */
const GROWTH = 0.25
/** A share of the file system. Without this margin, one that hovers at the threshold would alert again and again. */
const HYSTERESIS = 0.02
const MAX_NAMES = 5

export interface GuestFileSystems {
  readonly guest: Guest
  /** Empty if the guest could not be read. */
  readonly fileSystems: readonly FileSystemUse[]
  /** The only disk of a VM. Absent if it has several, or if that is unknown. */
  readonly disk?: Pick<GuestDisk, 'key' | 'sizeBytes'> | undefined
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
    .some((rule) => rule.guest === undefined || findGuestsByName([guest], rule.guest).length > 0)
}

/** Returns a warning for each file system of a guest that is almost full. */
export function fullFileSystems(
  reading: GuestFileSystems,
  guests: readonly Guest[],
  ignore: readonly IgnoreRule[],
): FullFileSystem[] {
  const {fileSystems, guest} = reading
  const full = fileSystems.filter((use) => isAlmostFull(use) && !mayBeFull(guest, use.mountpoint, ignore))
  return full.map(({mountpoint, totalBytes, usedBytes, usedShare}) => {
    const subject = guestArgumentFor(guest, guests)
    const free = `${formatSize(Math.max(0, totalBytes - usedBytes))} of ${formatSize(totalBytes)} free`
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
          ? homelab`proxmox vm disk list ${subject}`
          : homelab`proxmox ${topicOf(guest.type)} disk resize ${subject} ${disk} ${growth}`,
    }
  })
}

/**
 * A disk cannot shrink again, so it is named only if the file system fills it. A smaller one is /boot, or has not followed
 * the last resize. A larger one is on a device that is passed through.
 */
function diskToGrow({disk, guest}: GuestFileSystems, fileSystemBytes: number): string | undefined {
  if (guest.type === 'lxc') return 'rootfs'
  if (disk?.sizeBytes === undefined) return undefined
  const fillsDisk = fileSystemBytes <= disk.sizeBytes && fileSystemBytes * (1 + GROWTH) > disk.sizeBytes
  return fillsDisk ? disk.key : undefined
}

/** Counts the guests that could not be read. Many VMs have no agent, so this does not count as a failed check. */
export function unreadGuests(guests: readonly Guest[]): Diagnosis[] {
  if (guests.length === 0) return []
  const names = shortList(guests.map(nameOf), MAX_NAMES)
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
