import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fillPath, type Parameters} from '../../../domain/entry/kind.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {rowFrom, ruleText, splitKey} from '../../../domain/resource/firewall/items.js'
import {inPhases, stepsOf, type FirewallStep} from '../../../domain/resource/firewall/steps.js'
import type {Change} from '../../../domain/resource/resource.js'
import {EntryRepository, type EntryRequest} from '../../../repositories/entry.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {WriteContext} from '../kind.js'
import {findOwner} from './read.js'

export function requestOf({pve}: ClusterReader, step: FirewallStep, extra: Parameters = {}): EntryRequest {
  const {entry, id, method, parameters, place} = step
  return pve.repository(EntryRepository).requestFor(entry, place, method, id, {...parameters, ...extra})
}

/**
 * Changes several firewalls together, because their rules and items depend on each other.
 * Fails with `not-found` if an owner no longer exists, `digest-changed` if the rules changed since the plan,
 * `interrupted`, or the failure of an API request.
 */
export function writeFirewalls(changes: readonly Change[], {reader, wait}: WriteContext): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const steps: FirewallStep[] = []
    for (const change of changes) {
      const owner = yield* findOwner(reader, change.id)
      if (owner === undefined) return fail('not-found', `cannot change firewall ${change.id}: its owner does not exist`)

      steps.push(...stepsOf(change, owner.place))
    }

    for (const step of inPhases(steps)) {
      const what = `update firewall ${step.owner}`
      if (wait.signal?.aborted === true) return fail('interrupted', `interrupted during the step "${what}"`)

      wait.onStep?.({text: what})
      const digest = yield* digestFor(step, reader.fresh())
      const request = requestOf(reader, step, typeof digest === 'string' ? {digest} : {})
      yield* reader.pve.repository(EntryRepository).sendRequest(`change ${step.key} of firewall ${step.owner}`, request)
    }

    return ok(undefined)
  })
}

/**
 * Each write changes the digest, so it is read again for every request.
 * @returns `digest-changed` if someone else has changed the rules, so that a position would now mean another rule
 */
function digestFor(
  {expected, key, method, owner, place}: FirewallStep,
  reader: ClusterReader,
): ResultAsync<unknown, Failure> {
  const base = fillPath(place.base, place.values)
  if (splitKey(key).type === 'option') return reader.object(`${base}/options`).map(({digest}) => digest)
  if (expected === undefined) return okAsync(undefined)
  return reader.rows(base).andThen((rules) => {
    if (rules.map((rule) => ruleText(rowFrom(rule))).join() !== expected.map((rule) => ruleText(rule)).join()) {
      const hint = 'Run the command again to see the new plan'
      return fail('digest-changed', `the rules of firewall ${owner} have changed since the plan was made`, {hint})
    }

    // The server ignores the digest when it adds a rule.
    return ok(method === 'post' ? undefined : rules[0]?.['digest'])
  })
}
