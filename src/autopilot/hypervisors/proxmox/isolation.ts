import {readDisk} from '../../../domain/device/disks.js'
import type {GuestType} from '../../../domain/guest.js'
import {parsePropertyString} from '../../../domain/text/property-string.js'

type Config = Readonly<Record<string, unknown>>

/** Options that cannot connect a guest to anything. All other options count as connections, including unknown ones. */
const HARMLESS: Readonly<Record<GuestType, RegExp>> = {
  qemu: /^(?:acpi|affinity|agent|allow-ksm|arch|audio0|autostart|balloon|bios|boot|bootdisk|ci(?:custom|password|type|upgrade|user)|cores|cpu|cpulimit|cpuunits|description|digest|freeze|hotplug|hugepages|intel-tdx|amd-sev|ipconfig\d+|keephugepages|keyboard|kvm|localtime|machine|memory|meta|migrate_(?:downtime|speed)|name|nameserver|numa\d*|ostype|parent|protection|reboot|rng0|running(?:cpu|machine|-nets-host-mtu)|scsihw|searchdomain|shares|smbios1|smp|sockets|spice_enhancements|sshkeys|startdate|startup|tablet|tags|tdf|unused\d+|vcpus|vga|vmgenid|vmstatestorage|watchdog)$/,
  lxc: /^(?:arch|cmode|console|cores|cpulimit|cpuunits|debug|description|digest|entrypoint|env|features|hostname|memory|nameserver|ostype|parent|protection|searchdomain|startup|swap|tags|timezone|tty|unprivileged|unused\d+)$/,
}
const DISK: Readonly<Record<GuestType, RegExp>> = {
  qemu: /^(?:ide|sata|scsi|virtio|efidisk|tpmstate)\d+$/,
  lxc: /^(?:rootfs|mp\d+)$/,
}

/**
 * Returns everything outside a guest that its configuration gives it access to: networks, devices and folders of its node, and
 * disks of other guests. If the list is empty, the guest can be started next to its original.
 */
export function connections(type: GuestType, vmid: number, config: Config): string[] {
  return Object.entries(config).flatMap(([key, value]) => {
    const what = connection(type, vmid, key, String(value))
    return what === undefined ? [] : [`${key} ${what}`]
  })
}

/** True for options that pass devices of the node through to the guest. They are removed before a test. */
export function isPassthrough(type: GuestType, key: string, value = ''): boolean {
  // The serial console may show whether the system has started.
  if (/^serial\d+$/.test(key) && value === 'socket') return false
  return type === 'qemu'
    ? /^(?:args|hookscript|hostpci\d+|ivshmem|parallel\d+|serial\d+|usb\d+|virtiofs\d+)$/.test(key)
    : /^(?:dev\d+|hookscript)$/.test(key)
}

function connection(type: GuestType, vmid: number, key: string, text: string): string | undefined {
  if (/^net\d+$/.test(key))
    return parsePropertyString(text).get('link_down') === '1' ? undefined : 'is connected to a network'
  if (DISK[type].test(key)) return diskConnection(type, vmid, key, text)
  if (key === 'onboot' || key === 'template') return /^(?:0|false)$/.test(text) ? undefined : `is ${text}`
  if (key === 'lock') return `is ${text}`
  if (/^serial[0-3]$/.test(key)) return text === 'socket' ? undefined : `uses ${text} of the node`
  return HARMLESS[type].test(key) ? undefined : `connects it to its node (${text.split('\n')[0]})`
}

function diskConnection(type: GuestType, vmid: number, key: string, text: string): string | undefined {
  const {kind, storage, volume} = readDisk(type, key, text)
  if (kind === 'cdrom' && !volume.startsWith('/')) return undefined
  // Matches the guest's own volumes, e.g. nas:105/vm-105-disk-0.qcow2 or local-zfs:subvol-105-disk-0
  const own = new RegExp(`^[^:/]+:(?:${vmid}/)?(?:vm|subvol|base)-${vmid}-[^/]*$`)
  return storage !== undefined && own.test(volume) ? undefined : `is ${volume}, which is not its own`
}
