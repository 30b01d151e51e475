import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {storedAddress} from '../../domain/entry/cidr.js'
import type {Entry} from '../../domain/entry/kind.js'
import {FIREWALL_OPTIONS, RULE} from '../../domain/entry/network.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestRef, guestNameOrId, type Guest, type GuestRef} from '../../domain/guest.js'
import {homelab, type Prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {EntryService} from '../entry/entries.js'
import {PlaceService} from '../entry/place.js'
import {GuestService} from '../lookup/guests.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {NicService} from './nics.js'

/** A disabled firewall that would make the rule ineffective. */
interface FirewallGap {
  readonly missing: 'cluster' | 'guest' | 'nic'
  readonly message: string
  /** The command that enables the firewall. */
  readonly fix: Prose
}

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
  private readonly places = this.pve.service(PlaceService)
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
    const found = await this.places.firewall({guest: String(guest.vmid)}, true)
    if (found.isErr()) return err(found.error)

    const place = found.value
    const rules = await this.entries.list(RULE, place)
    if (rules.isErr()) return err(rules.error)

    const gaps = await this.gaps(guest)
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
    const steps: Step[] = enable ? gaps.value.map(({step}) => step) : []
    return ok(
      makePlan<OpenPort, OpenPort>({
        preview: result(gaps.value.map(({gap}) => gap)),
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
            .map(() => result(enable ? [] : gaps.value.map(({gap}) => gap))),
      }),
    )
  }

  /** Disabled firewalls, from the guest to the cluster, with the changes that enable them. */
  private async gaps(guest: Guest): Promise<Result<{readonly gap: FirewallGap; readonly step: Step}[], Failure>> {
    const name = guestNameOrId(guest)
    const command = guest.type === 'lxc' ? 'lxc' : 'vm'
    const nics = await this.nics.list(guest)
    if (nics.isErr()) return err(nics.error)

    const gaps = nics.value
      .filter(({firewall}) => !firewall)
      .map(({key: nic}) => ({
        gap: {
          missing: 'nic' as const,
          message: `the firewall is off for ${nic} of ${name}`,
          fix: homelab`proxmox ${command} nic set ${name} ${nic} --firewall`,
        },
        step: () => this.switchOnNic(guest, nic),
      }))
    const levels = [
      {
        missing: 'guest',
        message: `the firewall of ${name} is off`,
        choice: {guest: String(guest.vmid)},
        flags: ['--guest', name],
      },
      {missing: 'cluster', message: 'the firewall of the cluster is off', choice: {}, flags: []},
    ] as const
    const all: {gap: FirewallGap; step: Step}[] = gaps
    for (const {choice, flags, message, missing} of levels) {
      const place = await this.places.firewall(choice)
      if (place.isErr()) return err(place.error)

      const options = await this.entries.show(FIREWALL_OPTIONS, place.value, '')
      if (options.isErr()) return err(options.error)
      if (options.value['enabled'] === true) continue

      all.push({
        gap: {missing, message, fix: homelab`proxmox firewall options set ${flags} --enabled`},
        step: async () =>
          (await this.entries.planSet(FIREWALL_OPTIONS, place.value, '', {parameters: {enable: '1'}})).asyncAndThen(
            (plan) => plan.apply({deadline: Number.POSITIVE_INFINITY}),
          ),
      })
    }

    return ok(all)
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
