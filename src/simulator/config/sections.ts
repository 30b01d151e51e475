import {createHash} from 'node:crypto'
import {isTrueWord, parsePropertyString} from '../../domain/text/property-string.js'
import type {Params} from '../kernel/call.js'
import {die, PveError, type Json} from '../kernel/pve-error.js'
import type {PropertyRecord} from '../kernel/state.js'

/** Runs an action that Proxmox VE runs while a file is locked. Errors get a prefix, and always have status 500. */
export function underLock<T>(prefix: string, action: () => T): T {
  try {
    return action()
  } catch (error) {
    if (!(error instanceof PveError)) throw error
    return die(`${prefix}: ${exceptionText(error)}`)
  }
}

/** The message of an exception that became part of another one: with its status first, and the errors of parameters last. */
function exceptionText({status, message, errors}: PveError): string {
  const details = Object.entries(errors ?? {}).map(([key, text]) => `\n${key}: ${text}`)
  return `${status === 500 ? '' : `${status} `}${message}${details.join('')}`
}

/** SHA-1 of records, in place of the digest of their file. */
export function digestOf(records: Iterable<unknown>): string {
  const hash = createHash('sha1')
  for (const record of records) hash.update(JSON.stringify(record))
  return hash.digest('hex')
}

/** Refuses a change if the caller's digest is outdated. */
export function assertDigest(given: string | undefined, current: string): void {
  if (given !== undefined && given !== '' && given !== current) {
    die('detected modified configuration - file changed by other user? Try again.')
  }
}

interface SectionRules {
  /** Options that cannot be removed. */
  readonly required?: readonly string[]
  /** Options that this type of section supports; absent: all. */
  readonly known?: ReadonlySet<string>
}

/** Applies changes to a record: sets `values` and deletes `removed`. Like in Proxmox VE, an option in both is an error. */
export function changed(
  record: PropertyRecord,
  values: PropertyRecord,
  removed: readonly string[],
  {required = [], known}: SectionRules = {},
): PropertyRecord {
  const result: {[key: string]: Json} = {}
  for (const [key, value] of Object.entries({...record, ...values})) if (value !== undefined) result[key] = value

  for (const key of removed) {
    if (known && !known.has(key)) die(`no such option '${key}'`)
    if (required.includes(key)) die(`unable to delete required option '${key}'`)
    if (Object.hasOwn(values, key)) die(`unable to set and delete '${key}' at the same time`)

    delete result[key]
  }

  return result
}

/** The parameters that are stored in a section: all that are set, without the given names. */
export function sectionValues(params: Params, ...without: readonly string[]): PropertyRecord {
  return Object.fromEntries(
    Object.entries(params).filter(([key, value]) => !without.includes(key) && value !== undefined && value !== null),
  ) as PropertyRecord
}

/** Notes after they were saved as comment lines and read again: empty, or with exactly one line break at the end. */
export function commentLines(text: string): string {
  const lines = text.split('\n')
  while (lines.at(-1) === '') lines.pop()
  return lines.map((line) => `${line}\n`).join('')
}

/** Splits a property string like Proxmox VE: booleans become numbers, other values stay text. */
export function propertyObject(
  text: string,
  {defaultKey, booleans}: {readonly defaultKey: string | undefined; readonly booleans: readonly string[]},
): {[key: string]: Json} {
  const parts = parsePropertyString(text, defaultKey === undefined ? {} : {defaultKey})
  return Object.fromEntries(
    [...parts].map(([key, value]) => [key, booleans.includes(key) ? Number(isTrueWord(value)) : value]),
  )
}
