import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {isEnabledRule} from '../../domain/device/firewall.js'
import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import {firewallFindings} from '../../domain/doctor/guest-rules.js'
import type {Failure} from '../../domain/failure.js'
import {guestNameOrId, type Guest} from '../../domain/guest.js'
import {FirewallCheck} from '../device/firewall-check.js'
import {successfulValues} from '../operation/fan-out.js'
import {SEVERAL_REQUESTS, type Facts} from './facts.js'
import {evaluateResults} from './results.js'

/** Finds guests whose firewall rules have no effect. A guest without rules costs one request. */
export function ineffectiveRules(facts: Facts): ResultAsync<Diagnosis[], Failure> {
  const check = facts.pve.service(FirewallCheck)
  return safeTry(async function* () {
    const guests = (yield* facts.guests()).filter(({template}) => !template)
    const readRules = (guest: Guest) => check.rulesOf(guest).map((rules) => ({guest, rules}))
    const read = yield* facts.ofEach(guests, readRules, guestNameOrId)
    const unread = evaluateResults('firewalls', read, () => [])
    const withRules = successfulValues(read).filter(({rules}) => rules.some(isEnabledRule))
    if (withRules.length === 0) return ok(unread)

    const cluster = await facts.within(check.isClusterOn())
    if (cluster.isErr()) unread.push(notChecked('firewalls', cluster.error, 'the cluster'))

    const {guests: all} = yield* facts.resources()
    const known = {isClusterOn: cluster.unwrapOr(undefined)}
    const checked = yield* facts.ofEach(
      withRules,
      ({guest, rules}) => check.gapsOf(guest, rules, known).map((gaps) => firewallFindings(guest, gaps, all)),
      ({guest}) => guestNameOrId(guest),
      SEVERAL_REQUESTS,
    )
    return ok([...evaluateResults('firewalls', checked, (found) => found.flat()), ...unread])
  })
}
