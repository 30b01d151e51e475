import {readDisk} from '../device/disks.js'
import {isDiskKey} from '../guest-config/keys.js'
import {rootOnlyOptions} from '../guest-config/root-options.js'
import type {GuestType} from '../guest.js'
import {VARIABLE_KEY, withoutHarmlessLines} from '../raw-lxc-keys.js'
import {maskOption} from '../text/mask.js'
import {naturalOrder} from '../text/natural-order.js'

type Values = Readonly<Record<string, string>>

/** Stands for a container without `unprivileged: 1`, whose restore needs Sys.Modify on `/` since release 9. */
export const PRIVILEGED = 'unprivileged: 0'

/**
 * Converts a configuration from the API to the form of a backup, in which each raw LXC option is a key.
 * Variables are masked, as in `parseSavedConfig`.
 */
export function asSavedValues(config: Readonly<Record<string, unknown>>): Values {
  const {lxc, ...rest} = config
  const values = new Map(Object.entries(rest).map(([key, value]) => [key, String(value)]))
  for (const line of Array.isArray(lxc) ? (lxc as unknown[]) : []) {
    const [key = '', value = ''] = Array.isArray(line) ? line.map(String) : []
    values.set(key, values.has(key) ? `${values.get(key)}\n${value}` : value)
  }

  return Object.fromEntries([...values].map(([key, value]) => [key, maskOption(key, value)]))
}

/** Returns the disks of the node that a VM uses and its backup excludes. No restore attaches them, not even one by root. */
export function passedThroughDisks(values: Values): Values {
  const entries = Object.entries(values).filter(([key, value]) => {
    if (!isDiskKey('qemu', key) || key.startsWith('unused')) return false

    const {options, volume} = readDisk('qemu', key, value)
    return volume.startsWith('/') && options['backup'] === false
  })
  return Object.fromEntries(entries)
}

/**
 * Returns the settings that a restore refuses or drops unless root@pam runs it, as `key: value` lines
 * (docs/proxmox/backups.md, "Restoring without root@pam").
 */
export function rootSettings(type: GuestType, values: Values): string[] {
  if (type === 'qemu') {
    const devices = rootOnlyOptions(values).filter(({key}) => /^(?:usb|hostpci)\d+$/.test(key))
    return linesOf(values, [...devices.map(({key}) => key), ...Object.keys(passedThroughDisks(values))])
  }

  const keys = Object.keys(values).filter(
    (key) => (key.startsWith('lxc.') && key !== VARIABLE_KEY) || hostPath(key, values[key] ?? '') !== undefined,
  )
  return [...linesOf(values, keys), ...(values['unprivileged'] === '1' ? [] : [PRIVILEGED])]
}

/**
 * Returns the keys among `unwanted` that only root@pam can delete after a restore (`update_vm_api` in qemu-server,
 * `check_ct_modify_config_perm` in pve-container). Anyone with the privilege for disks can detach a disk of the node.
 */
export function rootDeletions(type: GuestType, values: Values, unwanted: readonly string[]): string[] {
  const present = unwanted.filter((key) => Object.hasOwn(values, key))
  if (type === 'lxc') return present.filter((key) => /^(?:hookscript|dev\d+)$/.test(key))

  const rootOnly = new Set(rootOnlyOptions(values).map(({key}) => key))
  return present.filter((key) => rootOnly.has(key) && !isDiskKey(type, key))
}

/** Returns virtual ports in place of the unwanted real ones. A token can restore and delete only these. */
export function virtualPorts(values: Values, unwanted: readonly string[]): Values {
  const ports = unwanted.filter((key) => /^(?:usb|serial)\d+$/.test(key) && Object.hasOwn(values, key))
  return Object.fromEntries(ports.map((key) => [key, key.startsWith('usb') ? 'spice' : 'socket']))
}

/**
 * Returns every setting that gives a guest access to its node. Anyone who can modify a backup controls these settings.
 */
export function nodeAccess(type: GuestType, values: Values): string[] {
  const pattern = /^(?:args|hookscript|features|(?:dev|parallel|virtiofs)\d+)$/
  const isNodePath = (key: string): boolean => {
    const value = values[key] ?? ''
    if (isDiskKey(type, key) || key === 'cdrom') return readDisk(type, key, value).volume.startsWith('/')
    // An entry point is a path inside the container.
    return key !== 'entrypoint' && value.startsWith('/')
  }

  const keys = Object.keys(values).filter((key) => pattern.test(key) || isNodePath(key))
  return withoutHarmlessLines([...new Set([...rootSettings(type, values), ...linesOf(values, keys)])])
}

/** Like `nodeAccess`, but without the two features that most containers have, which give no access to the node. */
export function riskySettings(type: GuestType, values: Values): string[] {
  return nodeAccess(type, values).filter((line) => !/^features: (?:(?:nesting|keyctl)=[01],?)+$/.test(line))
}

/** Returns the folder or device of the node that a mount point of a container uses. */
export function hostPath(key: string, value: string): string | undefined {
  if (!/^(?:rootfs|mp\d+)$/.test(key)) return undefined

  const {volume} = readDisk('lxc', key, value)
  return volume.startsWith('/') ? volume : undefined
}

/** Names the settings in `key: value` lines: `usb0, lxc.idmap`. */
export function settingNames(lines: readonly string[]): string {
  const names = lines.map((line) => (line === PRIVILEGED ? 'a privileged container' : line.split(':', 1)[0]))
  return [...new Set(names)].join(', ')
}

function linesOf(values: Values, keys: readonly string[]): string[] {
  return keys
    .toSorted(naturalOrder)
    .flatMap((key) => (values[key] ?? '').split('\n').map((value) => `${key}: ${value}`))
}
