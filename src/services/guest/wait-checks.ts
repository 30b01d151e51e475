import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {CLOUD_INIT_STATUS, cloudInitVerdict} from '../../domain/guest-config/cloud-init-status.js'
import type {Guest} from '../../domain/guest.js'
import type {AddressFilter, GuestAddress} from '../../domain/guest/address.js'
import type {CurrentGuestStatus} from '../../domain/guest/current-status.js'
import type {ProbeLimits, ProbeResult} from '../../domain/guest/network-probe.js'
import {met, NO_AGENT, pending, type ConditionVerdict, type WaitCondition} from '../../domain/guest/wait-condition.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import {NodeLimit} from '../operation/node-limit.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {AgentService} from '../shell/agent.js'
import {AddressService} from './addresses.js'
import {ProbeService} from './probe.js'

/** Result of a program in a guest. */
export interface ProgramResult {
  readonly exitCode: number
  readonly stdout: string
}

/** Failures that a retry cannot fix. */
export const FATAL: ReadonlySet<Failure['kind']> = new Set<Failure['kind']>([
  'authentication',
  'certificate-changed',
  'certificate-untrusted',
  'not-supported',
  'permission',
  'usage',
])

/** Time limit for programs that only read information. */
const MAX_MS = 15_000

/** Queries a guest for more than its status. */
export class GuestProbe extends Service {
  private readonly agent = this.pve.service(AgentService)

  /** Checks that the agent responds by reading its version. Unlike a ping this is a GET request, which can be repeated if the response is lost. */
  ping(guest: GuestRef): ResultAsync<unknown, Failure> {
    return this.agent.query(running(guest), 'info')
  }

  /** The matching addresses, the most useful first; empty while the guest has none. */
  addresses(guest: GuestRef, request: AddressFilter = {}): ResultAsync<readonly GuestAddress[], Failure> {
    return this.pve
      .service(AddressService)
      .find(guest, request)
      .map(({addresses}) => addresses)
  }

  /** Runs a program with the guest agent, and waits for its end. */
  run(guest: GuestRef, command: readonly string[], waitOptions: WaitOptions): ResultAsync<ProgramResult, Failure> {
    const deadline = Math.min(waitOptions.deadline, awakeTime(this.clock) + MAX_MS)
    return this.agent
      .exec(running(guest), {command}, {...waitOptions, deadline})
      .map(({exitCode = -1, stdout}) => ({exitCode, stdout: new TextDecoder().decode(stdout)}))
  }
}

/** Treats the guest as running, because only running guests are queried. */
export function running(guest: GuestRef): Guest {
  return {status: 'running', template: false, tags: [], ...guest}
}

/** Time limit for one connection to a guest. */
export const PROBE_MS = 3000

/** Checks conditions that cannot be decided with a guest's status. */
export class GuestChecks extends Service {
  private readonly finder = this.pve.service(GuestProbe)
  private readonly probe = this.pve.service(ProbeService)
  private readonly limit = new NodeLimit()

  /** Checks several conditions of a guest. Values that they have in common are read only once. */
  at(
    guest: GuestRef,
    now: CurrentGuestStatus,
    waitOptions: WaitOptions,
    request?: AddressFilter,
  ): {judge(condition: WaitCondition): Promise<Failure | ConditionVerdict>} {
    let addresses: Promise<Result<readonly GuestAddress[], Failure>> | undefined
    const found = (): Promise<Result<readonly GuestAddress[], Failure>> =>
      (addresses ??= this.limit.run(guest.node, () => this.finder.addresses(guest, request)))
    const lacksAgentReply = (all: readonly GuestAddress[]): boolean =>
      now.agentEnabled === true && all.some(({source}) => source === 'config')
    return {
      judge: async (condition) => {
        switch (condition.kind) {
          case 'agent': {
            const answer = await this.limit.run(guest.node, () => this.finder.ping(guest))
            return answer.match(() => met('it answers'), unseen)
          }

          case 'cloud-init': {
            const run = (): ResultAsync<ProgramResult, Failure> =>
              this.finder.run(guest, CLOUD_INIT_STATUS, waitOptions)
            const answer = await this.limit.run(guest.node, run)
            return answer.match(
              ({stdout}) => cloudInitVerdict(stdout),
              (why) => cloudInitUnseen(guest, why),
            )
          }

          case 'ip4':
          case 'ip6': {
            const family = condition.kind === 'ip4' ? 4 : 6
            return (await found()).match((all) => {
              // Static addresses of the configuration do not count, because only the guest knows whether it really uses them.
              const [first] = all.filter((entry) => entry.family === family && entry.source !== 'config')
              if (first !== undefined) return met(first.address)
              return {...pending('it has no such address'), isAgentSilent: lacksAgentReply(all)}
            }, unseen)
          }

          case 'tcp': {
            const host = hostIn(await found())
            if (host.isErr()) return host.error

            const jump = (await this.pve.externalNetwork.jumpProbe?.()) ?? ok(undefined)
            if (jump.isErr()) return jump.error

            const probed = await this.probe.tcp(host.value, condition.port, this.limits(waitOptions), jump.value)
            // Repeating a failed login to the jump host could get this machine banned.
            return probed.isErr() && jump.value !== undefined ? probed.error : verdict(probed)
          }

          case 'http': {
            const host = hostIn(await found())
            if (host.isErr()) return host.error

            const {path, port, scheme} = condition
            const at = host.value.includes(':') ? `[${host.value}]` : host.value
            const url = `${scheme}://${at}${port === undefined ? '' : `:${port}`}${path}`
            return verdict(await this.probe.http(url, {...this.limits(waitOptions), anyCertificate: true}))
          }

          case 'url':
            return verdict(await this.probe.http(condition.url, {...this.limits(waitOptions), anyCertificate: false}))

          case 'lock-free':
          case 'running':
          case 'stopped':
            return pending(now.status)
        }
      },
    }
  }

  private limits({deadline, signal}: WaitOptions): ProbeLimits {
    // Give the last check a minimum timeout, even at the deadline.
    const left = Math.max(500, deadline - awakeTime(this.clock))
    return {timeoutMs: Math.min(PROBE_MS, left), ...(signal !== undefined && {signal})}
  }
}

function hostIn(found: Result<readonly GuestAddress[], Failure>): Result<string, Failure | ConditionVerdict> {
  if (found.isErr()) return err(unseen(found.error))

  const [first] = found.value
  return first === undefined ? err(pending('it has no address')) : ok(first.address)
}

function unseen(why: Failure): Failure | ConditionVerdict {
  const reason = why.details?.reason
  // The requested NIC does not exist; the failure lists the existing ones.
  if (FATAL.has(why.kind) || why.details?.cards !== undefined) return why
  if (reason === 'agent-not-configured') return NO_AGENT
  return isAgentSilent(why)
    ? {...pending('the guest agent does not answer'), isAgentSilent: true}
    : pending(why.message)
}

/** True if a request failed because the guest agent is enabled, but does not answer. */
export function isAgentSilent({details}: Failure): boolean {
  return details?.reason === 'agent-not-answering' || details?.reason === 'agent-fell-silent'
}

/** True if the guest agent may not start a program, because of its own configuration or of SELinux. */
export function isAgentRestricted({details}: Failure): boolean {
  return details?.reason === 'agent-command-disabled' || details?.reason === 'program-not-executable'
}

/** Ends the wait if `cloud-init` is not installed in the guest, or if the agent may not run it. */
function cloudInitUnseen(guest: GuestRef, why: Failure): Failure | ConditionVerdict {
  const hint = prose`To wait over SSH: ${homelab`proxmox vm ssh ${guest.vmid} -- sudo cloud-init status --wait`}`
  if (isAgentRestricted(why)) return {...why, hint}
  return why.details?.reason === 'no-such-program'
    ? {
        state: 'impossible',
        seen: 'cloud-init is not installed in the guest, or SELinux hides it from the agent',
        hint,
      }
    : unseen(why)
}

function verdict(probed: Result<ProbeResult, Failure>): Failure | ConditionVerdict {
  return probed.match(({ok: good, seen}) => (good ? met(seen) : pending(seen)), unseen)
}
