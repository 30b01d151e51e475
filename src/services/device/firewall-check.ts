import {ok, type ResultAsync} from 'neverthrow'
import {
  CLUSTER_GAP,
  firewallGaps,
  gapWarnings,
  isEnabledRule,
  type FirewallGap,
  type FirewallSwitches,
} from '../../domain/device/firewall.js'
import {nicsOf} from '../../domain/device/nics.js'
import type {EntryKind, Place, Values} from '../../domain/entry/kind.js'
import {FIREWALL_OPTIONS, RULE} from '../../domain/entry/network.js'
import type {Failure} from '../../domain/failure.js'
import {guestArgumentFor, guestNameOrId, type Guest} from '../../domain/guest.js'
import type {Prose} from '../../domain/text/advice.js'
import {EntryRepository} from '../../repositories/entry.js'
import type {EntryPreview} from '../entry/entries.js'
import {CLUSTER_FIREWALL_PLACE, guestFirewallPlace} from '../entry/place.js'
import {fanOut, successfulValues} from '../operation/fan-out.js'
import {Service} from '../service.js'
import {DeviceChanges} from './change.js'

const PARALLEL = 8
/** Stands for a change that matters on every NIC, such as a policy. */
const ANY_RULE = {enable: '1'}

/** Finds the disabled firewalls that keep the rules of guests from working. Sends only GET requests. */
export class FirewallCheck extends Service {
  private readonly entries = this.pve.repository(EntryRepository)

  /** Needs Sys.Audit on `/`. */
  isClusterOn(): ResultAsync<boolean, Failure> {
    return this.isOn(CLUSTER_FIREWALL_PLACE)
  }

  /** The rules of a guest, by their API names. */
  rulesOf(guest: Guest): ResultAsync<Values[], Failure> {
    return this.entries.list(RULE, guestFirewallPlace(guest, true)).map((rules) => rules.map(({row}) => row))
  }

  /**
   * The gaps for these rules of a guest. Sends no request if none of them is enabled.
   * @param known switches that are not read, because the caller knows them or is about to change them
   */
  gapsOf(
    guest: Guest,
    rules: readonly Values[],
    known: Partial<FirewallSwitches> & Pick<FirewallSwitches, 'isClusterOn'>,
  ): ResultAsync<FirewallGap[], Failure> {
    return this.steps(async function* () {
      if (!rules.some(isEnabledRule)) return ok([])

      const nics = known.nics ?? nicsOf(guest.type, (yield* this.pve.service(DeviceChanges).read(guest)).settings)
      const isGuestOn = known.isGuestOn ?? (yield* this.isOn(guestFirewallPlace(guest)))
      const name = guestArgumentFor(guest, (yield* this.cluster.resources('vm')).guests)
      return ok(firewallGaps({name, type: guest.type}, {...known, nics, isGuestOn}, rules))
    })
  }

  /** Like `gapsOf`, as warnings. What cannot be read is a warning too. */
  async warningsFor(guest: Guest, rules: readonly Values[], known: Partial<FirewallSwitches> = {}): Promise<Prose[]> {
    if (!rules.some(isEnabledRule)) return []

    const cluster = known.isClusterOn === undefined ? await this.isClusterOn() : ok(known.isClusterOn)
    const gaps = await this.gapsOf(guest, rules, {...known, isClusterOn: cluster.unwrapOr(undefined)})
    return [...gaps.match(gapWarnings, unchecked), ...(cluster.isErr() ? unchecked(cluster.error) : [])]
  }

  /** The warnings for a planned change of a firewall rule or of firewall options. */
  async warningsOfEntry(kind: EntryKind, place: Place, preview: EntryPreview): Promise<Prose[]> {
    const {group, node, vmid} = place.values
    const {enable} = preview.parameters ?? {}
    const isOfNode = node !== undefined && vmid === undefined
    if (preview.action === 'delete' || enable === '0' || isOfNode) return []

    const warnings = this.steps<Prose[]>(async function* () {
      const rule = kind === RULE ? yield* this.ruleAfter(place, preview) : ANY_RULE
      const isSwitchedOn = kind === FIREWALL_OPTIONS && enable === '1'
      if (!isEnabledRule(rule)) return ok([])
      if (group !== undefined) {
        if (!(yield* this.isClusterOn())) return ok(gapWarnings([CLUSTER_GAP]))
        return this.ofAllGuests(({action, type}) => type === 'group' && action === group)
      }

      if (vmid === undefined) return isSwitchedOn ? this.ofAllGuests(() => true) : ok([])

      const {guests} = yield* this.cluster.resources('vm')
      const guest = guests.find((candidate) => String(candidate.vmid) === vmid)
      return ok(guest === undefined ? [] : await this.warningsFor(guest, [rule], isSwitchedOn ? {isGuestOn: true} : {}))
    })
    return warnings.match((found) => found, unchecked)
  }

  private ruleAfter(place: Place, {action, id, parameters = {}}: EntryPreview): ResultAsync<Values, Failure> {
    return this.steps<Values>(async function* () {
      if (action === 'create') return ok({...RULE.constant, ...parameters})

      const {row} = yield* this.entries.read(RULE, place, {pos: id})
      const unset = String(parameters['delete'] ?? '').split(',')
      return ok({...Object.fromEntries(Object.entries(row).filter(([key]) => !unset.includes(key))), ...parameters})
    })
  }

  /** The warnings for some rules of all guests, once the cluster's firewall is on. Skips the guests that cannot be read. */
  private ofAllGuests(isAffected: (rule: Values) => boolean): ResultAsync<Prose[], Failure> {
    const check = (guest: Guest) =>
      this.rulesOf(guest).andThen((rules) => this.gapsOf(guest, rules.filter(isAffected), {isClusterOn: true}))
    return this.cluster.resources('vm').map(async ({guests}) => {
      const reachable = guests.filter(({status, template}) => !template && status !== 'unknown')
      const checked = await fanOut(reachable, guestNameOrId, check, {parallel: PARALLEL})
      return gapWarnings(successfulValues(checked).flat())
    })
  }

  private isOn(place: Place): ResultAsync<boolean, Failure> {
    return this.entries.read(FIREWALL_OPTIONS, place, {}).map(({row}) => Number(row['enable'] ?? 0) > 0)
  }
}

function unchecked({message}: Failure): Prose[] {
  return [`cannot check whether the firewall is enabled (${message})`]
}
