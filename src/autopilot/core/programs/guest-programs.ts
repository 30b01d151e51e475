import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {LIMITS} from '../../../domain/limits.js'
import {containerNotRunning} from '../../../domain/shell/container-not-running.js'
import {nodeCommand, type NodeCommand} from '../../../domain/shell/node-commands.js'
import type {NodeTarget} from '../../../domain/shell/ssh-command.js'
import {lastErrorLines} from '../../../domain/text/lines.js'
import type {Pve} from '../../../repositories/pve.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {Service} from '../../../services/service.js'
import {AgentService} from '../../../services/shell/agent.js'
import type {Autopilot, NodeRoute} from '../autopilot.js'
import type {Program, Programs} from './program.js'

/** The settings needed to run programs in guests. */
export interface GuestAccess {
  /** Programs in containers are run over SSH to their node. */
  readonly nodeRoute: NodeRoute
  readonly programs: Programs
  readonly waitOptions: () => WaitOptions
}

/**
 * Time limit for any program that runs in a guest. It has to be long enough for updates, whose steps also have shorter
 * limits of their own.
 */
const TIMEOUT_MS = 3_600_000

export function guestAccess({installation, programs}: Autopilot): GuestAccess {
  return {programs, nodeRoute: installation.nodeRoute, waitOptions: () => installation.waitOptions(TIMEOUT_MS)}
}

/** Runs programs as root in guests: in VMs through the guest agent, in containers through SSH to their node. */
export class GuestPrograms extends Service {
  private readonly agent = this.pve.service(AgentService)

  constructor(
    pve: Pve,
    private readonly access: GuestAccess,
  ) {
    super(pve)
  }

  /** Runs a program, and returns its output if it succeeds. */
  async run(guest: Guest, words: readonly string[]): Promise<Result<string, Failure>> {
    if (guest.type === 'lxc') return this.inContainer(guest, words)

    const ended = await this.agent.exec(guest, {command: words}, this.access.waitOptions())
    return ended.andThen(({exitCode, stderr, stdout}) => {
      if (exitCode === 0) return ok(textOf(stdout))

      const lastErrors = lastErrorLines(textOf(stderr))
      return fail(
        'task-failed',
        `a command in ${guestLabel(guest)} failed${lastErrors === '' ? '' : `: ${lastErrors}`}`,
        {details: {program: words[0], exitCode, stderr: lastErrors}},
      )
    })
  }

  /** Runs a command as root on a node over SSH, and returns its output. */
  onNode(node: string, words: NodeCommand): ResultAsync<string, Failure> {
    const {nodeRoute, programs} = this.access
    return nodeRoute(this.pve, node).andThen(
      (target) => new ResultAsync(programs.run(asRoot(target, words), {mostBytes: LIMITS.guestProgramOutputBytes})),
    )
  }

  private async inContainer(guest: Guest, words: readonly string[]): Promise<Result<string, Failure>> {
    const result = await this.onNode(guest.node, nodeCommand('runInContainer', guest.vmid, ...words))
    if (result.isOk() || result.error.kind !== 'unreachable') return result

    // If the container is stopped, `pct` exits with the same code that ssh uses for a failed connection.
    const status = await this.guests.status(guest).unwrapOr(undefined)
    return status === 'stopped' ? err(containerNotRunning({...guest, status})) : result
  }
}

/** Returns a program that runs as root on a node. */
export function asRoot({host, user, ...route}: NodeTarget, words: NodeCommand): Program {
  const [command = '', ...args] = user === 'root' ? words : ['sudo', ...words]
  return {command, args, host: {destination: `${user}@${host}`, ...route}}
}

function textOf(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('utf8')
}
