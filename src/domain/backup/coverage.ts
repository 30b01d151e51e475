import type {Backup} from './backup.js'
import {readDisk} from '../device/disks.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {parsePropertyString} from '../text/property-string.js'

/** A disk that is not backed up. */
export interface ExcludedDisk {
  readonly key: string
  readonly volume: string
  /** `not asked for`: mount points are only backed up with `backup=1`. */
  readonly reason: 'backup=0' | 'bind mount' | 'not asked for'
}

/**
 * When a VM was made, in ms since 1970; 0 if unknown, as for containers. An older backup is of a former guest: Proxmox VE gives
 * the VMID of a deleted guest to the next new one.
 */
export function madeAt({meta}: Readonly<Record<string, unknown>>): number {
  return Number(/ctime=(\d+)/.exec(String(meta))?.[1] ?? 0) * 1000
}

/** `unknown`: no backup was found, but not all storages could be listed, or the owner of a backup could not be verified. */
export type Coverage = 'none' | 'ok' | 'old' | 'unknown'

export function excludedDisks(type: GuestType, config: Readonly<Record<string, unknown>>): ExcludedDisk[] {
  return Object.entries(config)
    .filter(([key]) => isDiskKey(type, key))
    .sort(([a], [b]) => naturalOrder(a, b))
    .flatMap(([key, value]): ExcludedDisk[] => {
      const {kind, volume, options} = readDisk(type, key, String(value))
      if (kind === 'bind') return [{key, volume, reason: 'bind mount'}]
      if (kind === 'mount') return isOn(options['backup']) ? [] : [{key, volume, reason: 'not asked for'}]
      // The root file system of a container is always backed up.
      const saved = kind === 'disk' || kind === 'efi' || kind === 'tpm'
      return saved && isOff(options['backup']) ? [{key, volume, reason: 'backup=0'}] : []
    })
}

/**
 * Returns folders and disks of the node that a guest uses without having them as a disk, so that they are never backed up: shared
 * with a VM by virtiofs or arguments for QEMU, or mounted into a container by a line for LXC itself.
 */
export function nodeFolders(config: Readonly<Record<string, unknown>>): string[] {
  const lines = Array.isArray(config['lxc']) ? (config['lxc'] as unknown[]) : []
  const mounted = lines.flatMap((line) => {
    const [key, value] = Array.isArray(line) ? line.map(String) : []
    const [source = '', , type] = key === 'lxc.mount.entry' ? (value ?? '').trim().split(/\s+/) : []
    const isDevice = /^\/(?:dev|proc|run|sys)(?:\/|$)/.test(source) && type === 'none'
    return source.startsWith('/') && !isDevice ? source : []
  })
  const given = String(config['args'] ?? '')
    .split(/\s+(?=-)/)
    .filter((option) => /^-(?:drive|fsdev|virtfs)\s(?!.*(?:pflash|readonly=on))/.test(option))
    .flatMap((option) => /[\s,](?:file|path)=(\/[^\s,]+)/.exec(option)?.[1] ?? [])
  return [...Object.keys(config).filter((key) => /^virtiofs\d+$/.test(key)), ...mounted, ...given]
}

/**
 * Returns the devices of a VM that connect disks, which are never backed up.
 * @param controllers ids of the PCI devices of its node that do so: `0000:01:00.0`
 * @param mappings names for such devices in the cluster
 */
export function diskControllers(
  config: Readonly<Record<string, unknown>>,
  controllers: readonly string[],
  mappings: readonly {readonly id: string; readonly paths: readonly string[]}[],
): string[] {
  return Object.keys(config).filter((key) => {
    if (!/^hostpci\d+$/.test(key)) return false
    const parts = parsePropertyString(String(config[key]), {defaultKey: 'host'})
    // Without a function, all functions of a device are meant.
    const ids = parts.get('host')?.split(';') ?? mappings.find(({id}) => id === parts.get('mapping'))?.paths ?? []
    return ids.some((id) =>
      controllers.some((controller) => controller.replace(/^0000:/, '').startsWith(id.replace(/^0000:/, ''))),
    )
  })
}

/** Whether a backup counts: not if it is incomplete, damaged, or a safety copy. */
export function isUsable({
  format,
  safetyCopy,
  sizeBytes,
  verified,
}: Pick<Backup, 'format' | 'safetyCopy' | 'sizeBytes' | 'verified'>): boolean {
  return (
    safetyCopy !== true &&
    verified !== false &&
    !(format?.startsWith('pbs-') === true && sizeBytes !== undefined && sizeBytes <= 1)
  )
}

/** @param complete all storages could be listed */
export function coverageOf(
  ageSeconds: number | undefined,
  maxAgeSeconds: number | undefined,
  complete: boolean,
): Coverage {
  if (ageSeconds === undefined) return complete ? 'none' : 'unknown'
  return maxAgeSeconds !== undefined && ageSeconds > maxAgeSeconds ? (complete ? 'old' : 'unknown') : 'ok'
}

function isOn(value: unknown): boolean {
  return value === true || /^(?:1|on|yes|true)$/i.test(String(value))
}

function isOff(value: unknown): boolean {
  return value === false || /^(?:0|off|no|false)$/i.test(String(value))
}
