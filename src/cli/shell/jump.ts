import {Flags} from '@oclif/core'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {PortProbe} from '../../domain/guest/network-probe.js'
import {nodeSshHint, sshLabel, type JumpHost, type SshSettings} from '../../domain/shell/ssh-command.js'
import {forwardingProblem} from '../../domain/shell/ssh-messages.js'
import {lastErrorLines} from '../../domain/text/lines.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import type {Pve} from '../../repositories/pve.js'
import {JumpHostService} from '../../services/shell/jump-host.js'
import type {Runtime} from '../process/runtime.js'
import {Ssh} from './ssh.js'

export const jumpFlag = {
  jump: Flags.boolean({
    allowNo: true,
    description:
      "Connect through the node at the login's address, for example over a VPN. Default: ssh.jump in the context.",
  }),
}

/** The members of `BaseCommand` that this file uses. Importing the class would create a cycle. */
interface Caller {
  readonly runtime: Runtime
  pve(): Promise<Pve>
  settings(): Promise<{readonly ssh?: SshSettings}>
}

/** Time for the login to the jump host, in addition to the limit of a probe. */
const LOGIN_MS = 10_000

/** The jump host that `--jump` or else the context asks for, if any. Fails like `JumpHostService.find`. */
export async function jumpHostOf(caller: Caller, flag?: boolean): Promise<Result<JumpHost | undefined, Failure>> {
  const {ssh = {}} = await caller.settings()
  if ((flag ?? ssh.jump) !== true) return ok(undefined)
  return (await caller.pve()).service(JumpHostService).find(ssh, caller.runtime.platform)
}

/**
 * Returns a probe that lets the jump host connect to a port. It never prompts, and fails with `unreachable` if the jump
 * host refuses the login or the forwarding. A failure is final, because repeated attempts can get a client banned.
 */
export function probeThrough(caller: Caller, jump: JumpHost): PortProbe {
  let failed: Failure | undefined
  return async (host, port, {signal, timeoutMs}) => {
    if (failed !== undefined) return err(failed)

    const ssh = new Ssh(caller.runtime, await caller.pve())
    const address = `${host.includes(':') ? `[${host}]` : host}:${port}`
    const probed = await withTimeLimit(timeoutMs + LOGIN_MS, (limit) => forward(ssh, jump, address, limit), signal)
    if (probed.isErr()) failed = probed.error
    return probed
  }
}

/** The probe through the jump host of the context, if it has one. */
export async function contextProbe(caller: Caller): Promise<Result<PortProbe | undefined, Failure>> {
  return (await jumpHostOf(caller)).map((jump) => jump && probeThrough(caller, jump))
}

async function forward(ssh: Ssh, jump: JumpHost, address: string, signal: AbortSignal): ReturnType<PortProbe> {
  let hasAnswered = false
  const end = await ssh.run(jump, {
    batch: true,
    // ssh gives the reason for a failed forwarding only at this level, and not over a shared connection.
    config: {LogLevel: 'INFO', ControlPath: 'none'},
    more: ['-W', address],
    onlyForwards: true,
    stdin: 'none',
    async stdout() {
      hasAnswered = true
    },
    stderr: 'keep',
    signal,
  })
  if (end.isErr()) return err(end.error)

  const silence = {ok: false, seen: `${address} cannot be reached from ${jump.host}`, isUnreachable: true}
  if (signal.aborted && !hasAnswered) return ok(silence)
  if (hasAnswered || end.value.exitCode === 0) return ok({ok: true, seen: `${address} accepts connections`})

  const said = lastErrorLines(Buffer.from(end.value.stderr).toString())
  const problem = forwardingProblem(said)
  if (problem === 'refused') return ok({ok: false, seen: `${address} refuses connections`})
  if (problem === 'unreachable') return ok(silence)
  return fail('unreachable', `cannot connect through ${sshLabel(jump)} without a prompt: ${said}`, {
    hint: nodeSshHint('NODE', jump),
  })
}
