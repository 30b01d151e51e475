import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {SshEndpoint} from '../../domain/shell/ssh-command.js'
import {pollDelay} from '../../domain/task/task.js'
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
  /** Where ssh would connect for an address; undefined if it uses a proxy, or if that is unknown. */
  endpointOf(address: string): Promise<SshEndpoint | undefined>
}

/** What a booting guest still lacks. */
interface Missing {
  readonly text: string
  readonly isAgentSilent: boolean
}

/** A guest with this uptime is no longer treated as booting. */
const BOOT_SECONDS = 5 * 60
/** How long a VM with a static address gets to start its agent. */
const AGENT_START_SECONDS = 60
/** A container starts within seconds. If its port is still closed at this uptime, it probably has no SSH server. */
const CONTAINER_SSHD_SECONDS = 40

/** Names the ways into a container that need no SSH server in it. */
export function noSshServerHint({vmid}: GuestRef): string {
  return `Many container templates have no SSH server. Use "homelab proxmox lxc console ${vmid}" or "homelab proxmox lxc exec ${vmid} -- sh"`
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

    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      const current = await this.guests.current(guest)
      if (current.isErr()) return err(current.error)
      const {status, uptimeSeconds = 0} = current.value
      const isBooting = uptimeSeconds < BOOT_SECONDS || (missing !== undefined && request.untilDeadline)
      if (status !== 'running' || !isBooting) return ok()

      const checked = await this.check(guest, uptimeSeconds, request, options)
      if (signal?.aborted === true) return undefined
      if (checked.isErr()) return err(checked.error)
      missing = checked.value
      if (missing === undefined) return ok()
      agentNote.record(missing.isAgentSilent)
      options.onStep?.({text: `${guest.name ?? guest.vmid} is booting: wait for ${missing.text}`})
      return undefined
    }

    const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> => {
      if (why === 'interrupted') return fail(why, `interrupted while waiting for ${guestLabel(guest)}`)
      const hint = 'Use a longer --timeout, or connect immediately with --no-wait'
      return fail(why, `timed out waiting for ${guestLabel(guest)}; still missing: ${missing?.text}`, {
        hint: guest.type === 'lxc' ? `${hint}. ${noSshServerHint(guest)}` : hint,
      })
    }

    return until(poll, {clock, deadline, signal, late, pauseMs: pollDelay})
  }

  /** True if nothing accepts connections where ssh would connect for an address. False if that cannot be checked. */
  async isPortClosed(address: string, request: SshWaitRequest): Promise<boolean> {
    const endpoint = await request.endpointOf(address)
    if (endpoint === undefined) return false
    const port = await this.network.tcp(endpoint.host, endpoint.port, {timeoutMs: PROBE_MS})
    return port.isOk() && !port.value.ok
  }

  private check(
    guest: GuestRef,
    uptimeSeconds: number,
    request: SshWaitRequest,
    options: WaitOptions,
  ): ResultAsync<Missing | undefined, Failure> {
    const {addresses, agent, network} = this
    return safeTry<Missing | undefined, Failure>(async function* () {
      const found = await addresses.find(guest, request.filter)
      if (found.isErr() && isAgentSilent(found.error)) return ok({text: 'the guest agent', isAgentSilent: true})
      const {addresses: candidates, insteadOf, source} = yield* found
      const [first] = candidates
      if (first === undefined) return ok({text: 'an IP address', isAgentSilent: false})

      const isSilent = insteadOf !== undefined && isAgentSilent(insteadOf)
      const endpoint = await request.endpointOf(first.address)
      if (endpoint !== undefined) {
        const limits = defined({timeoutMs: PROBE_MS, signal: options.signal})
        const port = yield* await network.tcp(endpoint.host, endpoint.port, limits)
        const isOverdue = guest.type === 'lxc' && uptimeSeconds >= CONTAINER_SSHD_SECONDS && !request.untilDeadline
        if (!port.ok && !isOverdue) return ok({text: `SSH (${port.seen})`, isAgentSilent: isSilent})
      }

      const waitsForAgent = endpoint === undefined || request.prefersAgent
      if (waitsForAgent && isSilent && uptimeSeconds < AGENT_START_SECONDS)
        return ok({text: 'the guest agent', isAgentSilent: true})

      if (source !== 'agent') return ok(undefined)
      // pam_nologin refuses logins until systemd removes this message, which happens after cloud-init has installed the
      // keys. The check is optional, because the login or the agent may not allow commands.
      const nologin = await agent.run(guest, ['cat', '/run/nologin'], options)
      const refusesLogins = nologin.isOk() && nologin.value.stdout !== ''
      return ok(refusesLogins ? {text: 'logins to be allowed', isAgentSilent: false} : undefined)
    })
  }
}
