import {ok, okAsync, ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {HaRepository, type NewHaRule} from '../../repositories/cluster/ha.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {GuestService} from '../lookup/guests.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'

export interface HaRule {
  readonly name: string
  readonly kind: NewHaRule['kind'] | 'unknown'
  /** Guest names, or VMIDs for unnamed guests. */
  readonly guests: readonly string[]
  /** Nodes with optional priorities: `pve1:2`. */
  readonly nodes: readonly string[]
  readonly strict: boolean
}

interface HaRuleChange extends HaRule, TaskResult {
  readonly changed: true
}

/** Manages the rules about where HA runs guests. Releases before 9.0 have groups instead, which only define nodes. */
export class HaRuleService extends Service {
  private readonly ha = this.pve.repository(HaRepository)
  private readonly releases = this.pve.service(ReleaseGate)

  list(): ResultAsync<HaRule[], Failure> {
    return ResultAsync.combine([this.hasRules(), this.cluster.resources('vm')] as const).andThen(
      ([hasRules, {guests}]) => {
        const names = (vmids: Iterable<number>) => [...vmids].map((vmid) => nameIn(guests, vmid))
        const nodes = (priorities: ReadonlyMap<string, number>) =>
          [...priorities].map(([node, priority]) => (priority === 0 ? node : `${node}:${priority}`))
        const all = hasRules
          ? this.ha.rules().map(({nodeAffinities, resourceAffinities, unknown = []}): HaRule[] => [
              ...nodeAffinities.map((rule) => ({
                name: rule.name,
                kind: rule.isNegative === true ? ('avoid' as const) : ('nodes' as const),
                guests: names(rule.vmids),
                nodes: nodes(rule.nodes),
                strict: rule.strict,
              })),
              ...resourceAffinities.map(({affinity, name, vmids}) => ({
                name,
                kind: affinity === 'positive' ? ('together' as const) : ('apart' as const),
                guests: names(vmids),
                nodes: [],
                strict: true,
              })),
              ...unknown.map(({name, vmids}) => ({
                name,
                kind: 'unknown' as const,
                guests: names(vmids),
                nodes: [],
                strict: false,
              })),
            ])
          : ResultAsync.combine([this.ha.groups(), this.ha.members()] as const).map(([groups, members]) =>
              groups.map((group): HaRule => ({
                name: group.name,
                kind: 'nodes',
                guests: names(members.filter((member) => member.group === group.name).map(({vmid}) => vmid)),
                nodes: nodes(group.nodes),
                strict: group.restricted,
              })),
            )
        return all.map((rules) => rules.sort((a, b) => naturalOrder(a.name, b.name)))
      },
    )
  }

  planCreate(request: HaRule & Pick<NewHaRule, 'kind'>): ResultAsync<Plan<HaRuleChange, HaRuleChange>, Failure> {
    return this.steps(async function* () {
      const {kind, name} = request
      // An HA group can only prefer nodes.
      const feature = kind === 'avoid' ? 'An HA rule that avoids nodes' : `Keeping guests ${kind}`
      if (kind !== 'nodes') yield* this.releases.require(feature, '9.0')

      const rules = yield* this.list()
      if (rules.some((rule) => rule.name === name)) {
        return fail('already-exists', `HA rule "${name}" already exists`, {
          isDefinite: true,
          hint: prose`See: ${homelab`proxmox ha rule list`}`,
        })
      }

      const targets = {names: request.guests, selectors: [], all: false}
      const guests = yield* this.pve.service(GuestService).select(undefined, targets)
      const [members, hasRules] = yield* ResultAsync.combine([this.ha.members(), this.hasRules()] as const)
      const unmanaged = guests.filter((guest) => !members.some(({vmid}) => vmid === guest.vmid))
      if (unmanaged.length > 0) {
        const names = unmanaged.map(({vmid}) => nameIn(guests, vmid))
        return fail('refused', `not under HA: ${names.join(', ')}`, {
          hint: prose`Put them under HA first: ${homelab`proxmox ha add ${names}`}`,
        })
      }

      const change: HaRuleChange = {...request, guests: guests.map(({vmid}) => nameIn(guests, vmid)), changed: true}
      const apply = () => this.ha.createRule({...request, name, guests}, hasRules).map(() => change)
      return ok(makePlan<HaRuleChange, HaRuleChange>({preview: change, apply}))
    })
  }

  planDelete(name: string): ResultAsync<Plan<HaRuleChange, HaRuleChange>, Failure> {
    return ResultAsync.combine([this.list(), this.ha.members(), this.hasRules()] as const).andThen(
      ([rules, members, hasRules]) => {
        const rule = rules.find((candidate) => candidate.name === name)
        if (rule === undefined) {
          return failAsync('not-found', `HA rule "${name}" not found`, {
            isDefinite: true,
            hint: prose`See: ${homelab`proxmox ha rule list`}`,
          })
        }

        const change: HaRuleChange = {...rule, changed: true}
        return okAsync(
          makePlan<HaRuleChange, HaRuleChange>({
            preview: change,
            apply: () => this.ha.deleteRule(name, members, hasRules).map(() => change),
          }),
        )
      },
    )
  }

  private hasRules(): ResultAsync<boolean, Failure> {
    return this.releases.release().map((release) => compareReleases(release, '9.0') >= 0)
  }
}

const nameIn = (guests: readonly Guest[], vmid: number): string =>
  guests.find((guest) => guest.vmid === vmid)?.name ?? String(vmid)
