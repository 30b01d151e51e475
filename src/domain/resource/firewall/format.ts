import * as z from 'zod/mini'
import {described, optional} from '../../described.js'
import type {Dictionary} from '../../dictionary.js'
import {ALIAS, FIREWALL_OPTIONS, IP_SET_MEMBER, RULE} from '../../entry/network.js'
import {entryFields, plainValue, settingField, TEXT, textWhere, type Field} from '../fields.js'
import {desiredFrom, schemaOf, toDocument, type Format, type Mistake} from '../format.js'
import {isDocument, type Document, type FileValue} from '../resource.js'
import {
  decodeItem,
  encodeItem,
  itemKey,
  rowFrom,
  RULES,
  sortedMembers,
  splitKey,
  storedKey,
  type Item,
  type ItemType,
  type Row,
} from './items.js'

/** The ID of the cluster's firewall. The others are `node/NAME` and `guest/VMID`. */
export const CLUSTER_FIREWALL = 'cluster'

const formatOf = (fields: Format['fields']): Format => ({
  kind: 'firewall',
  noun: 'firewall',
  folder: 'firewall',
  fields,
  required: [],
})

const RULE_FORMAT = formatOf(entryFields(RULE))
const ALIAS_FORMAT = formatOf(entryFields(ALIAS))
const MEMBER_FORMAT = formatOf({
  address: settingField('cidr', TEXT, 'IP address, network or alias.'),
  ...entryFields(IP_SET_MEMBER),
})

const RULE_LIST = z.array(schemaOf(RULE_FORMAT, true))
const MEMBER_LIST = z.array(z.union([z.string(), schemaOf(MEMBER_FORMAT, true)]))

/**
 * Converts a document to a row with API names.
 * @param base the values of the keys that the document does not name
 */
function toRow(format: Format, value: FileValue, base: Row = {}): Row {
  const [desired] = desiredFrom(format, isDocument(value) ? value : {address: value})
  return rowFrom({...base, ...desired?.patch({})})
}

/** An address without further settings is written as plain text. */
function addressToFile(format: Format, row: Row): FileValue {
  return Object.keys(row).join() === 'cidr' ? String(row['cidr']) : toDocument(format, row)
}

function rulesToFile(rules: readonly Row[]): FileValue {
  return rules.map(({enable = '0', ...rule}) => toDocument(RULE_FORMAT, enable === '1' ? rule : {...rule, enable}))
}

function rulesToApi(rules: readonly FileValue[]): Row[] {
  // In the API, a rule is disabled unless it says otherwise.
  return rules.map((rule) => rowFrom({enable: '1', ...toRow(RULE_FORMAT, rule)}))
}

/** How files write one alias, IP set or security group. */
interface ItemFormat {
  readonly schema: z.ZodMiniType
  toFile(item: Item): FileValue
  toApi(value: FileValue, present: Item): Item
}

/** An item that is written as a list, or as a map with a comment and that list. */
function commentedList(
  listKey: string,
  list: z.ZodMiniType,
  toFile: (rows: readonly Row[]) => FileValue,
  toApi: (values: readonly FileValue[]) => Row[],
): ItemFormat {
  return {
    schema: z.union([
      list,
      z.strictObject({
        comment: optional(z.nullable(z.string()), 'Comment.'),
        [listKey]: optional(list, `All ${listKey}.`),
      }),
    ]),
    toFile: ({comment, rows}) =>
      comment === undefined ? toFile(rows) : {comment: plainValue(comment), [listKey]: toFile(rows)},
    toApi(value, present) {
      const {comment = present.comment, [listKey]: values}: Document = isDocument(value) ? value : {[listKey]: value}
      return {comment: String(comment ?? ''), rows: Array.isArray(values) ? toApi(values) : present.rows}
    },
  }
}

/** A map of items by name. Items that the file does not name are left alone. */
function itemsField(type: ItemType, format: ItemFormat, description: string): Field {
  // Proxmox VE would convert the name to lower case, and rules with the original spelling would not find it.
  const name =
    type === 'alias'
      ? textWhere((text) => /^[a-z][\w-]+$/i.test(text), 'write a name like office')
      : textWhere((text) => /^[a-z][a-z\d_-]+$/.test(text), 'write a name in lower case, like trusted')
  return {
    schema: z.record(name as z.ZodMiniString, z.nullable(format.schema)),
    description,
    toFile(key, value) {
      const item = splitKey(key)
      return item.type === type ? {[item.name]: format.toFile(decodeItem(value))} : undefined
    },
    toApi(items, present) {
      const existing = Object.keys(present).filter((key) => splitKey(key).type === type)
      if (!isDocument(items)) return Object.fromEntries(existing.map((key) => [key, null]))

      const entries = Object.entries(items).map(([itemName, value]) => {
        const key = storedKey(present, itemKey(type, itemName)) ?? itemKey(type, itemName)
        return [key, value === null ? null : encodeItem(format.toApi(value, decodeItem(present[key])))] as const
      })
      return Object.fromEntries(entries)
    },
  }
}

const rules: Field = {
  schema: RULE_LIST,
  description:
    'All rules, in order. A rule is enabled unless it has `enabled: false`. An empty list removes all rules.',
  toFile: (key, value) => (key === RULES ? rulesToFile(decodeItem(value).rows) : undefined),
  toApi: (value) => ({
    [RULES]: Array.isArray(value) && value.length > 0 ? encodeItem({rows: rulesToApi(value)}) : null,
  }),
}

const aliases = itemsField(
  'alias',
  {
    schema: z.union([
      z.string(),
      z.strictObject({
        address: described(z.string(), 'IP address or network.'),
        comment: optional(z.nullable(z.string()), 'Comment.'),
      }),
    ]),
    toFile: ({cidr, comment}) => addressToFile(ALIAS_FORMAT, rowFrom({cidr, comment})),
    toApi: (value, {comment}) => ({...toRow(ALIAS_FORMAT, value, rowFrom({comment})), rows: []}),
  },
  'Aliases by name: an address, or `address` and `comment`. `null` removes an alias.',
)

const ipsets = itemsField(
  'ipset',
  commentedList(
    'members',
    MEMBER_LIST,
    (members) => members.map((member) => addressToFile(MEMBER_FORMAT, member)),
    (members) => sortedMembers(members.map((member) => toRow(MEMBER_FORMAT, member))),
  ),
  'IP sets by name: a list of all members, or `comment` and `members`. `null` removes an IP set.',
)

const groups = itemsField(
  'group',
  commentedList('rules', RULE_LIST, rulesToFile, rulesToApi),
  'Security groups by name: a list of all rules, or `comment` and `rules`. `null` removes a security group.',
)

const OPTIONS: Dictionary<Field> = entryFields(FIREWALL_OPTIONS)

function check(document: Document): Mistake[] {
  const {options} = document
  const reserved = ['delete', 'digest', 'node', RULES, 'vmid']
  const misplaced = isDocument(options) ? reserved.filter((key) => Object.hasOwn(options, key)) : []
  const mistakes = misplaced.map((key) => ({path: ['options', key], message: 'is not an option', remedy: 'remove it'}))
  const names = Object.keys(isDocument(document['aliases']) ? document['aliases'] : {})
  const lowerCase = names.map((name) => name.toLowerCase())
  for (const name of names.filter((alias, index) => lowerCase.indexOf(alias.toLowerCase()) < index)) {
    mistakes.push({path: ['aliases', name], message: 'differs from another alias only in case', remedy: 'rename it'})
  }

  return mistakes
}

const name: Field = {
  schema: textWhere(
    (text) => text === CLUSTER_FIREWALL,
    'write cluster; the firewall of a guest or a node belongs under the key firewall in its own document',
  ),
  description: 'Always `cluster`.',
}

export const FIREWALL_FORMAT: Format = {
  ...formatOf({name, ...OPTIONS, aliases, ipsets, groups, rules}),
  required: ['name'],
  check,
}

export const GUEST_FIREWALL: NonNullable<Format['nested']> = {
  format: {...formatOf({...OPTIONS, aliases, ipsets, rules}), check},
  idOf: (guest) => `guest/${guest}`,
}

export const NODE_FIREWALL: NonNullable<Format['nested']> = {
  format: {...formatOf({...OPTIONS, rules}), check},
  idOf: (node) => `node/${node}`,
}
