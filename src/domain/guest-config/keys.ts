import {ok, type Result} from 'neverthrow'
import type {FailureDetails} from '../failure-details.js'
import {fail, failure, type Failure} from '../failure.js'
import {commandTopic, guestNoun, type GuestType} from '../guest.js'
import {homelab, prose} from '../text/advice.js'
import {closest} from '../text/suggest.js'

/** Type of a value (docs/proxmox/api.md, "Values in answers"). */
type ConfigKind = 'boolean' | 'number' | 'text'

/** The configuration keys of VMs or containers by type. `indexed` has the highest index of keys such as `net[n]`. */
interface KeyTable {
  readonly boolean: string
  readonly number: string
  readonly text: string
  readonly indexed: Readonly<Record<string, number>>
}

/** All keys that `PUT /nodes/{node}/qemu|lxc/{vmid}/config` accepts in any release. */
const TABLES: Readonly<Record<GuestType, KeyTable>> = {
  qemu: {
    boolean:
      'acpi allow-ksm autostart ciupgrade freeze keephugepages kvm localtime numa onboot protection reboot tablet tdf template',
    number: 'balloon cores cpulimit cpuunits memory migrate_downtime migrate_speed shares smp sockets vcpus',
    text: 'affinity agent amd-sev arch args audio0 bios boot bootdisk cdrom cicustom cipassword citype ciuser cpu description efidisk0 hookscript hotplug hugepages intel-tdx ivshmem keyboard lock machine name nameserver ostype rng0 scsihw searchdomain smbios1 spice_enhancements sshkeys startdate startup tags tpmstate0 vga vmgenid vmstatestorage watchdog',
    indexed: {
      hostpci: 15,
      ide: 3,
      ipconfig: 31,
      net: 31,
      numa: 7,
      parallel: 2,
      sata: 5,
      scsi: 30,
      serial: 3,
      unused: 255,
      usb: 13,
      virtio: 15,
      virtiofs: 9,
    },
  },
  lxc: {
    boolean: 'console debug onboot protection template unprivileged',
    number: 'cores cpulimit cpuunits memory swap tty',
    text: 'arch cmode description entrypoint env features hookscript hostname lock nameserver ostype rootfs searchdomain startup tags timezone',
    indexed: {dev: 255, mp: 255, net: 31, unused: 255},
  },
}

/** The switches in a container's option `features`. */
export const FEATURE_SWITCHES: readonly string[] = ['force_rw_sys', 'fuse', 'keyctl', 'mknod', 'nesting']

/** Highest index of each numbered key. Keys that containers and VMs share have the same limit. */
export const HIGHEST_INDEX = {...TABLES.lxc.indexed, ...TABLES.qemu.indexed}

const KINDS: readonly ConfigKind[] = ['boolean', 'number', 'text']

/** Parameters that control a request to create or change a guest. They are not part of its configuration. */
const REQUEST_PARAMETERS = new Set(
  [
    'allow-identity-mismatch archive background_delay bwlimit delete digest force ha-managed ignore-unpack-errors',
    'import-working-storage live-restore node ostemplate password pool restore revert skiplock ssh-public-keys',
    'start storage unique vmid',
  ].flatMap((line) => line.split(' ')),
)

/** True for names that must never be sent as a key: `force` or `delete` would bypass the checks against lost data. */
export function isRequestParameter(key: string): boolean {
  return REQUEST_PARAMETERS.has(key)
}

/** Type of the value of a key; undefined if no release has this key. */
export function configKind(type: GuestType, key: string): ConfigKind | undefined {
  const table = TABLES[type]
  const [, name = '', index = ''] = /^([a-z]+)(0|[1-9]\d{0,2})$/.exec(key) ?? []
  if (index !== '' && Number(index) <= (table.indexed[name] ?? -1)) return 'text'
  return KINDS.find((kind) => table[kind].split(' ').includes(key))
}

/** All keys as in the API description, e.g. `net[n]` for numbered ones. */
export function configKeys(type: GuestType): string[] {
  const table = TABLES[type]
  return [
    ...KINDS.flatMap((kind) => table[kind].split(' ')),
    ...Object.keys(table.indexed).map((name) => `${name}[n]`),
  ].sort()
}

/** The failure for an unknown key, with a suggestion, or with the highest index if that is exceeded. */
export function unknownKey(type: GuestType, key: string): Failure {
  const noun = guestNoun(type)
  const {indexed} = TABLES[type]
  const index = /(?<!\d)\d+$/.exec(key)?.[0]
  const name = key.slice(0, key.length - (index?.length ?? 0))
  const highest = indexed[name]
  const near =
    highest !== undefined
      ? undefined
      : (closest(
          key,
          configKeys(type).filter((known) => !known.endsWith('[n]')),
        ) ?? closest(name, Object.keys(indexed)))
  const needsIndex = near !== undefined && indexed[near] !== undefined
  const meant = needsIndex ? `${near}${index ?? 0}` : near
  return failure(
    'usage',
    highest === undefined
      ? `a ${noun}'s configuration has no key "${key}"`
      : `a ${noun}'s configuration has ${name}0 to ${name}${highest}, and no "${key}"`,
    {
      hint: prose`${meant === undefined ? '' : `Did you mean ${meant}? `}See the keys that are set: ${homelab`proxmox ${commandTopic(type)} config show NAME`}`,
      details: {field: key, ...(meant !== undefined && ({suggestion: meant} satisfies FailureDetails))},
    },
  )
}

/** Fails with `usage` for a raw LXC key such as `lxc.mount.entry`, which the API of no release accepts. */
export function checkNoRawLxcKey(type: GuestType, keys: readonly string[]): Result<void, Failure> {
  const raw = keys.find((key) => key === 'lxc' || key.startsWith('lxc.'))
  if (type !== 'lxc' || raw === undefined) return ok()
  return fail('usage', `cannot change ${raw}: the Proxmox VE API does not accept raw LXC lines`, {
    hint: 'To pass a device through, use devN, e.g. dev0=/dev/net/tun. For other lines, edit /etc/pve/lxc/VMID.conf on the node',
    details: {field: raw},
  })
}

/** True for disks, drives and mount points, including unused ones. */
export function isDiskKey(type: GuestType, key: string): boolean {
  const names =
    type === 'qemu' ? /^(?:ide|sata|scsi|virtio|unused|efidisk|tpmstate)\d+$/ : /^(?:rootfs|mp\d+|unused\d+)$/
  return names.test(key) && configKind(type, key) !== undefined
}

/** True for keys that are written to the cloud-init drive (docs/proxmox/guests.md, "Cloud-init"). */
export function isCloudInitKey(key: string): boolean {
  return /^(?:ipconfig\d+|cicustom|cipassword|citype|ciupgrade|ciuser|nameserver|searchdomain|sshkeys)$/.test(key)
}

/** True for passwords. They are never passed as arguments or shown, and the asterisks that the API returns for them are never sent back. */
export function isSecretKey(key: string): boolean {
  return key === 'cipassword'
}
