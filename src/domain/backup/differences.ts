import {readDisk} from '../device/disks.js'
import {isDiskKey, isSecretKey} from '../guest-config/keys.js'
import {isGenerated} from '../guest-config/server-keys.js'
import type {GuestType} from '../guest.js'
import {VARIABLE_KEY} from '../raw-lxc-keys.js'
import {naturalOrder} from '../text/natural-order.js'
import {parsePropertyString} from '../text/property-string.js'
import type {RestoreKind, RestorePlan} from './restore-plan.js'
import {asSavedValues} from './root-settings.js'

/** A setting whose restored value differs from the backup. An absent value means that the setting is not set. */
export interface Difference {
  readonly key: string
  readonly saved?: string
  readonly restored?: string
}

/**
 * Compares a restored configuration with the saved one. Changes that the plan asked for are not differences, and neither are the
 * names, formats and storages of new volumes.
 * @param config the configuration as the API returns it
 */
export function restoreDifferences(
  type: GuestType,
  kind: RestoreKind,
  {leftOut, parameters, saved}: RestorePlan,
  config: Readonly<Record<string, unknown>>,
): Difference[] {
  const restored = asSavedValues(config)
  const isIntended = (key: string): boolean =>
    // Proxmox VE adds the excluded disks to the description.
    key === 'description' ||
    leftOut.some((mount) => mount.key === key) ||
    (Object.hasOwn(parameters, key) && !isDiskKey(type, key)) ||
    (kind === 'copy' && /^(?:smbios1|net\d+)$/.test(key))
  const [before, after] = [withVariableNames(saved.values), withVariableNames(restored)]
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((key) => !isGenerated(key) && !isIntended(key))
    .filter((key) => canonical(type, key, before.get(key)) !== canonical(type, key, after.get(key)))
    .sort(naturalOrder)
    .map((key) => ({
      key,
      ...(before.has(key) && {saved: before.get(key)!}),
      ...(after.has(key) && {restored: after.get(key)!}),
    }))
}

export function differenceText({key, restored, saved}: Difference): string {
  const [was, now] = [saved, restored].map((value) => value?.replaceAll('\n', '; '))
  if (now === undefined) return `${key} was not restored: ${was}`
  return was === undefined ? `${key} is not in the backup, but is now ${now}` : `${key} was ${was}, but is now ${now}`
}

/** Reduces the variables to their names under `env`, because the values are secrets. */
function withVariableNames(values: Readonly<Record<string, string>>): Map<string, string> {
  const {env = '', [VARIABLE_KEY]: lines = '', ...others} = values
  const variables = [...env.split('\0'), ...lines.split('\n')].filter((variable) => variable.includes('='))
  const names = new Set(variables.map((variable) => variable.slice(0, variable.indexOf('='))))

  const settings = new Map(Object.entries(others))
  if (names.size > 0) settings.set('env', [...names].sort().join(', '))
  return settings
}

function canonical(type: GuestType, key: string, value: string | undefined): string | undefined {
  if (key === 'tags') return [...new Set(value?.toLowerCase().match(/[^\s,;]+/g))].sort().join(';')
  if (value === undefined || key === 'env' || key.startsWith('lxc.')) return value
  if (isSecretKey(key)) return 'set'
  if (!isDiskKey(type, key)) return JSON.stringify([...parsePropertyString(value.trim())].sort())

  const {kind, mountPath, options, storage, volume} = readDisk(type, key, value)
  const source = storage === undefined || kind === 'cdrom' || volume.includes(':iso/') ? volume : kind
  return JSON.stringify([source, mountPath, Object.entries(options).sort()])
}
