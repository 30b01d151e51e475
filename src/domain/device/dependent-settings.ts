/** Settings of a VM that follow a change of other settings, unless the same command gives them. */

import {compact} from '../compact.js'
import {isDiskKey} from '../guest-config/keys.js'
import {parsePropertyString} from '../text/property-string.js'
import {isDisk, isNewVolume, readDisk} from './disks.js'

/** Settings by their API names. In a change, `null` removes a setting. */
type Config = Readonly<Record<string, unknown>>

/** Proxmox VE's default for `memory`. */
const DEFAULT_MEMORY_MIB = 512

interface DependentSetting {
  readonly key: string
  /** `null` removes the setting. */
  readonly value: string | null
  /** Tells the user what follows, and why. */
  readonly note: string
}

interface ChangeContext {
  /** True if the VM is known not to run, so that nothing is hot-plugged. */
  readonly isStopped?: boolean
  /** True if the existing volume that is attached holds no data. */
  readonly isEmptyVolume?: boolean
}

/** The settings that must change too if `changes` are made to a VM. Keys in `changes` are never among them. */
export function dependentSettings(before: Config, changes: Config, context: ChangeContext = {}): DependentSetting[] {
  const after = Object.fromEntries(Object.entries({...before, ...changes}).filter(([, value]) => value !== null))
  const settings = compact([
    'memory' in changes && balloonFor(after),
    ('cores' in changes || 'sockets' in changes) && vcpusFor(before, after, context),
    bootFor(before, after, context),
  ])
  return settings.filter(({key}) => !(key in changes))
}

/** The values to set, without the removals. */
export function dependentValues(settings: readonly DependentSetting[]): Record<string, string> {
  return Object.fromEntries(compact(settings.map(({key, value}) => value !== null && ([key, value] as const))))
}

/** The memory of a VM in MiB. */
export function memoryMib({memory = DEFAULT_MEMORY_MIB}: Config): number {
  return Number(parsePropertyString(String(memory), {defaultKey: 'current'}).get('current'))
}

/** Proxmox VE refuses a balloon that is larger than the memory. */
function balloonFor(after: Config): DependentSetting | undefined {
  const memory = memoryMib(after)
  const balloon = Number(after['balloon'] ?? 0)
  if (!(balloon > memory)) return undefined

  const note = `balloon follows the memory, from ${balloon} to ${memory} MiB`
  return {key: 'balloon', value: String(memory), note}
}

/** A VM starts with `vcpus` CPUs, however many cores it has, and does not start if they exceed its cores. */
function vcpusFor(before: Config, after: Config, {isStopped}: ChangeContext): DependentSetting | undefined {
  const cpusOf = ({cores = 1, sockets = 1}: Config) => Number(cores) * Number(sockets)
  const cpus = cpusOf(after)
  const vcpus = Number(after['vcpus'] ?? cpus)
  if (vcpus === cpus) return undefined

  // Proxmox VE would hot-plug the new value at once, and fail because the new cores wait for a restart.
  if (!isStopped && cpus > cpusOf(before) && /\bcpu\b/.test(String(before['hotplug']))) {
    return {key: 'vcpus', value: null, note: `vcpus=${vcpus} is removed, so that the VM uses all ${cpus} cores`}
  }

  return {key: 'vcpus', value: String(cpus), note: `vcpus follows the number of cores, from ${vcpus} to ${cpus}`}
}

/** A VM boots only from listed devices. Proxmox VE drops a detached disk from the order, and never adds one. */
function bootFor(before: Config, after: Config, {isEmptyVolume}: ChangeContext): DependentSetting | undefined {
  const [disk, ...others] = Object.keys(after).filter((key) => isDisk(after, key))
  if (disk === undefined || others.length > 0 || isDisk(before, disk)) return undefined

  const devices = bootDevices(after)
  // Without any boot order, the firmware tries every device.
  const isUnordered = after['boot'] === undefined && devices.length === 0
  if (isUnordered || devices.includes(disk)) return undefined

  const line = String(after[disk])
  const isEmpty = isEmptyVolume === true || (isNewVolume(line) && !line.includes('import-from='))
  const installer = devices.findIndex((key) => readDisk('qemu', key, String(after[key])).volume.includes(':iso/'))
  const order = devices.toSpliced(isEmpty ? installer + 1 : 0, 0, disk)
  const note = `${disk} is the VM's only disk, so the boot order becomes ${order.join(', ')}`
  return {key: 'boot', value: `order=${order.join(';')}`, note}
}

/** The existing devices that a VM boots from. The old format has letters: c for `bootdisk`, d for CD-ROM, n for NICs. */
function bootDevices(config: Config): string[] {
  const boot = parsePropertyString(String(config['boot'] ?? 'cdn'), {defaultKey: 'legacy'})
  const keys = Object.keys(config).sort()
  const order = boot.get('order')
  if (order !== undefined) return order.split(';').filter((key) => keys.includes(key))

  const devicesByLetter = new Map([
    ['c', keys.filter((key) => key === config['bootdisk'])],
    ['d', keys.filter((key) => isDiskKey('qemu', key) && readDisk('qemu', key, String(config[key])).kind === 'cdrom')],
    ['n', keys.filter((key) => /^net\d+$/.test(key))],
  ])
  return (boot.get('legacy') ?? '').split('').flatMap((letter) => devicesByLetter.get(letter) ?? [])
}
