import type {GuestType} from '../guest.js'
import {parsePropertyString} from '../text/property-string.js'
import {Secret} from '../text/secret.js'
import {isDiskKey} from './keys.js'
import type {GuestOptions} from './options.js'

/** Options of a VM that no privilege allows: only root@pam may set them (docs/proxmox/api.md, "Only root@pam"). */
const NO_PRIVILEGE =
  /^(?:affinity|amd-sev|arch|args|hookscript|hugepages|intel-tdx|ivshmem|keephugepages|lock|spice_enhancements|vmgenid|parallel\d+)$/

/** The options of a VM that only root@pam with a password may set, each with the reason. */
export function rootOnlyOptions(options: GuestOptions): {readonly key: string; readonly why: string}[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const why = value instanceof Secret ? undefined : reasonFor(key, String(value))
    return why === undefined ? [] : [{key, why}]
  })
}

function reasonFor(key: string, value: string): string | undefined {
  if (NO_PRIVILEGE.test(key)) return 'no privilege covers it'
  if (/^serial\d+$/.test(key) && value !== 'socket') return 'it is a device of the node'
  if (/^hostpci\d+$/.test(key) && !/(?:^|,)mapping=/.test(value)) return 'the device has no mapping'
  if (/^hostpci\d+$/.test(key) && /(?:^|,)romfile=/.test(value)) return 'its ROM is a file of the node'
  if (/^usb\d+$/.test(key) && !/(?:^|,)mapping=|^(?:host=)?spice\b/i.test(value)) return 'the device has no mapping'
  if (key !== 'cdrom' && !/^(?:ide|sata|scsi|virtio|efidisk|tpmstate)\d+$/.test(key)) return undefined
  return nodePathIn(value) !== undefined || /(?:^|,)import-from=\//.test(value) ? 'it is a file of the node' : undefined
}

type Config = Readonly<Record<string, unknown>>

/** Options that only root@pam may set, with their values. */
export type RootOptions = Readonly<Record<string, string>>

/** The path in the value of a disk or mount point; undefined for a volume. */
export function nodePathIn(value: string): string | undefined {
  return /(?:^|,)(?:file=|volume=)?(\/[^,]*)/.exec(value)?.[1]
}

/** True if only root@pam with a password may make this change. A key that `after` lacks is removed. */
export function needsRoot(type: GuestType, key: string, before: Config, after: Config): boolean {
  // Removing a device of the node needs the same rights as adding it, but anyone may detach a disk.
  const values = [after[key], isDiskKey(type, key) ? undefined : before[key]]
    .filter((value) => value !== undefined)
    .map(String)
  if (type === 'qemu') return values.some((value) => reasonFor(key, value) !== undefined)
  if (/^(?:mp\d+|rootfs)$/.test(key)) return values.some((value) => nodePathIn(value) !== undefined)
  if (key !== 'features') return /^(?:dev\d+|hookscript)$/.test(key)
  if (Number(before['unprivileged']) !== 1) return true

  const old = parsePropertyString(String(before[key] ?? ''))
  const now = parsePropertyString(String(after[key] ?? ''))
  return [...old.keys(), ...now.keys()].some((name) => name !== 'nesting' && old.get(name) !== now.get(name))
}

/** Picks the options that only root@pam may set in a guest with the configuration `before`. */
export function rootOptionsIn(type: GuestType, options: GuestOptions, before: Config = {}): RootOptions {
  // `lock` is left for the server to refuse, because the login could not unlock the guest again.
  const entries = Object.entries(options).filter(([key]) => key !== 'lock' && needsRoot(type, key, before, options))
  return Object.fromEntries(entries.map(([key, value]) => [key, String(value)]))
}

/** The options that remain for the API. */
export function withoutRootOptions(options: GuestOptions, root: RootOptions): GuestOptions {
  return Object.fromEntries(Object.entries(options).filter(([key]) => !Object.hasOwn(root, key)))
}

/** The privilege that Proxmox VE demands for the closest option that is not reserved for root@pam. */
export function privilegeFor(type: GuestType, key: string): string {
  if (isDiskKey(type, key)) return 'VM.Config.Disk'
  return /^(?:hostpci|parallel|serial|usb)\d+$/.test(key) ? 'VM.Config.HWType' : 'VM.Config.Options'
}
