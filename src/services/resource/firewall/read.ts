import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {dictionary} from '../../../domain/dictionary.js'
import {fillPath, type Place, type Values} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {CLUSTER_FIREWALL} from '../../../domain/resource/firewall/format.js'
import {
  encodeItem,
  itemKey,
  rowFrom,
  RULES,
  sortedMembers,
  splitKey,
  type ItemType,
} from '../../../domain/resource/firewall/items.js'
import type {Desired, Resource} from '../../../domain/resource/resource.js'
import {settingsFrom, type Settings} from '../../../domain/resource/settings.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {CLUSTER_FIREWALL_PLACE, guestFirewallPlace} from '../../entry/place.js'
import {findGuest} from '../guest/lookup.js'
import {listGuests} from '../guest/read.js'
import type {ResourceListing} from '../kind.js'
import {isMember, listNodes} from '../network/node.js'
import {inParallel} from '../read.js'

/** The cluster, node or guest that a firewall belongs to. */
interface Owner {
  readonly id: string
  readonly title: string
  readonly place: Place
  readonly items: readonly ItemType[]
}

/** Which settings to read. Selecting by type, and sometimes by key, saves requests. */
interface Selection {
  hasType(type: ReturnType<typeof splitKey>['type']): boolean
  hasKey(key: string): boolean
}

const EVERYTHING: Selection = {hasType: () => true, hasKey: () => true}

/**
 * A placeholder for settings with any name. A patch that removes one of these, such as `ipsets: null`, affects all
 * settings of that type.
 */
const ANY_SETTING = dictionary({'*': '', 'alias:*': '', 'group:*': '', 'ipset:*': '', [RULES]: ''})

/** The path of each list of items, and the field with their names. */
const LISTS = {alias: ['aliases', 'name'], ipset: ['ipset', 'name'], group: ['groups', 'group']} as const

/**
 * Finds the cluster, node or guest that a firewall belongs to; undefined if it does not exist. Fails with
 * `node-offline`, `ambiguous-name` or `permission` if that cannot be determined. Passes on the failures of API
 * requests.
 */
export function findOwner(reader: ClusterReader, id: string): ResultAsync<Owner | undefined, Failure> {
  const name = id.slice(id.indexOf('/') + 1)
  if (id === CLUSTER_FIREWALL) {
    return okAsync({id, title: id, place: CLUSTER_FIREWALL_PLACE, items: ['alias', 'ipset', 'group']})
  }

  if (id.startsWith('node/')) {
    const place = {base: '/nodes/{node}/firewall', values: {node: name}}
    return isMember(reader, name).map((exists) => (exists ? {id, title: id, place, items: []} : undefined))
  }

  return findGuest(reader, name).map(
    (guest) =>
      guest && {
        id: `guest/${guest.vmid}`,
        title: guest.name === undefined ? `guest/${guest.vmid}` : `guest/${guest.name} (${guest.vmid})`,
        place: guestFirewallPlace(guest),
        items: ['alias', 'ipset'],
      },
  )
}

/**
 * Lists the owners whose firewall has settings or cannot be read. Fails only if the request for the nodes or guests
 * fails.
 */
export function listFirewalls(reader: ClusterReader): ResultAsync<ResourceListing, Failure> {
  return safeTry(async function* () {
    const nodes = yield* listNodes(reader)
    const [vms, containers] = [yield* listGuests(reader, 'qemu'), yield* listGuests(reader, 'lxc')]
    const guests = [...vms.ids, ...containers.ids].map((vmid) => `guest/${vmid}`)
    const owners = [CLUSTER_FIREWALL, ...nodes.ids.map((node) => `node/${node}`), ...guests]
    const isEmpty = await inParallel(owners, (id) =>
      readFirewall(reader, id)
        .map((firewall) => Object.keys(firewall?.settings ?? {}).length === 0)
        .unwrapOr(false),
    )
    return ok({ids: owners.filter((_, index) => isEmpty[index] !== true), gaps: vms.gaps})
  })
}

/**
 * Reads a firewall, with one request for each wanted section, IP set and security group. Fails like `findOwner`, or if
 * an API request fails.
 */
export function readFirewall(
  reader: ClusterReader,
  id: string,
  desired?: Desired,
): ResultAsync<Resource | undefined, Failure> {
  const selection = desired === undefined ? EVERYTHING : selectionOf(desired)
  return safeTry(async function* () {
    const owner = yield* findOwner(reader, id)
    if (owner === undefined) return ok(undefined)

    const base = fillPath(owner.place.base, owner.place.values)
    const parts = yield* ResultAsync.combine([
      ...(selection.hasType('option') ? [readOptions(reader, base)] : []),
      ...(selection.hasType('rules') ? [readRules(reader, base)] : []),
      ...owner.items.filter((type) => selection.hasType(type)).map((type) => readItems(reader, base, type, selection)),
    ])
    const settings = dictionary(Object.fromEntries(parts.flatMap((part) => Object.entries(part))))
    return ok({kind: 'firewall', id: owner.id, title: owner.title, identity: {name: owner.id}, settings})
  })
}

function selectionOf(desired: Desired): Selection {
  const keys = Object.keys(desired.patch(ANY_SETTING))
  return {
    hasType: (type) => keys.some((key) => splitKey(key).type === type),
    hasKey: (key) => keys.includes(key) || keys.includes(`${splitKey(key).type}:*`),
  }
}

function readOptions(reader: ClusterReader, base: string): ResultAsync<Settings, Failure> {
  const isOption = (key: string) => key !== 'digest' && splitKey(key).type === 'option'
  return reader.object(`${base}/options`).map((answer) => settingsFrom(answer, isOption))
}

/** Reads the rules below a firewall's API path. Passes on the failure of the request. */
export function readRules(reader: ClusterReader, base: string): ResultAsync<Settings, Failure> {
  return reader
    .rows(`${base}/rules`)
    .map((rules): Settings => (rules.length === 0 ? {} : {[RULES]: encodeItem({rows: rules.map(rowFrom)})}))
}

function readItems(
  reader: ClusterReader,
  base: string,
  type: ItemType,
  selection: Selection,
): ResultAsync<Settings, Failure> {
  const [list, nameField] = LISTS[type]
  const keyOf = (head: Values) => itemKey(type, String(head[nameField]))
  const read = (head: Values) => {
    const path = fillPath(`${base}/${list}/{${nameField}}`, head)
    return (type === 'alias' ? okAsync<Values[], Failure>([]) : reader.rows(path)).map((answer) => {
      const rows = type === 'ipset' ? sortedMembers(answer.map(rowFrom)) : answer.map(rowFrom)
      return [keyOf(head), encodeItem({...rowFrom(head), rows})] as const
    })
  }

  return reader
    .rows(`${base}/${list}`)
    .map((heads) => heads.filter((head) => type === 'alias' || selection.hasKey(keyOf(head))))
    .andThen((heads) => ResultAsync.combine(heads.map(read)))
    .map((entries) => Object.fromEntries(entries))
}
