import {defined} from '../defined.js'
import {dictionary} from '../dictionary.js'
import {difference, shownValue} from '../guest-config/config.js'
import {toDocument, type Format} from './format.js'
import {hideInUrl} from './masks.js'
import {isDocument, type Difference, type Document, type FileValue} from './resource.js'
import type {Settings} from './settings.js'

/** Compares two documents down to their single values. A list counts as one value. */
export function documentDifferences(before: Document, after: Document): Difference[] {
  const earlier = new Map(leavesOf(before, ''))
  const later = new Map(leavesOf(after, ''))
  return [...new Set([...later.keys(), ...earlier.keys()])]
    .filter((key) => JSON.stringify(earlier.get(key)) !== JSON.stringify(later.get(key)))
    .map((key) => defined({key, before: shownLeaf(key, earlier.get(key)), after: shownLeaf(key, later.get(key))}))
}

/** Masks a container's variables, whose values can be in hand-written files and in the exports of old bundles. */
function shownLeaf(path: string, value: FileValue | undefined): FileValue | undefined {
  const shown = (item: FileValue) => (typeof item === 'string' ? shownValue(path.replace('options.', ''), item) : item)
  if (value === undefined) return undefined
  return Array.isArray(value) ? value.map(shown) : shown(value)
}

/** Describes changed settings with the keys and values of a file. */
export function settingDifferences(
  format: Format,
  changed: readonly string[],
  before: Settings,
  after: Settings,
): Difference[] {
  const keys = changed.filter((key) => key !== 'env')
  const only = (settings: Settings, wanted: readonly string[]) =>
    toDocument(format, Object.fromEntries(Object.entries(settings).filter(([key]) => wanted.includes(key))))
  // Resource files omit some details, such as volume names. A change that affects only those details must still be
  // shown.
  const hidden = keys.filter((key) => documentDifferences(only(before, [key]), only(after, [key])).length === 0)
  const differences = [
    ...documentDifferences(only(before, keys), only(after, keys)),
    ...hidden.map((key) => ({key, ...defined({before: before[key], after: after[key]})})),
  ]
  if (changed.includes('env')) differences.push(difference('env', before['env']?.toString(), after['env']?.toString()))
  return differences
}

/** The keys of a new resource that are not settings, such as the template of a guest. The title already shows the required keys. */
export function creationDifferences({fields, required = ['name']}: Format, document: Document): Difference[] {
  return Object.entries(fields).flatMap(([key, field]) => {
    const value = document[key]
    if (value === undefined || value === null || isDocument(value) || required.includes(key)) return []

    const isSetting = Object.keys(field.toApi?.(value, dictionary({}), document) ?? {}).length > 0
    return isSetting ? [] : [{key, after: typeof value === 'string' ? hideInUrl(value) : value}]
  })
}

function leavesOf(document: Document, prefix: string): [string, FileValue][] {
  return Object.entries(document).flatMap(([key, value]): [string, FileValue][] =>
    isDocument(value) && Object.keys(value).length > 0 ? leavesOf(value, `${prefix}${key}.`) : [[prefix + key, value]],
  )
}
