import {ok, safeTry, type ResultAsync} from 'neverthrow'

import {failure, type Failure} from '../../../domain/failure.js'
import {CLUSTER} from '../../../domain/resource/firewall/format.js'
import {referencesIn, splitKey, storedKey} from '../../../domain/resource/firewall/items.js'
import type {Change} from '../../../domain/resource/resource.js'
import {applyPatch, type Settings} from '../../../domain/resource/settings.js'
import type {Assessment, PlanContext, Refusal} from '../kind.js'
import {listFirewalls, readFirewall} from './read.js'

const NOUNS = {alias: 'alias', group: 'security group', ipset: 'IP set', option: 'option', rules: 'rules'} as const

/** IP sets that the SDN generates. Rules can name them without the scope `sdn`. */
const GENERATED = /^ipset:(guest-ipam-\d+|.+-(all|dhcp|gateway))$/

/** All settings of a firewall, before and after the plan. */
interface States {
  readonly before: Settings
  readonly after: Settings
}

/**
 * Finds references to aliases, IP sets and security groups that will not exist. Proxmox VE rejects a new rule with such
 * a reference, but lets anyone delete an item that is in use, and then silently skips its rules.
 * Firewalls that the login cannot read are not checked. Fails only if `listFirewalls` fails.
 */
export function brokenReferences(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {id, keys, settings} = change
  const removed = keys.filter((key) => settings[key] === undefined && key.includes(':'))
  return safeTry(async function* () {
    if (removed.length === 0 && keys.every((key) => referencesIn(key, settings[key]).length === 0)) return ok({})
    const [own, cluster] = await Promise.all([statesOf(id, context), statesOf(CLUSTER, context)])
    if (own === undefined || cluster === undefined) return ok({})
    const refusals: Refusal[] = []
    const warnings: string[] = []
    for (const {key, target} of newlyMissing(own, cluster).filter((missing) => keys.includes(missing.key))) {
      const message = `${nameOf(target)} does not exist`
      const hint = 'Correct the name, or define it in the files'
      // The server accepts a rule with a missing security group, so an export can contain one.
      if (splitKey(target).type === 'group') warnings.push(`${message}, so its rule has no effect`)
      else refusals.push({key, failure: failure('invalid-parameter', message, {hint})})
    }

    const users = id === CLUSTER && removed.length > 0 ? (yield* listFirewalls(context.reader)).ids : [id]
    for (const user of users) {
      const states = await statesOf(user, context)
      const missing = states === undefined ? [] : newlyMissing(states, cluster)
      for (const key of removed.filter((item) => missing.some(({target}) => storedKey({[item]: ''}, target)))) {
        const hint = 'Keep it, or remove the rules and IP set members that refer to it'
        refusals.push({key, failure: failure('refused', `${nameOf(key)} is still used by firewall ${user}`, {hint})})
      }
    }

    return ok({refusals, warnings})
  })
}

function nameOf(key: string): string {
  const {name, type} = splitKey(key)
  return `${NOUNS[type]} ${name}`
}

/** @returns undefined if the firewall cannot be read, or if its guest is deleted */
async function statesOf(id: string, {changes, reader}: PlanContext): Promise<States | undefined> {
  const read = await readFirewall(reader, id)
  if (read.isErr() || changes.some((other) => other.action === 'delete' && id === `guest/${other.id}`)) return undefined
  const before = read.value?.settings ?? {}
  const change = changes.find((other) => other.kind === 'firewall' && other.id === id)
  const patch = change?.keys.map((key) => [key, change.settings[key] ?? null] as const) ?? []
  return {before, after: applyPatch(before, Object.fromEntries(patch))}
}

/** The references that the plan breaks, with the settings that contain them. */
function newlyMissing(own: States, cluster: States): {key: string; target: string}[] {
  const missingAt = (time: keyof States) =>
    Object.entries(own[time]).flatMap(([key, value]) =>
      referencesIn(key, value).flatMap(({key: target, scope}) => {
        const isOwn = scope !== 'dc' && storedKey(own[time], target) !== undefined
        const isShared = scope !== 'guest' && storedKey(cluster[time], target) !== undefined
        const isGenerated = scope === 'sdn' || (scope === undefined && GENERATED.test(target))
        return isOwn || isShared || isGenerated ? [] : [{key, target}]
      }),
    )
  const known = new Set(missingAt('before').map(({target}) => target))
  const missing = missingAt('after').filter(({target}) => !known.has(target))
  return [...new Map(missing.map((reference) => [reference.key + reference.target, reference])).values()]
}
