import type {GuestType} from '../guest.js'
import {replacedAt} from './origin.js'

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
 * Returns the creation time of a guest in ms since 1970, or 0 if it is unknown, as for containers before 9.3. Older backups with the
 * same VMID belong to a deleted guest, because Proxmox VE reuses VMIDs. For a guest that has replaced another, and has
 * its MAC addresses, the mark in its notes tells the time.
 */
export function vmCreationTime({description, meta}: Config): number {
  const seconds = Number(/ctime=(\d+)/.exec(String(meta))?.[1] ?? 0)
  return Math.max(seconds, Math.floor((replacedAt(description) ?? 0) / 1000)) * 1000
}

/** Returns the `uid` that Proxmox VE gives a guest since 9.3. An older guest gets it with its next change or backup. */
export function uidOf({meta}: Config): string | undefined {
  return /(?:^|,)uid=([^,]+)/.exec(String(meta))?.[1]
}

/** True if both configurations have the same uid, false if they have different ones, and undefined if one has none. */
export function haveSameUid(a: Config, b: Config): boolean | undefined {
  const [uidA, uidB] = [uidOf(a), uidOf(b)]
  return uidA === undefined || uidB === undefined ? undefined : uidA === uidB
}

/**
 * True if a backup belongs to the guest with this configuration. Like `isSameGuest`, but without uids, a backup from
 * before the guest's creation is another guest's.
 * @param time when the backup was made, in ISO 8601
 */
export function isBackupOf(type: GuestType, config: Config, saved: Config, time: string): boolean {
  return haveSameUid(config, saved) ?? (Date.parse(time) >= vmCreationTime(config) && isSameGuest(type, config, saved))
}

/** True if `isBackupOf` is false for every backup from this time (ISO 8601), so that none has to be read. */
export function predatesGuest(config: Config, time: string): boolean {
  return uidOf(config) === undefined && Date.parse(time) < vmCreationTime(config)
}

/**
 * True if two configurations describe the same guest, e.g. the current one and the one in a backup. VMID and name prove nothing,
 * because Proxmox VE reuses VMIDs and other servers write to the same storage.
 *
 * The uid decides if both have one, and then the UUID. Otherwise one common MAC address is enough, because NICs can be added and removed. The name
 * decides only if neither configuration has a MAC address.
 */
export function isSameGuest(type: GuestType, a: Config, b: Config): boolean {
  const byUid = haveSameUid(a, b)
  if (byUid !== undefined) return byUid

  const [uuidA, uuidB] = [a, b].map((config) => identityOf('qemu', config).toLowerCase())
  if (uuidA !== '' && uuidB !== '') return uuidA === uuidB

  const [macsA = [], macsB = []] = [a, b].map((config) => macAddresses(config).map((mac) => mac.toLowerCase()))
  if (macsA.length > 0 || macsB.length > 0) return macsA.some((mac) => macsB.includes(mac))

  const key = type === 'qemu' ? 'name' : 'hostname'
  return uuidA === uuidB && a[key] !== undefined && String(a[key]) === String(b[key])
}

/** Returns the part of a configuration that `isSameGuest` compares. */
export function identifyingSettings(config: Config): Config {
  return Object.fromEntries(
    Object.entries(config).filter(([key]) => /^(?:hostname|meta|name|net\d+|smbios1)$/.test(key)),
  )
}

/** Returns the name of a VM, or the host name of a container. */
export function configuredName({hostname, name = hostname}: Config): string | undefined {
  return name === undefined ? undefined : String(name)
}

function macAddresses(config: Config): string[] {
  return Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort()
    .map((key) => /=((?:[\da-f]{2}:){5}[\da-f]{2})(?:,|$)/i.exec(String(config[key]))?.[1])
    .filter((mac) => mac !== undefined)
}
