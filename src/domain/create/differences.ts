import {defined} from '../defined.js'
import type {DiskSpec} from '../device/disk-spec.js'
import {bootDisk, proxmoxSize, readDisk} from '../device/disks.js'
import type {NetSpec} from '../device/net-spec.js'
import {netOptions} from '../device/nics.js'
import {dictionary} from '../dictionary.js'
import {cloudInitValues, type CloudInitSpec} from '../guest-config/cloud-init.js'
import {plainValue, readConfigValue, sameConfigValue, type ConfigValue} from '../guest-config/config.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestOptions} from '../guest-config/options.js'
import {parseTags, type Guest, type GuestType} from '../guest.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import type {ContainerSetup} from './container-setup.js'
import type {CreationDefaults} from './defaults.js'
import {missingKeys, missingTags, sshKeyLines} from './inherited.js'
import {plainOptions} from './memory.js'
import {variablesToSet} from './variables.js'
import type {VmHardware} from './vm-hardware.js'

type Config = Readonly<Record<string, unknown>>
type Properties = ReadonlyMap<string, string>

/** The settings that a command asks for explicitly. Absent values are not compared. */
export interface RequestedSettings {
  readonly node?: string | undefined
  readonly vmid?: number | undefined
  readonly creation: CreationDefaults
  readonly options: GuestOptions
  /** Disks and NICs. Unless one has a slot, any device of the guest can match. */
  readonly disks?: readonly DiskSpec[]
  readonly nets?: readonly NetSpec[]
}

/** A setting of an existing guest that is not as requested. */
export interface SettingDifference {
  /** A key of the configuration, or `node`, `vmid`, `pool`, `storage`, `diskSize`, `bridge`, `disk` or `net`. */
  readonly key: string
  /** For `env`, only the names of the variables that differ. */
  readonly requested: ConfigValue
  /** Absent if the guest does not have the setting or device. */
  readonly actual?: ConfigValue
}

/** The values of options that are missing in a configuration. Other flags are off. */
const DEFAULTS: Readonly<Record<GuestType, Config>> = {
  qemu: {acpi: 1, bios: 'seabios', ciupgrade: 1, cores: 1, kvm: 1, machine: 'pc', memory: 512, sockets: 1, tablet: 1},
  lxc: {memory: 512, swap: 512},
}
/** The names that Proxmox VE accepts for the first value of a property string. */
const DEFAULT_KEYS = dictionary<string>({
  agent: 'enabled',
  cpu: 'cputype',
  machine: 'type',
  memory: 'current',
  startup: 'order',
  vga: 'type',
})

/** The comparable settings of a VM. The installation medium is left out, because it is usually ejected later. */
export function vmSettings(hardware: VmHardware, cloudInit: CloudInitSpec): Omit<RequestedSettings, 'creation'> {
  const {boot, disks, firmware, firstNic, nets, secureBoot, serial, tpm} = hardware
  const options = defined({
    bios: firmware === undefined ? undefined : {bios: 'seabios', uefi: 'ovmf'}[firmware],
    boot: boot === undefined ? undefined : `order=${boot.join(';')}`,
    efidisk0: secureBoot === undefined ? undefined : `pre-enrolled-keys=${Number(secureBoot)}`,
    net0: firstNic === undefined ? undefined : formatPropertyString(firstNic),
    serial0: serial === true ? 'socket' : undefined,
    tpmstate0: tpm === true ? 'version=v2.0' : undefined,
  })
  return {disks, nets, options: {...options, ...cloudInitValues(cloudInit).unwrapOr({}), ...hardware.options}}
}

/** The comparable settings of a container. Its password and SSH keys are not in the configuration. */
export function containerSettings(setup: ContainerSetup): Omit<RequestedSettings, 'creation'> {
  const {mounts, nesting, net, nets, privileged, rootDisk} = setup
  const features = [...(nesting === undefined ? [] : [`nesting=${Number(nesting)}`]), ...setup.features]
  const options = defined({
    features: features.length === 0 ? undefined : features.join(','),
    net0: net.size === 0 ? undefined : formatPropertyString(net),
    unprivileged: privileged === undefined ? undefined : !privileged,
  })
  const disks = rootDisk === undefined ? mounts : [{...rootDisk, slot: 'rootfs'}, ...mounts]
  return {disks, nets, options: {...options, ...setup.options}}
}

/** Compares an existing guest with a request. Settings and devices that were not requested are ignored. */
export function settingDifferences(requested: RequestedSettings, guest: Guest, config: Config): SettingDifference[] {
  const {creation, disks = [], nets = [], node, options, vmid} = requested
  const {type} = guest
  const keys = Object.keys(config)
  const diskKeys = keys.filter((key) => isDiskKey(type, key) && /^(?!unused|efidisk|tpmstate)/.test(key))
  const present = diskKeys.map((key) => readDisk(type, key, String(config[key])))
  // The size applies to the original boot disk, which a requested boot order may have replaced.
  const grown = present.find(({sizeBytes}) => 'boot' in options && sizeBytes === (creation.diskBytes ?? -1))
  const boot = grown ?? present.find(({key}) => key === (type === 'lxc' ? 'rootfs' : bootDisk(config)))
  // Devices that name their own storage or bridge override the general one.
  const hasOwnStorage = disks.some((disk) => disk.storage !== undefined && disk.storage === boot?.storage)
  const bridge = netOptions(type, String(config['net0'] ?? '')).get('bridge')
  const hasOwnBridge = nets.some((net) => net.has('bridge') && net.get('bridge') === bridge)
  const facts: [string, ConfigValue | undefined, ConfigValue | undefined][] = [
    ['node', node, guest.node],
    ['vmid', vmid, guest.vmid],
    ['pool', creation.pool, guest.pool],
    ['storage', hasOwnStorage || boot === undefined ? undefined : creation.storage, boot?.storage],
    ['diskSize', sizeText(creation.diskBytes), sizeText(boot?.sizeBytes)],
    ['bridge', hasOwnBridge || bridge === undefined ? undefined : creation.bridge, bridge],
  ]
  const differences: SettingDifference[] = facts.flatMap(([key, wanted, actual]) =>
    wanted === undefined || wanted === actual ? [] : [{key, requested: wanted, ...defined({actual})}],
  )
  for (const [key, value] of Object.entries(plainOptions(options, creation))) {
    const wanted = readConfigValue(type, key, key === 'boot' ? withBootDevices(String(value), config) : value)
    const actual = readConfigValue(type, key, config[key] ?? DEFAULTS[type][key])
    if (wanted !== undefined && !satisfies(type, key, wanted, actual)) {
      differences.push({key, requested: wanted, ...defined({actual})})
    }
  }

  const variables = variablesToSet(options, config)
  if (variables.length > 0) differences.push({key: 'env', requested: variables.join(', ')})

  for (const disk of unmatched(disks, diskKeys, (spec, key) => isDisk(type, spec, key, String(config[key])))) {
    differences.push({key: 'disk', requested: diskText(disk)})
  }

  const netKeys = keys.filter((key) => /^net\d+$/.test(key))
  for (const net of unmatched(nets, netKeys, (spec, key) => isNic(type, spec, key, String(config[key])))) {
    differences.push({key: 'net', requested: formatPropertyString(net)})
  }

  return differences
}

/** Describes a difference on one line: `cores is 2, not 4`. */
export function differenceText({actual, key, requested}: SettingDifference): string {
  const shown = (value: ConfigValue): string => plainValue(value).replaceAll(/\s+/g, ' ')
  if (key === 'env') return `env does not show the requested value of ${requested}`
  if (key === 'description' || key === 'sshkeys') return `${key} is different`
  return actual === undefined
    ? `${key} ${shown(requested)} is missing`
    : `${key} is ${shown(actual)}, not ${shown(requested)}`
}

/** Replaces `disk`, `cdrom` and `net` in a requested boot order with the first such device that the VM boots from. */
function withBootDevices(requested: string, config: Config): string {
  const order =
    parsePropertyString(String(config['boot'] ?? ''))
      .get('order')
      ?.split(';') ?? []
  const deviceKind = (key: string): string =>
    isDiskKey('qemu', key) ? readDisk('qemu', key, String(config[key])).kind : key.replace(/\d+$/, '')
  return requested.replaceAll(
    /\b(?:disk|cdrom|net)\b/g,
    (kind) => order.find((key) => deviceKind(key) === kind) ?? kind,
  )
}

function satisfies(type: GuestType, key: string, wanted: ConfigValue, actual: ConfigValue | undefined): boolean {
  if (typeof wanted === 'boolean') return wanted === (actual ?? false)

  const [asked, found] = [String(wanted), String(actual ?? '')]
  // A clone also has the tags and keys of its template.
  if (key === 'tags') return missingTags(parseTags(asked), parseTags(found)).length === 0
  if (key === 'sshkeys') return missingKeys(sshKeyLines(asked), sshKeyLines(found)).length === 0
  if (key === 'description') return sameConfigValue(key, asked, found)
  if (/^net\d+$/.test(key)) return actual !== undefined && includes(netOptions(type, found), netOptions(type, asked))

  const defaultKey = DEFAULT_KEYS[key] ?? ''
  const [properties, present] = [parsePropertyString(asked, {defaultKey}), parsePropertyString(found, {defaultKey})]
  if (isDiskKey(type, key)) {
    // The volume gets its name when it is allocated.
    for (const name of ['', 'file', 'import-from']) properties.delete(name)
    return actual !== undefined && includes(present, properties)
  }

  // Proxmox VE pins the machine version of Windows guests.
  const family = /^pc-(q35|i440fx)-/.exec(present.get('type') ?? '')?.[1]
  if (key === 'machine' && asked === (family === 'i440fx' ? 'pc' : family)) return true
  if (key === 'balloon' && actual === undefined) return false
  return includes(present, properties)
}

/** True if all requested properties are present. A missing flag is off. */
function includes(actual: Properties, requested: Properties): boolean {
  return [...requested].every(([name, value]) => (actual.get(name) ?? '0').toLowerCase() === value.toLowerCase())
}

function isNic(type: GuestType, spec: NetSpec, key: string, value: string): boolean {
  return includes(netOptions(type, value).set('slot', key), spec)
}

function isDisk(type: GuestType, {options, slot, source, storage}: DiskSpec, key: string, value: string): boolean {
  const disk = readDisk(type, key, value)
  const properties = new Map([...parsePropertyString(value), ['format', disk.format ?? '']])
  if (slot !== undefined && slot !== key && slot !== key.replace(/\d+$/, '')) return false
  if (!includes(properties, options)) return false
  if (source.kind === 'volume') return source.volume === disk.volume
  if (disk.kind === 'cdrom' || disk.kind === 'cloudinit' || (storage ?? disk.storage) !== disk.storage) return false
  return source.kind === 'import' || sizeText(source.sizeBytes) === sizeText(disk.sizeBytes)
}

/** The requested devices that are left over if each device of the guest can satisfy only one of them. */
function unmatched<T>(specs: readonly T[], keys: readonly string[], fits: (spec: T, key: string) => boolean): T[] {
  const owners = new Map<string, T>()
  // Bipartite matching: an earlier spec releases its device if another device also fits that spec.
  const assign = (spec: T, tried: Set<string>): boolean =>
    keys.some((key) => {
      if (tried.has(key) || !fits(spec, key)) return false

      tried.add(key)
      const owner = owners.get(key)
      if (owner !== undefined && !assign(owner, tried)) return false

      owners.set(key, spec)
      return true
    })
  return specs.filter((spec) => !assign(spec, new Set()))
}

function diskText({options, slot, source, storage}: DiskSpec): string {
  if (source.kind === 'volume') return formatPropertyString([['', source.volume], ['slot', slot], ...options])

  const size = source.kind === 'new' ? sizeText(source.sizeBytes) : undefined
  const place = [storage, size].filter((part) => part !== undefined).join(':')
  const from = source.kind === 'import' ? source.from : undefined
  return formatPropertyString([['', place === '' ? undefined : place], ['import', from], ['slot', slot], ...options])
}

function sizeText(bytes: number | undefined): string | undefined {
  return bytes === undefined ? undefined : proxmoxSize(bytes)
}
