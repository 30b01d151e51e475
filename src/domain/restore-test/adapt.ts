import {readDisk} from '../device/disks.js'
import type {GuestType} from '../guest.js'
import {parsePropertyString} from '../text/property-string.js'
import {MIB} from '../units.js'
import {hasAgent} from './boot-watch.js'

type Config = Readonly<Record<string, unknown>>

/** The least memory of a test VM, and the amount that stays free for QEMU itself. */
const MEMORY_STEP_MIB = 512
const DRIVE = /^(?:ide|sata|scsi|virtio)\d+$/

/** Returns the restore options that let a test VM show that it has booted, without waiting for a network boot first. */
export function vmOverrides(saved: Config): Record<string, string> {
  const options: Record<string, string> = {serial0: 'socket'}
  // The option is off by default, also for systems that include an agent.
  if (!hasAgent(saved)) options['agent'] = '1'

  const order = bootOrder(saved)
  if (beforeFirstDisk(saved).some((key) => key.startsWith('net')) && order.some((key) => isDisk(saved, key))) {
    const local = order.filter((key) => !key.startsWith('net'))
    options['boot'] = `order=${local.join(';')}`
  }

  return options
}

/**
 * Returns the drives that hold an ISO image. A test VM loses them: the image may have been deleted, and an installer
 * would pass the test in place of an unbootable disk.
 */
export function isoDrives(type: GuestType, config: Config): string[] {
  return Object.keys(config).filter((key) => {
    if (type !== 'qemu' || !DRIVE.test(key)) return false

    const {kind, storage} = readDisk(type, key, String(config[key]))
    return kind === 'cdrom' && storage !== undefined
  })
}

/** Returns the drives with an ISO image that the original boots from. */
export function bootImages(type: GuestType, saved: Config): string[] {
  return isoDrives(type, saved).filter((key) => beforeFirstDisk(saved).includes(key))
}

/** The memory of a VM in bytes. */
export function savedMemory(saved: Config): number {
  return Number(/(?:^|current=)(\d+)/.exec(String(saved['memory'] ?? ''))?.[1] ?? 512) * MIB
}

/**
 * Returns the restore options that fit a VM into the free memory of a node. They are empty if it already fits, if too
 * little is free, or if it uses huge pages, which only root may change.
 */
export function memoryOverrides(saved: Config, freeBytes: number): Record<string, string> {
  const mib = (Math.floor(freeBytes / MIB / MEMORY_STEP_MIB) - 1) * MEMORY_STEP_MIB
  if (savedMemory(saved) <= freeBytes || mib < MEMORY_STEP_MIB || 'hugepages' in saved) return {}

  const options: Record<string, string> = {memory: String(mib)}
  if (Number(saved['balloon'] ?? 0) > mib) options['balloon'] = String(mib)
  // The sizes of NUMA nodes must add up to the memory. Memory hotplug needs NUMA and at least 1 GiB.
  if (Object.keys(saved).some((key) => /^numa\d+$/.test(key))) options['numa'] = '0'

  const hotplug = String(saved['hotplug'] ?? '').split(',')
  if (hotplug.includes('memory')) options['hotplug'] = hotplug.filter((kind) => kind !== 'memory').join(',') || '0'
  return options
}

function bootOrder(saved: Config): string[] {
  const order = parsePropertyString(String(saved['boot'] ?? '')).get('order')
  return order?.split(';') ?? []
}

function beforeFirstDisk(saved: Config): string[] {
  const order = bootOrder(saved)
  const firstDisk = order.findIndex((key) => isDisk(saved, key))
  return firstDisk === -1 ? order : order.slice(0, firstDisk)
}

function isDisk(saved: Config, key: string): boolean {
  return DRIVE.test(key) && key in saved && readDisk('qemu', key, String(saved[key])).kind === 'disk'
}
