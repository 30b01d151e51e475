import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fillPath} from '../../../domain/entry/kind.js'
import {VNET} from '../../../domain/entry/network.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {CLUSTER_FIREWALL} from '../../../domain/resource/firewall/format.js'
import {canonicalItem, referencesIn, splitKey, storedKey} from '../../../domain/resource/firewall/items.js'
import type {Change} from '../../../domain/resource/resource.js'
import {applyPatch, type Settings} from '../../../domain/resource/settings.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {Assessment, Refusal} from '../kind.js'
import {combined} from '../kinds/checks.js'
import {inParallel} from '../read.js'
import {listFirewalls, readFirewall, readRules} from './read.js'

const NOUNS = {alias: 'alias', group: 'security group', ipset: 'IP set', option: 'option', rules: 'rules'} as const

/** IP sets that the SDN generates. Rules can name them without the scope `sdn`. */
const GENERATED = /^ipset:(guest-ipam-\d+|.+-(all|dhcp|gateway))$/

/** All settings of a firewall, before and after the plan. */
interface States {
  readonly before: Settings
  readonly after: Settings
}

const EMPTY: States = {before: {}, after: {}}

type Edit = Pick<Change, 'action' | 'id' | 'keys' | 'kind' | 'settings'>
type Reference = ReturnType<typeof referencesIn>[number]

interface Context {
  /** All changes that are made together. */
  readonly changes: readonly Edit[]
  readonly reader: ClusterReader
}

/**
 * Finds references to aliases, IP sets and security groups that will not exist. Proxmox VE rejects a new rule with such
 * a reference, but lets anyone delete an item that is in use, and then silently skips its rules.
 * Firewalls that the login cannot read cause a warning. Fails only if `listFirewalls` fails.
 */
export function brokenReferences(change: Edit, context: Context): ResultAsync<Assessment, Failure> {
  return safeTry(async function* () {
    const removed = yield* usesOfRemoved(change, context)
    return ok(combined([await missingTargets(change, context), removed]))
  })
}

/** Checks the references that a change adds. */
async function missingTargets({id, keys, settings}: Edit, context: Context): Promise<Assessment> {
  if (keys.every((key) => referencesIn(key, settings[key]).length === 0)) return {}

  const [own, cluster] = await Promise.all([statesOf(id, context), statesOf(CLUSTER_FIREWALL, context)])
  if (own === undefined || cluster === undefined) return {}

  const refusals: Refusal[] = []
  const warnings: string[] = []
  for (const {key, target} of newlyMissing(own, cluster).filter((missing) => keys.includes(missing.key))) {
    const message = `${nameOf(target)} does not exist`
    const hint = 'Correct the name, or define it in the files'
    const details = {reason: 'reference-missing'} as const
    // The server accepts a rule with a missing security group, so an export can contain one.
    if (splitKey(target).type === 'group') warnings.push(`${message}, so its rule has no effect`)
    else refusals.push({key, failure: failure('invalid-parameter', message, {hint, details})})
  }

  return {refusals, warnings}
}

/** Checks that nothing uses the items that a change removes. */
function usesOfRemoved({id, keys, settings}: Edit, context: Context): ResultAsync<Assessment, Failure> {
  const removed = keys.filter((key) => settings[key] === undefined && key.includes(':'))
  return safeTry(async function* () {
    if (removed.length === 0) return ok({})

    const {gaps, ids} = id === CLUSTER_FIREWALL ? yield* listFirewalls(context.reader) : {gaps: [], ids: [id]}
    const firewalls = new Map<string, States | undefined>(
      id === CLUSTER_FIREWALL ? await vnetFirewalls(context.reader) : [],
    )
    for (const user of ids) firewalls.set(user, await statesOf(user, context))

    const cluster = firewalls.get(CLUSTER_FIREWALL) ?? (await statesOf(CLUSTER_FIREWALL, context)) ?? EMPTY

    const refusals = removed.flatMap((key): Refusal[] => {
      const users = [...firewalls].flatMap(([user, own = EMPTY]) =>
        usersOf(key, id === CLUSTER_FIREWALL ? cluster : own, own, cluster).map((setting) => userName(user, setting)),
      )
      if (users.length === 0) return []

      const hint = 'Keep it, or remove the rules and IP set members that refer to it'
      return [{key, failure: failure('refused', `${nameOf(key)} is still used by ${users.join(', ')}`, {hint})}]
    })
    const unread = [...firewalls].filter(([, states]) => states === undefined).map(([user]) => user)
    const unchecked = gaps.length > 0 ? [...unread, 'guests that this login cannot see'] : unread
    const warning = `could not check whether these firewalls use ${removed.map(nameOf).join(', ')}: ${unchecked.join(', ')}`
    return ok({refusals, warnings: unchecked.length > 0 ? [warning] : []})
  })
}

/**
 * The keys of the settings in `own` that still refer to a removed item.
 * @param owner the firewall that had the item: `own` or `cluster`
 */
function usersOf(item: string, owner: States, own: States, cluster: States): string[] {
  const isLost = (reference: Reference): boolean => {
    const before = resolve(reference, own, cluster, 'before')
    if (before?.owner !== owner || before.key !== item) return false

    const after = resolve(reference, own, cluster, 'after')
    if (after === undefined) return true

    // The item may move to another firewall, but a different item with the same name must not take over unnoticed.
    const other = after.owner.before[after.key]
    return other !== undefined && canonicalItem(item, other) !== canonicalItem(item, owner.before[item])
  }

  return Object.keys(own.after).filter((key) => referencesIn(key, own.after[key]).some(isLost))
}

/** Finds the item that a reference means. The items of a guest hide those of the cluster. */
function resolve({key: target, scope}: Reference, own: States, cluster: States, time: keyof States) {
  for (const owner of [...(scope === 'dc' ? [] : [own]), ...(scope === 'guest' ? [] : [cluster])]) {
    const key = storedKey(owner[time], target)
    if (key !== undefined && scope !== 'sdn') return {key, owner}
  }

  return undefined
}

function nameOf(key: string): string {
  const {name, type} = splitKey(key)
  return `${NOUNS[type]} ${name}`
}

function userName(firewall: string, key: string): string {
  const {type} = splitKey(key)
  if (type === 'group') return `a rule of ${nameOf(key)}`
  return `${type === 'rules' ? 'a rule' : nameOf(key)} of firewall ${firewall}`
}

/** @returns undefined if the firewall cannot be read */
export async function statesOf(id: string, {changes, reader}: Context): Promise<States | undefined> {
  if (changes.some((other) => other.action === 'delete' && id === `guest/${other.id}`)) return EMPTY

  const read = await readFirewall(reader, id)
  if (read.isErr()) return undefined

  const before = read.value?.settings ?? {}
  const change = changes.find((other) => other.kind === 'firewall' && other.id === id)
  const patch = change?.keys.map((key) => [key, change.settings[key] ?? null] as const) ?? []
  return {before, after: applyPatch(before, Object.fromEntries(patch))}
}

/** The rules of the VNets. Failures count as no rules, because older releases have no SDN or no VNet firewall. */
async function vnetFirewalls(reader: ClusterReader): Promise<[string, States][]> {
  return inParallel(await reader.rows(VNET.path).unwrapOr([]), async (row): Promise<[string, States]> => {
    const rules = await readRules(reader, fillPath(`${VNET.path}/{vnet}/firewall`, row)).unwrapOr({})
    return [`vnet/${String(row['vnet'])}`, {before: rules, after: rules}]
  })
}

/** The references that the plan breaks, with the settings that contain them. */
function newlyMissing(own: States, cluster: States): {key: string; target: string}[] {
  const missingAt = (time: keyof States) =>
    Object.entries(own[time]).flatMap(([key, value]) =>
      referencesIn(key, value).flatMap((reference) => {
        const {key: target, scope} = reference
        const isGenerated = scope === 'sdn' || (scope === undefined && GENERATED.test(target))
        return isGenerated || resolve(reference, own, cluster, time) !== undefined ? [] : [{key, target}]
      }),
    )
  const known = new Set(missingAt('before').map(({target}) => target))
  const missing = missingAt('after').filter(({target}) => !known.has(target))
  return [...new Map(missing.map((reference) => [reference.key + reference.target, reference])).values()]
}
