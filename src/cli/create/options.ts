import {Flags} from '@oclif/core'
import {ok, Result} from 'neverthrow'
import type {ZodMiniType} from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {countFlag, diskSizeFlag, memoryFlag, textFlag, textsFlag} from '../flags.js'
import {specField} from './description-file.js'

/** Further details of an option, if they differ from the defaults. */
interface Details {
  /** Key in a file; default: the flag in camel case. */
  readonly key?: string
  /** Pattern for the API options that it sets; default: the flag without dashes. */
  readonly api?: string
  /** Converts the value for the API, if the option sets a single one there. */
  readonly send?: (value: never) => Result<boolean | number | string, Failure>
  readonly exclusive?: string[]
}

/** An option of a new guest: a flag, a key in files, and options in the API. */
interface GuestOption extends Details {
  readonly flag: object
  readonly field: ZodMiniType
}

type OptionTable = Readonly<Record<string, GuestOption>>
type Camel<S> = S extends `${infer Head}-${infer Tail}` ? `${Head}${Capitalize<Camel<Tail>>}` : S
type KeyOf<Flag, Option> = Option extends {readonly key: infer Key extends string} ? Key : Camel<Flag>

export const option = <F extends object, Z, const D extends Details>(
  flag: F,
  field: Z,
  {exclusive, ...details}: D,
) => ({
  flag: exclusive === undefined ? flag : {...flag, exclusive},
  field,
  ...(details as Omit<D, 'exclusive'>),
})

export const text = <const D extends Details = object>(description: string, helpValue: string, details = {} as D) =>
  option(textFlag(description, helpValue), specField.text, details)

export const list = <const D extends Details = object>(description: string, helpValue: string, details = {} as D) =>
  option(textsFlag(`${description}; repeatable.`, helpValue), specField.list, details)

export const count = <const D extends Details = object>(
  description: string,
  range: {min?: number; max?: number},
  details = {} as D,
) => option(countFlag({description, ...range}), specField.count, details)

export const memory = <const D extends Details = object>(description: string, details = {} as D) =>
  option(memoryFlag({description}), specField.memory, details)

export const disk = <const D extends Details = object>(description: string, details = {} as D) =>
  option(diskSizeFlag({description}), specField.disk, details)

/** A flag that can only be switched on. */
export const only = <const D extends Details = object>(description: string, details = {} as D) =>
  option(Flags.boolean({description}), specField.flag, details)

/** A flag that can also be switched off, with `--no-…`. */
export const yesNo = <const D extends Details = object>(description: string, details = {} as D) =>
  option(Flags.boolean({allowNo: true, description}), specField.flag, details)

/** Value for `send` that sends the option unchanged. */
export const asIs = (value: boolean | number | string): Result<boolean | number | string, Failure> => ok(value)

export function inGroup<T extends OptionTable>(helpGroup: string, table: T): T {
  return Object.fromEntries(
    Object.entries(table).map(([name, definition]) => [name, {...definition, flag: {...definition.flag, helpGroup}}]),
  ) as T
}

export function toFlags<T extends OptionTable>(table: T): {[Flag in keyof T]: T[Flag]['flag']} {
  return Object.fromEntries(Object.entries(table).map(([name, {flag}]) => [name, flag])) as never
}

/** The fields of all options in a file, for a zod object. */
export function toFileFields<T extends OptionTable>(
  table: T,
): {[Flag in keyof T as KeyOf<Flag, T[Flag]>]: T[Flag]['field']} {
  return Object.fromEntries(
    Object.entries(table).map(([name, definition]) => [fileKey(name, definition), definition.field]),
  ) as never
}

/** The given flags, with the keys that they have in a file. A boolean flag that is not given does not override the file. */
export function typedOptions(table: OptionTable, flags: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(table).flatMap(([name, {flag, key = camel(name)}]) => {
      const value = flags[name]
      const isUnset = value === undefined || (value === false && !('allowNo' in flag && flag.allowNo))
      return isUnset ? [] : [[key, value]]
    }),
  )
}

/**
 * Returns the options that map to a single API parameter, by their API names. Fails with `usage` if an option's `send`
 * rejects its value.
 */
export function sentOptions(
  table: OptionTable,
  options: Readonly<Record<string, unknown>>,
): Result<GuestOptions, Failure> {
  return Result.combine(
    Object.entries(table).flatMap(([name, {api = plain(name), key = camel(name), send}]) => {
      const value = options[key]
      return send === undefined || value === undefined ? [] : [send(value as never).map((sent) => [api, sent] as const)]
    }),
  ).map((entries) => Object.fromEntries(entries))
}

/**
 * Maps API options to the names in error messages: the flag, or the key in the file.
 * @param tables tables of options, by their key in the file
 * @param flags the given flags
 */
export function fieldNames(
  tables: Readonly<Record<string, OptionTable>>,
  flags: Readonly<Record<string, unknown>>,
  file: string | undefined,
): (name: string) => string {
  const all = Object.entries(tables).flatMap(([prefix, table]) =>
    Object.entries(table).map(([flag, {api = plain(flag), key = camel(flag)}]) => ({
      flag,
      key: `${prefix}${key}`,
      pattern: new RegExp(`^(?:${api})$`),
    })),
  )
  return (name) => {
    const isSet = ((flags['set'] ?? []) as readonly string[]).some((pair) => pair.startsWith(`${name}=`))
    const found = all.find(({pattern}) => pattern.test(name))
    if (isSet || (found === undefined && file === undefined)) return `--set ${name}`
    if (found !== undefined && (file === undefined || flags[found.flag] !== undefined)) return `--${found.flag}`
    return `${found?.key ?? `options.${name}`} in ${file}`
  }
}

/** The key of an option in a file. */
export function fileKey(flag: string, {key = camel(flag)}: {readonly key?: string}): string {
  return key
}

function camel(flag: string): string {
  return flag.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
}

function plain(flag: string): string {
  return flag.replaceAll('-', '')
}
