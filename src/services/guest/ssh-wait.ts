import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {PortProbe, ProbeResult} from '../../domain/guest/network-probe.js'
import type {SshEndpoint} from '../../domain/shell/ssh-command.js'
import {pollDelay} from '../../domain/task/task.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {AddressService, type AddressRequest} from './addresses.js'
import {ProbeService} from './probe.js'
import {SilentAgentNote} from './silent-agent.js'
import {GuestProbe, isAgentSilent, PROBE_MS} from './wait-checks.js'

export interface SshWaitRequest {
  readonly filter: AddressRequest
  /** True to give the agent time to start even if the port is open, because only the agent can show a first boot. */
  readonly prefersAgent: boolean
  /** True to wait for a booting guest until the deadline, even if its boot takes longer than five minutes. */
  readonly untilDeadline: boolean
  /** Where ssh would connect for an address; undefined if the user has set a proxy, or if that is unknown. */
  endpointOf(address: string): Promise<SshEndpoint | undefined>
  /** Set if ssh connects through a jump host. */
  readonly jumpProbe?: PortProbe | undefined
}

/** What a booting guest still lacks. */
interface Missing {
  readonly text: string
  readonly isAgentSilent: boolean
  /** The probe of the SSH port, if that is what is missing. */
  readonly port?: ProbeResult
}

/** A guest with this uptime is no longer treated as booting. */
const BOOT_SECONDS = 5 * 60
/** How long a VM with a static address gets to start its agent. */
const AGENT_START_SECONDS = 60
/** A container starts within seconds. If its port is still closed at this uptime, it probably has no SSH server. */
const CONTAINER_SSHD_SECONDS = 40
/** How long an address may be unreachable before the network is blamed, and no longer the boot. */
const UNREACHABLE_MS = 8000

function unreachableHint({type, vmid}: GuestRef, {jumpProbe}: SshWaitRequest): Prose {
  if (jumpProbe !== undefined) return "Check the guest's firewall, and that the node has a route to the guest's subnet"

  const command = homelab`proxmox ${type === 'lxc' ? 'lxc' : 'vm'} ssh ${vmid} --jump`
  return prose`If this machine has no route to the guest, as over a VPN, set ssh.jump in the context, or connect through the node: ${command}`
}

function unreachableText(guest: GuestRef, request: SshWaitRequest, seen: string | undefined): Prose {
  return prose`${guestLabel(guest)} is running, but ${seen}. ${unreachableHint(guest, request)}`
}

/** Names the ways into a container that need no SSH server in it. */
function noSshServerHint({vmid}: GuestRef): Prose {
  return prose`Many container templates have no SSH server. Use: ${homelab`proxmox lxc console ${vmid}`} or ${homelab`proxmox lxc exec ${vmid} -- sh`}`
}

/** Waits until a guest that is booting accepts SSH logins. It never logs in, because failed attempts can get a client banned. */
export class SshWaitService extends Service {
  private readonly addresses = this.pve.service(AddressService)
  private readonly network = this.pve.service(ProbeService)
  private readonly agent = this.pve.service(GuestProbe)

  /**
   * Succeeds when the guest is ready, and also if it is not booting, so that the connection reports what is wrong.
   * Fails with `timeout` or `interrupted`, and passes on failures that a finished boot would not fix.
   */
  wait(guest: GuestRef, request: SshWaitRequest, options: WaitOptions): Promise<Result<void, Failure>> {
    const {clock} = this
    const {deadline, signal} = options
    const agentNote = new SilentAgentNote(guest, clock, options)
    let missing: Missing | undefined
    let unreachableSince: number | undefined
    let isNoted = false

    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      const current = await this.guests.current(guest)
      if (current.isErr()) return err(current.error)

      const {status, uptimeSeconds = 0} = current.value
      const isBooting = uptimeSeconds < BOOT_SECONDS || (missing !== undefined && request.untilDeadline)
      if (status !== 'running' || !isBooting) return ok()

      const checkedAt = awakeTime(clock)
      const checked = await this.check(guest, uptimeSeconds, request, options)
      if (signal?.aborted === true) return undefined
      if (checked.isErr()) return err(checked.error)

      missing = checked.value
      if (missing === undefined) return ok()

      agentNote.record(missing.isAgentSilent)

      // Until its agent starts, a VM may not have configured its static address.
      const isUp = !missing.isAgentSilent || uptimeSeconds >= AGENT_START_SECONDS
      unreachableSince = isUp && missing.port?.isUnreachable === true ? (unreachableSince ?? checkedAt) : undefined
      const isCutOff = unreachableSince !== undefined && awakeTime(clock) - unreachableSince >= UNREACHABLE_MS
      if (isCutOff && !isNoted) options.onNote?.(unreachableText(guest, request, missing.port?.seen))

      isNoted ||= isCutOff
      const state = unreachableSince === undefined ? 'booting' : 'running'
      options.onStep?.({text: `${guest.name ?? guest.vmid} is ${state}: wait for ${missing.text}`})
      return undefined
    }

    const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> => {
      if (why === 'interrupted') return fail(why, `interrupted while waiting for ${guestLabel(guest)}`)

      const hint = 'Use a longer --timeout, or connect immediately with --no-wait'
      const message = `timed out waiting for ${guestLabel(guest)}; still missing: ${missing?.text}`
      if (missing?.port?.isUnreachable === true) {
        return fail(why, message, {
          hint: prose`${unreachableHint(guest, request)}. If it is still booting, use a longer --timeout`,
        })
      }

      return fail(why, message, {hint: guest.type === 'lxc' ? prose`${hint}. ${noSshServerHint(guest)}` : hint})
    }

    return until(poll, {clock, deadline, signal, late, pauseMs: pollDelay})
  }

  /** After ssh has failed, returns the cause and its remedy, if a probe of the port shows them. */
  async diagnose(
    guest: GuestRef,
    address: string,
    request: SshWaitRequest,
    signal: AbortSignal,
  ): Promise<Prose | undefined> {
    const port = await this.probe(address, request, signal)
    if (signal.aborted) return undefined
    if (port.isErr()) return joinProse([port.error.message, port.error.hint], '\n')
    if (port.value === undefined || port.value.ok) return undefined
    if (port.value.isUnreachable === true) return unreachableText(guest, request, port.value.seen)
    return guest.type === 'lxc'
      ? prose`${guestLabel(guest)} does not accept SSH connections. ${noSshServerHint(guest)}`
      : undefined
  }

  private async probe(
    address: string,
    request: SshWaitRequest,
    signal: AbortSignal | undefined,
  ): Promise<Result<ProbeResult | undefined, Failure>> {
    const endpoint = await request.endpointOf(address)
    if (endpoint === undefined) return ok(undefined)
    return this.network.tcp(endpoint.host, endpoint.port, defined({timeoutMs: PROBE_MS, signal}), request.jumpProbe)
  }

  private check(
    guest: GuestRef,
    uptimeSeconds: number,
    request: SshWaitRequest,
    options: WaitOptions,
  ): ResultAsync<Missing | undefined, Failure> {
    const {addresses, agent} = this
    return this.steps<Missing | undefined>(async function* () {
      const found = await addresses.find(guest, request.filter)
      if (found.isErr() && isAgentSilent(found.error)) return ok({text: 'the guest agent', isAgentSilent: true})

      const {addresses: candidates, insteadOf, source} = yield* found
      const [first] = candidates
      if (first === undefined) return ok({text: 'an IP address', isAgentSilent: false})

      const isSilent = insteadOf !== undefined && isAgentSilent(insteadOf)
      const probed = await this.probe(first.address, request, options.signal)
      // The jump host may only need a password or the confirmation of its key, which the real connection can ask for.
      const port = request.jumpProbe === undefined ? yield* probed : probed.unwrapOr(undefined)
      const isOverdue = guest.type === 'lxc' && uptimeSeconds >= CONTAINER_SSHD_SECONDS && !request.untilDeadline
      if (port?.ok === false && !isOverdue) return ok({text: `SSH (${port.seen})`, isAgentSilent: isSilent, port})

      const waitsForAgent = port === undefined || request.prefersAgent
      if (waitsForAgent && isSilent && uptimeSeconds < AGENT_START_SECONDS) {
        return ok({text: 'the guest agent', isAgentSilent: true})
      }

      if (source !== 'agent') return ok(undefined)

      // pam_nologin refuses logins until systemd removes this message, which happens after cloud-init has installed the
      // keys. The check is optional, because the login or the agent may not allow commands.
      const nologin = await agent.run(guest, ['cat', '/run/nologin'], options)
      const refusesLogins = nologin.isOk() && nologin.value.stdout !== ''
      return ok(refusesLogins ? {text: 'logins to be allowed', isAgentSilent: false} : undefined)
    })
  }
}
