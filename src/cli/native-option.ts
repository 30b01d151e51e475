import {isChangeableDiskOption} from '../domain/device/disk-spec.js'
import {configKind, FEATURE_SWITCHES, isSecretKey} from '../domain/guest-config/keys.js'
import {STORAGE_TYPES, storageTypeOf} from '../domain/storage/types.js'
import {homelab, prose, type Prose} from '../domain/text/advice.js'

/**
 * Shows how to write an option that `qm`, `pct` or `pvesm` take as a flag. Undefined if the key is no such option, if
 * the command configures nothing, or if the value is a secret, which must not become an argument.
 * @param command the words of the command's name, e.g. `proxmox`, `vm`, `set`
 */
export function nativeOptionHint(key: string, command: readonly string[]): Prose | undefined {
  const usage = isSecretKey(key) ? undefined : usageOf(key, command)
  return usage === undefined ? undefined : prose`for the Proxmox VE option ${key}: ${homelab`${usage}`}`
}

function usageOf(key: string, command: readonly string[]): readonly string[] | undefined {
  const [, noun = '', ...words] = command
  const verb = words.join(' ')
  const pair = `${key}=VALUE`
  if (noun === 'storage' && /^(add|set)\b/.test(verb)) {
    const isOption = STORAGE_TYPES.some((type) => storageTypeOf(type)?.changeable.includes(key))
    return isOption ? ['proxmox', 'storage', 'set', 'STORAGE', pair] : undefined
  }

  if (noun === 'backup' && verb === 'restore') {
    return (configKind('qemu', key) ?? configKind('lxc', key)) && [...command, 'BACKUP', '--set', pair]
  }

  if (!/^(vm|lxc|ct)$/.test(noun)) return undefined

  const type = noun === 'vm' ? 'qemu' : 'lxc'
  if (/^disk (add|set)$/.test(verb)) {
    return isChangeableDiskOption(type, key) ? ['proxmox', noun, 'disk', 'set', 'NAME', 'DISK', pair] : undefined
  }

  if (type === 'lxc' && FEATURE_SWITCHES.includes(key) && /^(clone|config set|set)$/.test(verb)) {
    return ['proxmox', noun, 'set', 'NAME', `features=${key}=1`]
  }

  // Proxmox VE's `autostart` is about crashes, and has no effect. People who type it mean `--on-boot`.
  if (key === 'autostart' || configKind(type, key) === undefined) return undefined
  if (verb === 'create') return [...command, 'NAME', 'TEMPLATE', '--set', pair]
  if (verb === 'config set') return [...command, 'NAME', pair]
  return /^(clone|cloudinit set|import|set)$/.test(verb) ? ['proxmox', noun, 'set', 'NAME', pair] : undefined
}
