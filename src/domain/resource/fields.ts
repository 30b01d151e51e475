import * as z from 'zod/mini'
import {dictionary, type Dictionary} from '../dictionary.js'
import type {EntryField, EntryKind} from '../entry/kind.js'
import type {Document, FileValue} from './resource.js'
import {splitList, type Patch, type Settings, type Value} from './settings.js'

/** A key of a resource file. A field without `toApi` identifies the resource, or only applies at creation. */
export interface Field {
  /** Checks the value, and does not transform it. `null` is allowed by the format, and need not be listed here. */
  readonly schema: z.ZodMiniType
  readonly description: string
  /** True if the field holds only a part of its setting, and a later field holds the rest. */
  readonly isPartial?: boolean
  /**
   * Converts one setting for a file. The maps returned for several settings are merged.
   * @returns undefined if the setting is not this field's, or cannot be expressed without loss. It then goes to `options`
   */
  toFile?(key: string, value: Value): FileValue | undefined
  /** Converts a value that passed `schema`, or `null`. Must not fail. */
  toApi?(value: FileValue, present: Settings, document: Document): Patch
}

/** A type of value, with its conversions between files and the API. */
export interface ValueType {
  readonly schema: z.ZodMiniType
  toFile(value: Value): FileValue
  toApi(value: FileValue): Value
}

/** A text that must pass a test. `remedy` is shown if it does not: `write a size like 40GiB`. */
export function textWhere(isValid: (text: string) => boolean, remedy: string): z.ZodMiniType {
  return z.string().check(z.refine(isValid, {message: remedy}))
}

/** Boolean words whose meaning depends on the YAML version. */
const BOOLEANS = dictionary<boolean>({
  yes: true,
  on: true,
  true: true,
  1: true,
  no: false,
  off: false,
  false: false,
  0: false,
})
const NUMBER = /^-?\d+(\.\d+)?$/

/** Reads a boolean as files and property strings write it. */
export const isOn = (value: FileValue | undefined): boolean => BOOLEANS[String(value).toLowerCase()] === true

/** A single value counts as a list of one. */
export const itemsOf = (value: FileValue | undefined): FileValue[] => [value ?? []].flat() as FileValue[]

/** Writes numbers without quotes, if that keeps their spelling. */
export const plainValue = (text: string): number | string =>
  NUMBER.test(text) && String(Number(text)) === text ? Number(text) : text

const oneOrMore = z.union([z.string(), z.array(z.string())])

export const TEXT: ValueType = {schema: z.string(), toFile: (value) => plainValue(String(value)), toApi: String}

export const NUMERIC: ValueType = {...TEXT, schema: textWhere((text) => NUMBER.test(text), 'write a number')}

export const FLAG: ValueType = {
  schema: z.union([z.boolean(), textWhere((text) => text.toLowerCase() in BOOLEANS, 'write true or false')]),
  toFile: isOn,
  toApi: (value) => (isOn(value) ? '1' : '0'),
}

/** A flag with the opposite meaning in the API, such as `disable`. */
export const INVERSE: ValueType = {
  schema: FLAG.schema,
  toFile: (value) => !isOn(value),
  toApi: (value) => (isOn(value) ? '0' : '1'),
}

/** A list that the API takes as one text. */
export function listType(separator: string): ValueType {
  return {
    schema: oneOrMore,
    toFile: (value) => splitList(value).map(plainValue),
    toApi: (value) => itemsOf(value).map(String).join(separator),
  }
}

/** A list that the API takes as a repeated parameter. */
export const TEXTS: ValueType = {schema: oneOrMore, toFile: itemsOf, toApi: (value) => itemsOf(value).map(String)}

/** A timestamp, which the API stores as seconds since 1970, with 0 for never. */
const TIME: ValueType = {
  schema: textWhere(
    (text) =>
      text === 'never' || (/^\d{4}-\d\d-\d\d(T.+(Z|[+-]\d\d:\d\d))?$/.test(text) && !Number.isNaN(Date.parse(text))),
    'write never, a date like 2027-01-31 (midnight UTC), or a time like 2027-01-31T18:00:00Z',
  ),
  toFile: (value) => (value === '0' ? 'never' : (new Date(Number(value) * 1000).toJSON() ?? '').replace('.000', '')),
  toApi: (value) => (value === 'never' ? '0' : String(Math.floor(Date.parse(String(value)) / 1000))),
}

/** A field that holds exactly one setting. A value that the type would change stays under `options` as it is. */
export function settingField(api: string, type: ValueType, description: string): Field {
  return {
    schema: type.schema,
    description,
    toFile(key, value) {
      if (key !== api) return undefined

      const converted = type.toFile(value)
      const asRead = JSON.parse(JSON.stringify(converted, numbersAsText)) as FileValue
      const isExact = type.schema.safeParse(asRead).success && String(type.toApi(asRead)) === String(value)
      return isExact ? converted : undefined
    },
    toApi: (value) => ({[api]: value === null ? null : type.toApi(value)}),
  }
}

/** Replacer for `JSON.stringify` that gives a document the form in which it is read from a file. */
export function numbersAsText(_key: string, value: unknown): unknown {
  return typeof value === 'number' ? String(value) : value
}

const ENTRY_TYPES = {
  flag: FLAG,
  inverse: INVERSE,
  list: listType(','),
  number: NUMERIC,
  text: TEXT,
  texts: TEXTS,
  time: TIME,
} as const

/** The fields of an entry that have a flag, except secrets. Files use the same names as flags and JSON. */
export function entryFields({fields}: Pick<EntryKind, 'fields'>): Dictionary<Field> {
  const entries = Object.entries(fields).flatMap(([name, {api, flag, type = 'text'}]: [string, EntryField]) =>
    flag === undefined || type === 'secret' ? [] : [[name, settingField(api, ENTRY_TYPES[type], flag)] as const],
  )
  return Object.fromEntries(entries)
}
