import {parseBackupVolume} from '../backup/backup.js'
import {asSavedValues} from '../backup/root-settings.js'
import {compact} from '../compact.js'
import {readDisk} from '../device/disks.js'
import {configKind} from '../guest-config/keys.js'
import {isServerKey} from '../guest-config/server-keys.js'
import type {GuestType} from '../guest.js'
import {HARMLESS_RAW_KEYS, isRiskyRawKey} from '../raw-lxc-keys.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'
import {isoDrives} from './adapt.js'

type Config = Readonly<Record<string, unknown>>

/**
 * Guest options that give no access to a network, a device or the node. Any other option, including an unknown one, is
 * assumed to break the isolation of a restore test. Keys that only the server writes get no exception, because a backup
 * can contain them too.
 */
const HARMLESS: Readonly<Record<GuestType, RegExp>> = {
  qemu: /^(?:acpi|affinity|agent|allow-ksm|arch|audio0|autostart|balloon|bios|boot|bootdisk|ci(?:custom|password|type|upgrade|user)|cores|cpu|cpulimit|cpuunits|description|digest|freeze|hotplug|hugepages|intel-tdx|amd-sev|ipconfig\d+|keephugepages|keyboard|kvm|localtime|machine|memory|meta|migrate_(?:downtime|speed)|name|nameserver|numa\d*|ostype|parent|protection|reboot|rng0|running(?:cpu|machine|-nets-host-mtu)|scsihw|searchdomain|shares|smbios1|smp|sockets|spice_enhancements|sshkeys|startdate|startup|tablet|tags|tdf|unused\d+|vcpus|vga|vmgenid|vmstatestorage|watchdog)$/,
  lxc: /^(?:arch|cmode|console|cores|cpulimit|cpuunits|debug|description|digest|entrypoint|env|features|hostname|memory|meta|nameserver|ostype|parent|protection|searchdomain|startup|swap|tags|timezone|tty|unprivileged|unused\d+)$/,
}
/**
 * Restore tests keep the UID mapping besides the harmless raw options. A restore as root sets file owners according to
 * this mapping, so the container needs it to access its files (see `create_vm` in pve-container).
 */
const ID_MAP = 'lxc.idmap'
/** Matches the guest options that an API token can restore but not remove. Removing them requires root@pam. */
export const ROOT_ONLY = /^(?:args|dev\d+|hookscript|ivshmem|parallel\d+)$/
/** The TUN device of a VPN client. It leads nowhere while the container's NICs are disconnected. */
const TUN_DEVICE = /^(?:path=)?\/dev\/net\/tun(?:,(?:deny-write|gid|mode|uid)=\d+)*$/
const DISK: Readonly<Record<GuestType, RegExp>> = {
  qemu: /^(?:ide|sata|scsi|virtio|efidisk|tpmstate)\d+$/,
  lxc: /^(?:rootfs|mp\d+)$/,
}

/**
 * Returns everything outside a guest that its configuration gives it access to: networks, devices and folders of its node, and
 * disks of other guests. If the list is empty, the guest can be started next to its original.
 */
export function connections(type: GuestType, vmid: number, config: Config): string[] {
  return compact(Object.entries(asSavedValues(config)).map(([key, value]) => connection(type, vmid, key, value)))
}

/** True if a network card of the guest is connected. */
export function isOnline(config: Config): boolean {
  return Object.entries(config).some(([key, value]) => /^net\d+$/.test(key) && isLinkUp(String(value)))
}

/** True for options that give the guest a device, disk, folder or program of its node. They are removed before a test. */
export function isPassthrough(type: GuestType, key: string, value = ''): boolean {
  // A serial port of type `socket` is not a passthrough device. A restore test keeps it, because the serial console may
  // show whether the guest has booted.
  if (/^serial\d+$/.test(key) && value === 'socket') return false
  if (isTunDevice(type, key, value)) return false
  if (isRiskyRawKey(key)) return key !== ID_MAP
  if (DISK[type].test(key)) return key !== 'rootfs' && /^(?:\/|cdrom$)/.test(readDisk(type, key, value).volume)
  return type === 'qemu'
    ? /^(?:args|hookscript|hostpci\d+|ivshmem|parallel\d+|serial\d+|usb\d+|virtiofs\d+)$/.test(key)
    : /^(?:dev\d+|hookscript)$/.test(key)
}

/** Returns the names of the guest options that pass through a device, disk, folder or program of the node. */
export function passthroughKeys(type: GuestType, config: Config): string[] {
  return Object.entries(asSavedValues(config))
    .filter(([key, value]) => isPassthrough(type, key, value))
    .map(([key]) => key)
}

/**
 * Returns the keys that this program does not know, such as those of a newer release. Only these may be accepted by
 * name: a key that is known to give access to the node never is.
 */
export function unknownKeys(type: GuestType, config: Config): string[] {
  return Object.keys(asSavedValues(config)).filter((key) => {
    const isKnown =
      configKind(type, key) !== undefined ||
      isServerKey(key) ||
      isPassthrough(type, key) ||
      [HARMLESS[type], DISK[type], /^net\d+$/].some((pattern) => pattern.test(key))
    // The name comes from the backup, and becomes part of a request or a command.
    return !isKnown && /^[a-z][\w-]*$/i.test(key)
  })
}

/**
 * Returns restore options that replace a VM's real USB and serial devices with virtual ones, so that an API token is
 * allowed to restore the VM. This works because Proxmox VE checks privileges after applying the options (qemu-server,
 * `restore_merge_config`).
 */
export function virtualDeviceOverrides(type: GuestType, saved: Config): Record<string, string> {
  const replaced = passthroughKeys(type, saved).filter((key) => /^(?:usb|serial)\d+$/.test(key))
  return Object.fromEntries(replaced.map((key) => [key, key.startsWith('usb') ? 'spice' : 'socket']))
}

/**
 * True if a restore test can boot the VM while its disks are still being restored (live restore). The backup must be on
 * a Proxmox Backup Server, and the VM must not use host resources such as passed-through devices or ISO images.
 * Network cards do not count, because the restore disconnects them.
 */
export function canLiveRestore(backup: string, saved: Readonly<Record<string, string>>): boolean {
  const {server, type, vmid = 0} = parseBackupVolume(backup) ?? {}
  const others = Object.fromEntries(Object.entries(saved).filter(([key]) => !/^(?:net\d+|onboot)$/.test(key)))
  return (
    server === true && type === 'qemu' && [...connections(type, vmid, others), ...isoDrives(type, saved)].length === 0
  )
}

/**
 * Returns the restore options of a test container. Its console becomes a root shell, so that commands need no SSH. Its
 * NICs do not use DHCP, which would delay the boot for minutes on a disconnected network.
 */
export function containerOverrides(saved: Config): Record<string, string> {
  const options: Record<string, string> = {cmode: 'shell'}
  for (const key of Object.keys(saved).filter((name) => /^net\d+$/.test(name))) {
    const nic = new Map(parsePropertyString(String(saved[key])))
    for (const family of ['ip', 'ip6']) if (/^(?:auto|dhcp)$/.test(nic.get(family) ?? '')) nic.set(family, 'manual')

    nic.delete('hwaddr')
    nic.set('link_down', '1')
    options[key] = formatPropertyString(nic)
  }

  return options
}

function isTunDevice(type: GuestType, key: string, value: string): boolean {
  return type === 'lxc' && /^dev\d+$/.test(key) && TUN_DEVICE.test(value)
}

function isLinkUp(nic: string): boolean {
  return parsePropertyString(nic).get('link_down') !== '1'
}

function connection(type: GuestType, vmid: number, key: string, text: string): string | undefined {
  if (/^net\d+$/.test(key)) return isLinkUp(text) ? `${key} is connected to a network` : undefined
  // LXC reads the rest of such a value as another option.
  if (type === 'lxc' && key !== 'description' && text.includes('\r')) return `${key} contains a carriage return`
  if (key === ID_MAP || HARMLESS_RAW_KEYS.includes(key) || isTunDevice(type, key, text)) return undefined
  if (DISK[type].test(key)) return diskConnection(type, vmid, key, text)
  if (key === 'onboot' || key === 'template') return /^(?:0|false)$/.test(text) ? undefined : `${key} is ${text}`
  if (key === 'lock') return `${key} is ${text}`
  if (/^serial[0-3]$/.test(key)) return text === 'socket' ? undefined : `${key} uses the node's device ${text}`

  const [firstLine] = text.split('\n')
  return HARMLESS[type].test(key) ? undefined : `${key} may give the guest access to its node (${firstLine})`
}

function diskConnection(type: GuestType, vmid: number, key: string, text: string): string | undefined {
  const {kind, storage, volume} = readDisk(type, key, text)
  if (kind === 'cdrom' && !isPassthrough(type, key, text)) return undefined

  // Matches the guest's own volumes, e.g. nas:105/vm-105-disk-0.qcow2 or local-zfs:subvol-105-disk-0
  const own = new RegExp(`^[^:/]+:(?:${vmid}/)?(?:vm|subvol|base)-${vmid}-[^/]*$`)
  return storage !== undefined && own.test(volume)
    ? undefined
    : `the drive ${key} uses ${volume}, which is not a volume of this guest`
}
