import {rootOnlyContainerOptions, rootOnlyOptions} from '../../create/root-options.js'
import type {GuestType} from '../../guest.js'
import {formatPropertyString, parsePropertyString} from '../../text/property-string.js'
import type {Settings} from '../settings.js'
import {isSlot} from './disks.js'
import {textOf} from './values.js'

/** True if only root@pam with a ticket may make this change (docs/proxmox/api.md, "Only root@pam"). */
export function needsRoot(type: GuestType, key: string, before: Settings, after: Settings): boolean {
  // Removing a device of the node needs the same rights as adding it, but anyone may detach a disk.
  const values = [after[key], isSlot(type, key) ? undefined : before[key]].flatMap((value) => value ?? [])
  if (type === 'qemu') return values.some((value) => rootOnlyOptions({[key]: value}).length > 0)
  if (/^(?:dev\d+|hookscript)$/.test(key)) return true
  const checked = key === 'features' ? [changedFeatures(before, after)] : values
  return checked.some((value) => rootOnlyContainerOptions({[key]: value}, before['unprivileged'] !== '1').length > 0)
}

function changedFeatures(before: Settings, after: Settings): string {
  const [old, now] = [parsePropertyString(textOf(before['features'])), parsePropertyString(textOf(after['features']))]
  return formatPropertyString(new Map([...old, ...now].filter(([name]) => old.get(name) !== now.get(name))))
}
