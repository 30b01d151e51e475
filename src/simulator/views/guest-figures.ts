import {MIB} from '../../domain/units.js'
import type {GuestRecord} from '../kernel/state.js'
import {diskSizes} from './disks.js'
import {ext4Capacity} from './ext4.js'

/** The limits of a guest's resources, from its configuration. */
interface GuestLimits {
  readonly name: string
  /** Number of CPUs; 0 for a container that may use all CPUs of its node. */
  readonly maxcpu: number
  /** Bytes. */
  readonly maxmem: number
  /** Size in bytes of a VM's boot disk, or of a container's root file system. */
  readonly maxdisk: number
  readonly template: boolean
}

/** Current resource usage of a guest; all 0 while it is stopped. */
interface GuestUsage {
  readonly cpu: number
  readonly mem: number
  readonly disk: number
  readonly uptime: number
  readonly netin: number
  readonly netout: number
  readonly diskread: number
  readonly diskwrite: number
}

const STOPPED: GuestUsage = {cpu: 0, mem: 0, disk: 0, uptime: 0, netin: 0, netout: 0, diskread: 0, diskwrite: 0}

/** The limits of a guest. For lists of many guests, use `world.derived(guest, guestLimits)`. */
export function guestLimits(guest: GuestRecord): GuestLimits {
  const {config} = guest
  const sizes = diskSizes(guest)
  const number = (key: string, fallback: number): number => Number(config[key] ?? fallback)
  const memory = Number.parseInt(String(config['memory'] ?? '512').replace(/^current=/, ''), 10)
  const base = {maxmem: memory * MIB, template: number('template', 0) === 1}
  if (guest.type === 'lxc') {
    return {
      ...base,
      name: String(config['hostname'] ?? `CT${guest.vmid}`),
      maxcpu: number('cores', 0) || number('cpulimit', 0),
      maxdisk: rootSize(guest, sizes.get('rootfs') ?? 0),
    }
  }

  const boot = /order=([^;,]*)/.exec(String(config['boot'] ?? ''))?.[1]
  const disks = [...sizes].filter(
    ([key]) => /^(?:ide|sata|scsi|virtio)\d+$/.test(key) && !String(config[key]).includes('media=cdrom'),
  )
  return {
    ...base,
    name: String(config['name'] ?? `VM ${guest.vmid}`),
    maxcpu: number('vcpus', 0) || number('cores', 1) * number('sockets', 1),
    maxdisk: (boot === undefined ? undefined : disks.find(([key]) => key === boot)?.[1]) ?? disks[0]?.[1] ?? 0,
  }
}

/** Measured on Proxmox VE 9.2 without a bootable disk, after a kernel panic, and for a small system. */
function bytesReadAtBoot({bootFault}: NonNullable<GuestRecord['run']>): number {
  if (bootFault === 'boot-hang' || bootFault === 'init-missing') return 2560
  return (bootFault === 'kernel-panic' ? 12 : 28) * MIB
}

/** Size of a container's volume; while the container is running, that of its file system. */
function rootSize(guest: GuestRecord, size: number): number {
  return guest.run && hasRootImage(guest) && size > 0 ? ext4Capacity(size) : size
}

function hasRootImage({config}: GuestRecord): boolean {
  return !/[:/](?:base|sub)vol-|\.subvol/.test(String(config['rootfs']))
}

/**
 * Resource usage of a guest. The values are those of an idle system; counters grow with `uptime`, which is in seconds.
 * @param limits the guest's limits, if already known
 */
export function guestUsage(guest: GuestRecord, nowMs: number, limits?: GuestLimits): GuestUsage {
  if (!guest.run) return STOPPED

  const {maxmem, maxdisk} = limits ?? guestLimits(guest)
  const uptime = Math.max(1, Math.floor((nowMs - guest.run.startedAt) / 1000))
  // ext4 reserves the rest.
  const fullShare = hasRootImage(guest) ? 0.94 : 1
  return {
    cpu: guest.type === 'qemu' ? 0.02 : 0.001,
    mem: Math.floor(maxmem * (guest.type === 'qemu' ? 0.4 : 0.1)),
    disk: guest.type === 'lxc' ? Math.floor(maxdisk * (guest.behaviour?.isDiskFull ? fullShare : 0.1)) : 0,
    uptime,
    netin: uptime * 64,
    netout: uptime * 16,
    diskread: guest.type === 'qemu' ? bytesReadAtBoot(guest.run) : 4 * MIB,
    diskwrite: uptime * 128,
  }
}
