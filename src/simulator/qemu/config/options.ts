import {dictionary} from '../../../domain/dictionary.js'
import {isAtLeast, type PveVersion} from '../../../schema/release.js'
import type {PropertySchema} from '../../../schema/schema.js'
import type {ParamValue} from '../../kernel/call.js'
import type {World} from '../../kernel/world.js'

/** Parameters for creating a VM that are not options. */
const NOT_OPTIONS = new Set([
  'allow-identity-mismatch',
  'archive',
  'bwlimit',
  'cdrom',
  'force',
  'ha-managed',
  'import-working-storage',
  'live-restore',
  'node',
  'pool',
  'start',
  'storage',
  'unique',
  'vmid',
])
/** Number of each indexed option. */
const INDEX_LIMITS = dictionary<number>({
  hostpci: 16,
  ide: 4,
  ipconfig: 32,
  net: 32,
  numa: 8,
  parallel: 3,
  sata: 6,
  scsi: 31,
  serial: 4,
  unused: 256,
  usb: 14,
  virtio: 16,
  virtiofs: 10,
})
const INTERNAL = new Set(['parent', 'runningcpu', 'runningmachine', 'vmstate', 'meta', 'digest', 'snaptime'])

const CREATE = '/nodes/{node}/qemu'

/** The description of an option, from the method that creates VMs; undefined if the option does not exist. */
function optionSchema(world: World, key: string): PropertySchema | undefined {
  const properties = world.schema.find('POST', CREATE)?.parameters.properties ?? {}
  const indexed = /^([a-z]+)(\d+)$/.exec(key)
  if (indexed && Number(indexed[2]) < (INDEX_LIMITS[indexed[1]!] ?? 0)) {
    const schema = properties[`${indexed[1]}[n]`]
    if (schema) return schema
  }

  return NOT_OPTIONS.has(key) ? undefined : properties[key]
}

/** True if the configuration of a VM can contain this option. */
export function optionExists(world: World, key: string): boolean {
  return optionSchema(world, key) !== undefined || INTERNAL.has(key)
}

/** Converts a parameter for the configuration file: integers and booleans are numbers, everything else is text. */
function configValue(world: World, key: string, value: ParamValue): number | string {
  const type = optionSchema(world, key)?.type
  if (type === 'boolean') return ['', '0', 'false'].includes(String(value)) ? 0 : 1
  return type === 'integer' ? Number(value) : String(value)
}

/** The options in the parameters of a call. */
export function optionParams(
  world: World,
  params: Readonly<Record<string, ParamValue>>,
): Record<string, number | string> {
  const options: Record<string, number | string> = {}
  for (const [key, value] of Object.entries(params)) {
    if (key === 'cdrom') options['ide2'] ??= String(value)
    else if (optionSchema(world, key)) options[key] = configValue(world, key, value)
  }

  return options
}

/** Privileges that each group of options needs on the VM. */
const PRIVILEGES: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    'VM.Config.CPU': 'cores cpu cpulimit cpuunits numa smp sockets vcpus',
    'VM.Config.Memory': 'memory balloon shares allow-ksm',
    'VM.Config.HWType': 'acpi hotplug kvm machine scsihw smbios1 tablet vga watchdog audio0 rng0',
    'VM.Config.Options':
      'agent autostart bios description keyboard localtime migrate_downtime migrate_speed name onboot ostype protection reboot startdate startup tdf template',
    'VM.PowerMgmt': 'freeze',
    'VM.Config.Disk': 'boot bootdisk vmstatestorage',
  }).flatMap(([privilege, names]) => names.split(' ').map((name) => [name, [privilege]] as const)),
)
const CLOUDINIT_NAMES = new Set(
  'cicustom cipassword citype ciuser ciupgrade nameserver searchdomain sshkeys'.split(' '),
)

/** Who may set or delete an option: callers with all or any of these privileges, or only root@pam. `elsewhere`: another function checks it. */
export function optionPrivileges(
  key: string,
  release: PveVersion,
): {readonly all: readonly string[]} | {readonly any: readonly string[]} | 'elsewhere' | 'root' {
  // the privileges for these options depend on their values
  if (isDriveKey(key) || key === 'tags' || /^(?:unused|serial|usb|hostpci|virtiofs)\d+$/.test(key)) return 'elsewhere'
  if (/^numa\d+$/.test(key)) return {all: ['VM.Config.CPU']}
  if (/^net\d+$/.test(key)) return {all: ['VM.Config.Network']}
  if (isAtLeast(release, '9.3')) {
    if (key === 'template') return {all: ['VM.Allocate']}
    if (isCloudInitKey(key) && key !== 'nameserver' && key !== 'searchdomain') return {all: ['VM.Config.Cloudinit']}
  }

  if (isCloudInitKey(key)) return {any: ['VM.Config.Cloudinit', 'VM.Config.Network']}
  if (key === 'vmstate') return {all: ['VM.Config.Disk', 'VM.PowerMgmt']}

  const all = PRIVILEGES.get(key)
  return all ? {all} : 'root'
}

/** True for options that are part of the cloud-init data. */
export function isCloudInitKey(key: string): boolean {
  return CLOUDINIT_NAMES.has(key) || /^ipconfig\d+$/.test(key)
}

const DRIVE_COUNTS = [
  ['ide', 4],
  ['scsi', 31],
  ['virtio', 16],
  ['sata', 6],
] as const
/** All possible keys of drives, in the order that Proxmox VE uses. */
export const DRIVE_KEYS: readonly string[] = [
  ...DRIVE_COUNTS.flatMap(([bus, count]) => Array.from({length: count}, (_, index) => `${bus}${index}`)),
  'efidisk0',
  'tpmstate0',
]
const DRIVE_SET = new Set(DRIVE_KEYS)

export function isDriveKey(key: string): boolean {
  return DRIVE_SET.has(key)
}

const FAST_PLUG = new Set(
  'description hookscript lock migrate_downtime migrate_speed name onboot protection shares startup tags vmstatestorage'.split(
    ' ',
  ),
)

/** True for options that do not affect a running VM, so they always change at once. */
export function isFastPlugKey(key: string): boolean {
  return FAST_PLUG.has(key) || isCloudInitKey(key)
}
