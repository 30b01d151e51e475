import {dictionary, type Dictionary} from '../dictionary.js'
import {formatPropertyString} from '../text/property-string.js'

/** A value in the form that the API accepts. Only parameters of the type `array` are lists. */
export type Value = string | readonly string[]

/** The settings of one resource, by their names in the API. The only secret is a container's `env`, which `undo` needs. */
export type Settings = Dictionary<Value>

/** Changes to settings. `null` removes a setting, and a missing key leaves it alone. */
export type Patch = Dictionary<Value | null>

export function applyPatch(settings: Settings, patch: Patch): Settings {
  const entries = Object.entries({...settings, ...patch})
  return dictionary(Object.fromEntries(entries.filter((entry): entry is [string, Value] => entry[1] !== null)))
}

/**
 * Converts an answer of the API to the form in which it can be sent back. Empty values are dropped, because Proxmox VE
 * reports an unset field sometimes as `""` and sometimes not at all.
 * @param isSetting false for keys that are read-only or secret
 */
export function settingsFrom(answer: Dictionary<unknown>, isSetting: (key: string) => boolean): Settings {
  const entries = Object.entries(answer)
    .filter(([key]) => isSetting(key))
    .map(([key, value]) => [key, Array.isArray(value) ? value.map(textOf) : textOf(value)] as const)
  return dictionary(Object.fromEntries(entries.filter(([, value]) => value.length > 0)))
}

function textOf(value: unknown): string {
  if (typeof value === 'boolean') return value ? '1' : '0'
  if (typeof value === 'number') return String(value)
  // The server adds line breaks to the end of some comments, and removes them from others.
  if (typeof value === 'string') return value.replace(/(?<!\n)\n+$/, '')
  if (typeof value !== 'object' || value === null) return ''

  // Some property strings are returned as objects, in the random order of a Perl hash.
  const parts = Object.entries(value).map(([key, part]) => [key, listText(part)] as const)
  return formatPropertyString(parts.sort(([a], [b]) => (a < b ? -1 : 1)))
}

function listText(value: unknown): string {
  return Array.isArray(value) ? value.map(textOf).join(';') : textOf(value)
}

/** Splits a list in the way Proxmox VE does: at commas, semicolons and white space. */
export function splitList(value: Value | undefined): string[] {
  return [value ?? []]
    .flat()
    .flatMap((text) => text.split(/[,;\s]+/))
    .filter((item) => item !== '')
}
