import {readDisk} from '../device/disks.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {isFalseWord, isTrueWord, parsePropertyString} from '../text/property-string.js'
import type {Backup} from './backup.js'

/** A disk that is not backed up. */
export interface ExcludedDisk {
  readonly key: string
  readonly volume: string
  /** `not asked for`: mount points are only backed up with `backup=1`. */
  readonly reason: 'backup=0' | 'bind mount' | 'not asked for'
}

export function excludedDisks(type: GuestType, config: Readonly<Record<string, unknown>>): ExcludedDisk[] {
  return Object.entries(config)
    .filter(([key]) => isDiskKey(type, key))
    .sort(([a], [b]) => naturalOrder(a, b))
    .flatMap(([key, value]): ExcludedDisk[] => {
      const {kind, volume, options} = readDisk(type, key, String(value))
      if (kind === 'bind') return [{key, volume, reason: 'bind mount'}]
      if (kind === 'mount') return isTrueWord(options['backup']) ? [] : [{key, volume, reason: 'not asked for'}]

      // The root file system of a container is always backed up.
      const saved = kind === 'disk' || kind === 'efi' || kind === 'tpm'
      return saved && isFalseWord(options['backup']) ? [{key, volume, reason: 'backup=0'}] : []
    })
}

/**
 * Returns the node's folders and disks that a guest uses through virtiofs, raw QEMU arguments or `lxc.mount.entry`.
 * They are not disks of the guest, so they are never backed up.
 */
export function nodeFolders(config: Readonly<Record<string, unknown>>): string[] {
  const lines = Array.isArray(config['lxc']) ? (config['lxc'] as unknown[]) : []
  const mounted: string[] = []
  for (const line of lines) {
    const [key, value] = Array.isArray(line) ? line.map(String) : []
    const [source = '', , type] = key === 'lxc.mount.entry' ? (value ?? '').trim().split(/\s+/) : []
    const isDevice = /^\/(?:dev|proc|run|sys)(?:\/|$)/.test(source) && type === 'none'
    if (source.startsWith('/') && !isDevice) mounted.push(source)
  }

  const given = String(config['args'] ?? '')
    .split(/\s+(?=-)/)
    .filter((option) => /^-(?:drive|fsdev|virtfs)\s(?!.*(?:pflash|readonly=on))/.test(option))
    .map((option) => /[\s,](?:file|path)=(\/[^\s,]+)/.exec(option)?.[1])
    .filter((path) => path !== undefined)
  return [...Object.keys(config).filter((key) => /^virtiofs\d+$/.test(key)), ...mounted, ...given]
}

/**
 * Returns the keys of a VM's passed-through storage controllers. Disks on these controllers are never backed up.
 * @param controllers PCI addresses of the node's storage controllers, e.g. `0000:01:00.0`
 * @param mappings the cluster's PCI mappings
 */
export function diskControllers(
  config: Readonly<Record<string, unknown>>,
  controllers: readonly string[],
  mappings: readonly {readonly id: string; readonly paths: readonly string[]}[],
): string[] {
  return Object.keys(config).filter((key) => {
    if (!/^hostpci\d+$/.test(key)) return false

    const parts = parsePropertyString(String(config[key]), {defaultKey: 'host'})
    // A PCI address without a function number means all functions of the device.
    const ids = parts.get('host')?.split(';') ?? mappings.find(({id}) => id === parts.get('mapping'))?.paths ?? []
    return ids.some((id) =>
      controllers.some((controller) => controller.replace(/^0000:/, '').startsWith(id.replace(/^0000:/, ''))),
    )
  })
}

/** True unless the backup is incomplete, damaged, or a safety copy. */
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
