import type {GuestType} from '../guest.js'

type Config = Readonly<Record<string, unknown>>

/**
 * Returns the SMBIOS UUID of a VM, or the MAC addresses of a container separated by spaces; empty if there is none. Renaming,
 * migrating and restoring a guest do not change its identity, but clones get their own.
 */
export function identityOf(type: GuestType, config: Config): string {
  if (type === 'qemu') return /uuid=([^,]+)/.exec(String(config['smbios1']))?.[1] ?? ''
  return macAddresses(config).join(' ')
}

/**
 * True if two configurations describe the same guest, e.g. the current one and the one in a backup. VMID and name prove nothing,
 * because Proxmox VE reuses VMIDs and other servers write to the same storage.
 *
 * The UUID decides if both have one. Otherwise one common MAC address is enough, because NICs can be added and removed. The name
 * decides only if neither configuration has a MAC address.
 */
export function isSameGuest(type: GuestType, a: Config, b: Config): boolean {
  const [uuidA, uuidB] = [a, b].map((config) => identityOf('qemu', config).toLowerCase())
  if (uuidA !== '' && uuidB !== '') return uuidA === uuidB
  const [macsA = [], macsB = []] = [a, b].map((config) => macAddresses(config).map((mac) => mac.toLowerCase()))
  if (macsA.length > 0 || macsB.length > 0) return macsA.some((mac) => macsB.includes(mac))
  const key = type === 'qemu' ? 'name' : 'hostname'
  return uuidA === uuidB && a[key] !== undefined && String(a[key]) === String(b[key])
}

/** Returns the part of a configuration that `isSameGuest` compares. */
export function identifyingSettings(config: Config): Config {
  return Object.fromEntries(Object.entries(config).filter(([key]) => /^(?:hostname|name|net\d+|smbios1)$/.test(key)))
}

/** Returns the name of a VM, or the host name of a container. */
export function configuredName({hostname, name = hostname}: Config): string | undefined {
  return name === undefined ? undefined : String(name)
}

function macAddresses(config: Config): string[] {
  return Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort()
    .flatMap((key) => /=((?:[\da-f]{2}:){5}[\da-f]{2})(?:,|$)/i.exec(String(config[key]))?.[1] ?? [])
}
