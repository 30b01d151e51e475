import {dictionary} from '../../dictionary.js'
import {storedAddress, withoutHostBits} from '../../entry/cidr.js'
import type {Values} from '../../entry/kind.js'
import {settingsFrom, type Settings, type Value} from '../settings.js'

/*
 * A firewall is one resource. Its options are ordinary settings. The rule list and each alias, IP set and security group are one
 * setting each, with JSON as the value, so that they are compared, recorded and undone separately.
 */

export const RULES = 'rules'

/** The prefixes of the keys of named items: `alias:office`. */
export type ItemType = 'alias' | 'group' | 'ipset'

/** A rule, an alias or a member of an IP set, by the names of the API. */
export type Row = Readonly<Record<string, string>>

export interface Item {
  /** The address of an alias. */
  readonly cidr?: string
  readonly comment?: string
  /** The rules of an owner or a security group, or the members of an IP set. */
  readonly rows: readonly Row[]
}

const READ_ONLY: ReadonlySet<string> = new Set(['digest', 'errors', 'ipversion', 'pos'])

export const itemKey = (type: ItemType, name: string): string => `${type}:${name}`

export function splitKey(key: string): {type: ItemType | 'option' | 'rules'; name: string} {
  const [, type, name = ''] = /^(alias|group|ipset):(.*)$/.exec(key) ?? []
  return type === undefined ? {type: key === RULES ? 'rules' : 'option', name: key} : {type: type as ItemType, name}
}

/** Converts a row of an answer or a file to the form in which Proxmox VE stores it. */
export function rowFrom(values: Values): Row {
  const entries = Object.entries(settingsFrom(values, (key) => !READ_ONLY.has(key)))
    .map(([key, value]) => [key, String(value).trim()] as const)
    .filter(([key, value]) => value !== '' && !(key === 'nomatch' && value === '0'))
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
}

export function encodeItem({cidr, comment, rows}: Item): string {
  return JSON.stringify({...rowFrom({cidr, comment}), rows})
}

/** A missing item has no rows. */
export function decodeItem(value: Value | undefined): Item {
  return String(value).startsWith('{') ? (JSON.parse(String(value)) as Item) : {rows: []}
}

/** The address of a member as Proxmox VE stores it: without host bits, and without the prefix length of a single address. */
export function memberAddress({cidr = ''}: Row): string {
  return storedAddress(withoutHostBits(cidr))
}

export function sortedMembers(members: readonly Row[]): Row[] {
  return members.toSorted((a, b) => (memberAddress(a) < memberAddress(b) ? -1 : 1))
}

/**
 * Returns a canonical text, so that equal rules compare equal. Proxmox VE corrects the case of macros.
 * @param ignored keys to leave out of the comparison
 */
export function ruleText(rule: Row, ignored: readonly string[] = []): string {
  const entries = Object.entries(rowFrom({...rule, macro: rule['macro']?.toLowerCase()}))
  return JSON.stringify(entries.filter(([key]) => !ignored.includes(key)))
}

/**
 * Returns a canonical text for a rule list, alias, IP set or security group, so that different spellings compare equal.
 */
export function canonicalItem(key: string, value: Value | undefined): string {
  if (value === undefined) return ''

  const {cidr = '', comment, rows} = decodeItem(value)
  const stored = splitKey(key).type === 'ipset' ? rows.map((row) => ({...row, cidr: memberAddress(row)})) : rows
  return JSON.stringify([storedAddress(cidr), comment, stored.map((row) => ruleText(row))])
}

/**
 * The aliases, IP sets and security groups that a setting refers to.
 * @returns the key of each item, and the scope if the reference names one: `dc`, `guest` or `sdn`
 */
export function referencesIn(key: string, value: Value | undefined): {key: string; scope: string | undefined}[] {
  if (splitKey(key).type === 'option') return []
  return decodeItem(value).rows.flatMap(({action = '', cidr, dest, source, type}) => {
    if (type === 'group') return [{key: itemKey('group', action), scope: 'dc'}]
    return [cidr, source, dest].flatMap((text = '') => {
      const [, mark, scope, name] = /^(\+?)(?:(dc|guest|sdn)\/)?([a-z][\w-]+)$/i.exec(text) ?? []
      return name === undefined ? [] : [{key: itemKey(mark === '+' ? 'ipset' : 'alias', name), scope}]
    })
  })
}

/** Returns the key under which an item is stored. Only aliases are case-insensitive. */
export function storedKey(settings: Settings, key: string): string | undefined {
  if (splitKey(key).type !== 'alias') return dictionary(settings)[key] === undefined ? undefined : key
  return Object.keys(settings).find((known) => known.toLowerCase() === key.toLowerCase())
}
