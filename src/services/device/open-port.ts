import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {FirewallGap} from '../../domain/device/firewall.js'
import {storedAddress} from '../../domain/entry/cidr.js'
import type {Entry} from '../../domain/entry/kind.js'
import {FIREWALL_OPTIONS, RULE} from '../../domain/entry/network.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestRef, type Guest, type GuestRef} from '../../domain/guest.js'
import {awakeTime} from '../../domain/time/clock.js'
import {EntryService} from '../entry/entries.js'
import {CLUSTER_FIREWALL_PLACE, guestFirewallPlace} from '../entry/place.js'
import {GuestService} from '../lookup/guests.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {FirewallCheck} from './firewall-check.js'
import {NicService} from './nics.js'

export interface OpenPort extends GuestRef, TaskResult {
  readonly port: string
  readonly from?: string
  readonly changed: boolean
  /** True if the rule has an effect now. */
  readonly effective: boolean
  readonly missing: readonly FirewallGap[]
}

interface OpenPortRequest {
  readonly guest: string
  /** `443`, `443/tcp`, `8000:8010/udp`, or a service that Proxmox VE knows: `HTTPS`. */
  readonly port: string
  readonly from?: string | undefined
  /** Enable disabled firewalls. */
  readonly enable: boolean
}

type Step = () => PromiseLike<Result<unknown, Failure>>

/** Opens a port in the firewall of a guest, and checks that the firewall is enabled. */
export class OpenPortService extends Service {
  private readonly entries = this.pve.service(EntryService)
  private readonly check = this.pve.service(FirewallCheck)
  private readonly nics = this.pve.service(NicService)
  private readonly lookup = this.pve.service(GuestService)

  plan(request: OpenPortRequest): ResultAsync<Plan<OpenPort, OpenPort>, Failure> {
    return portParameters(request.port)
      .asyncAndThen((port) => this.lookup.find(undefined, request.guest).map((guest) => ({guest, port})))
      .andThen(({guest, port}) => new ResultAsync(this.planFor(guest, port, request)))
  }

  private async planFor(
    guest: Guest,
    port: Readonly<Record<string, string>>,
    {enable, from, port: text}: OpenPortRequest,
  ): Promise<Result<Plan<OpenPort, OpenPort>, Failure>> {
    const parameters = {type: 'in', action: 'ACCEPT', ...port, ...(from !== undefined && {source: from})}
    const place = guestFirewallPlace(guest, true)
    const rules = await this.entries.list(RULE, place)
    if (rules.isErr()) return err(rules.error)

    const gaps = await this.check
      .isClusterOn()
      .andThen((isClusterOn) => this.check.gapsOf(guest, [{...RULE.constant, ...parameters}], {isClusterOn}))
    if (gaps.isErr()) return err(gaps.error)

    const ruleExists = rules.value.some((rule) => isSame(rule, parameters))
    const creation = ruleExists ? undefined : await this.entries.planCreate(RULE, place, '', {parameters})
    if (creation?.isErr() === true) return err(creation.error)

    const result = (missing: readonly FirewallGap[]): OpenPort => ({
      ...guestRef(guest),
      port: text,
      ...(from !== undefined && {from}),
      changed: !ruleExists || (enable && gaps.value.length > 0),
      effective: missing.length === 0,
      missing,
    })
    const steps: Step[] = enable ? gaps.value.map((gap) => () => this.switchOn(guest, gap)) : []
    return ok(
      makePlan<OpenPort, OpenPort>({
        preview: result(gaps.value),
        changes: !ruleExists || steps.length > 0,
        // Enabling a firewall blocks every connection that no rule allows, so it needs confirmation.
        destructive: steps.length > 0,
        apply: (options) =>
          // The rule is created first, so that enabling the firewall does not block the port.
          [...(creation?.isOk() === true ? [() => creation.value.apply(options)] : []), ...steps]
            .reduce<ResultAsync<unknown, Failure>>(
              (before, step) => before.andThen(() => new ResultAsync(Promise.resolve(step()))),
              okAsync(undefined),
            )
            .map(() => result(enable ? [] : gaps.value)),
      }),
    )
  }

  private async switchOn(guest: Guest, {missing, nic}: FirewallGap): Promise<Result<unknown, Failure>> {
    if (nic !== undefined) return this.switchOnNic(guest, nic)

    const place = missing === 'guest' ? guestFirewallPlace(guest) : CLUSTER_FIREWALL_PLACE
    const plan = await this.entries.planSet(FIREWALL_OPTIONS, place, '', {parameters: {enable: '1'}})
    return plan.asyncAndThen((planned) => planned.apply({deadline: Number.POSITIVE_INFINITY}))
  }

  private async switchOnNic(guest: Guest, nic: string): Promise<Result<unknown, Failure>> {
    const plan = await this.nics.set(guest.type, String(guest.vmid), nic, {firewall: '1'})
    return plan.asyncAndThen((planned) => planned.apply({deadline: awakeTime(this.clock) + 60_000}))
  }
}

const isSame = (rule: Entry, {dport, macro, proto, source}: Readonly<Record<string, string>>): boolean =>
  rule['direction'] === 'in' &&
  rule['action'] === 'ACCEPT' &&
  rule['enabled'] === true &&
  rule['port'] === dport &&
  rule['macro'] === macro &&
  rule['protocol'] === proto &&
  storedAddress(String(rule['source'] ?? '')) === storedAddress(source ?? '') &&
  rule['destination'] === undefined

/** `443/tcp` -> `{proto: 'tcp', dport: '443'}` */
function portParameters(text: string): Result<Readonly<Record<string, string>>, Failure> {
  const [, ports, protocol = 'tcp'] = /^(\d+(?:[:,-]\d+)*)(?:\/(tcp|udp|sctp))?$/.exec(text) ?? []
  if (ports !== undefined) return ok({proto: protocol, dport: ports.replaceAll('-', ':')})
  if (/^[A-Za-z][\w-]*$/.test(text)) return ok({macro: text})
  return fail('usage', `invalid port "${text}"`, {hint: 'Use 443/tcp, 8000:8010/udp, or a service such as HTTPS'})
}
