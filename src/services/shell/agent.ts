import {err, errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {FailureReason} from '../../domain/failure-details.js'
import {failure, hasReason, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {LIMITS} from '../../domain/limits.js'
import type {AgentReplies, AgentQuery, TrimmedPath} from '../../domain/shell/agent-answers.js'
import {namedScript} from '../../domain/shell/script-name.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import {byteText} from '../../domain/text/bytes.js'
import {agentCommand} from '../../domain/text/shell-words.js'
import {awakeTime} from '../../domain/time/clock.js'
import {isResponseAborted} from '../../repositories/failure.js'
import {AgentRepository, type CommandState} from '../../repositories/guest/agent.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {checkDeadline, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

interface CommandRequest {
  /** The program and its arguments; no shell is involved. */
  readonly command: readonly string[]
  /** Input on stdin; default: none. */
  readonly input?: Uint8Array
}

/** Result of a command: an exit code or a signal. */
export interface CommandEnd extends Omit<CommandState, 'exited'> {
  /** Process ID in the guest. */
  readonly pid: number
}

const SHELL = '/bin/sh'
/** First interval between polls, in ms. It increases, so that short commands return quickly, and long ones cause few requests. */
const FIRST_POLL_MS = 40
const MAX_POLL_MS = 2000
/** How long to retry while the agent is busy or cannot be reached. */
const UNRESPONSIVE_MS = 30_000
const SILENT: readonly FailureReason[] = ['agent-fell-silent', 'agent-not-answering', 'lost', 'not-connected', 'proxy']

/** Sends commands to the guest agents of VMs. */
export class AgentService extends Service {
  private readonly agent = this.pve.repository(AgentRepository)
  private readonly releases = this.pve.service(ReleaseGate)

  query<Question extends AgentQuery>(vm: Guest, question: Question): ResultAsync<AgentReplies[Question], Failure> {
    return this.on(vm, (now) => this.agent.query(now, question))
  }

  /** Succeeds if the agent responds. */
  ping(vm: Guest): ResultAsync<unknown, Failure> {
    return this.on(vm, (now) => this.agent.sendCommand(now, 'ping'))
  }

  /** Starts a shutdown of the guest, without waiting for it. */
  shutdown(vm: Guest): ResultAsync<unknown, Failure> {
    return this.on(vm, (now) => this.agent.sendCommand(now, 'shutdown'))
  }

  trim(vm: Guest): ResultAsync<TrimmedPath[], Failure> {
    return this.on(vm, (now) => this.agent.trim(now))
  }

  isFrozen(vm: Guest): ResultAsync<boolean, Failure> {
    return this.on(vm, (now) => this.agent.isFrozen(now))
  }

  /** Freezes or thaws the file systems of a VM; `changed: false` if they already are in that state. */
  freeze(vm: Guest, frozen: boolean): ResultAsync<{readonly changed: boolean; readonly fileSystems?: number}, Failure> {
    return this.isFrozen(vm).andThen((already) =>
      already === frozen
        ? okAsync({changed: false})
        : this.on(vm, (now) => this.agent.sendCommand(now, frozen ? 'fsfreeze-freeze' : 'fsfreeze-thaw')).map(
            (count) => ({
              changed: true,
              ...(typeof count === 'number' && {fileSystems: count}),
            }),
          ),
    )
  }

  /**
   * Runs a command in a VM, and waits for its end.
   * @returns `usage` for too much input, before anything is sent; `timeout` or `interrupted` with the process ID while the
   * command is still running; `outcome-unknown` if it was started, but its result cannot be read
   */
  exec(vm: Guest, request: CommandRequest, waitOptions: WaitOptions): ResultAsync<CommandEnd, Failure> {
    if ((request.input?.length ?? 0) > LIMITS.agentInputBytes) return errAsync(tooMuchInput())

    const input = request.input === undefined || request.input.length === 0 ? undefined : byteText(request.input)
    return this.releases
      .release()
      .map((release) => wordsFor(release, request.command))
      .andThen((command) => this.on(vm, (now) => this.agent.start(now, command, input)))
      .orElse((failed) =>
        isResponseAborted(failed)
          ? new ResultAsync(this.explain(vm, request.command[0], failed, waitOptions))
          : errAsync(failed),
      )
      .mapErr((failed) => (agentCommand(request.command)[0] === SHELL ? withShellHint(failed, vm) : failed))
      .mapErr((failed) => (failed.details?.reason === 'agent-fell-silent' ? withUnknownOutcome(failed) : failed))
      .andThen((pid) => new ResultAsync(this.end(vm, pid, waitOptions)))
  }

  /** Calls the agent on the VM's present node. Failures contain a command that solves the problem. */
  on<T>(vm: Guest, call: (vm: Guest) => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    return followingMigration(this.cluster, vm, call).mapErr((failed) => withRemedy(failed, vm))
  }

  /**
   * Checks with a shell in the guest whether a program is missing. The agent's own error for that contains typographic
   * quotes, which truncate the response.
   */
  private async explain(
    vm: Guest,
    program = '',
    failed: Failure,
    waitOptions: WaitOptions,
  ): Promise<Result<never, Failure>> {
    if (program === SHELL) return err(failed)

    const script = namedScript('find-program', 'command -v "$0" > /dev/null')
    const lookup = await this.exec(vm, {command: [SHELL, '-c', script, program]}, waitOptions)
    return err(lookup.isOk() && lookup.value.exitCode !== 0 ? noSuchProgram(vm, program) : failed)
  }

  private async end(vm: Guest, pid: number, waitOptions: WaitOptions): Promise<Result<CommandEnd, Failure>> {
    let heard = awakeTime(this.clock)
    for (let attempt = 0; ; attempt++) {
      const delay = waitOptions.pollIntervalMs ?? Math.min(MAX_POLL_MS, FIRST_POLL_MS * 1.5 ** attempt)
      await this.clock.sleep(delay, waitOptions.signal)
      const waitFailure = checkDeadline(waitOptions, this.clock, `process ${pid} in ${guestLabel(vm)}`)
      if (waitFailure !== undefined) return err(goesOn(waitFailure, vm, pid))

      const state = await this.on(vm, (now) => this.agent.state(now, pid))
      reportAnswer(waitOptions, `${vm.vmid}:${pid}`, state)
      if (state.isOk()) {
        heard = awakeTime(this.clock)
        const {exited, ...rest} = state.value
        if (exited) return ok({pid, ...rest})
      } else if (state.error.kind === 'interrupted' || waitOptions.signal?.aborted === true) {
        return err(goesOn(failure('interrupted', `interrupted while waiting for process ${pid}`), vm, pid))
      } else if (!hasReason(state.error, SILENT) || awakeTime(this.clock) - heard > UNRESPONSIVE_MS) {
        return err(unknownResult(state.error, vm, pid))
      }
    }
  }
}

/** Before 8.0, a command is sent as one text, with a NUL after each word. */
function wordsFor(release: string, words: readonly string[]): readonly string[] | string {
  const command = agentCommand(words)
  return compareReleases(release, '8.0') >= 0 ? command : command.map((word) => `${word}\0`).join('')
}

function noSuchProgram({node, vmid, ...vm}: Guest, program: string): Failure {
  return failure('command-not-found', `cannot run ${program} in ${guestLabel({vmid, ...vm})}: no such program`, {
    hint: 'Pipes, variables and built-in commands need --shell',
    details: {reason: 'no-such-program', vmid, node},
  })
}

/** Explains why the shell itself could not be started. */
function withShellHint(failed: Failure, vm: Guest): Failure {
  if (failed.kind !== 'command-not-found' && !isResponseAborted(failed)) return failed

  const onWindows = homelab`proxmox vm exec ${vm.name ?? vm.vmid} -- cmd.exe /c COMMAND`
  return {
    ...failed,
    hint: prose`The VM needs ${SHELL} for --shell, and for empty or non-ASCII arguments. For Windows, name its shell: ${onWindows}`,
  }
}

function tooMuchInput(): Failure {
  return failure('usage', 'the input is larger than 64 KiB, the limit of the guest agent', {
    hint: prose`Copy it into the guest first: ${homelab`proxmox vm file push`}, or use: ${homelab`proxmox vm ssh`}`,
    details: {reason: 'input-too-large', maxBytes: LIMITS.agentInputBytes},
  })
}

function withUnknownOutcome(failed: Failure): Failure {
  return {...failed, kind: 'outcome-unknown', message: `${failed.message}. The command may be running`}
}

function goesOn(gone: Failure, vm: Guest, pid: number): Failure {
  const name = vm.name ?? vm.vmid
  return {
    ...gone,
    message: `${gone.message}; it keeps running in the guest`,
    hint: prose`To check it: ${homelab`proxmox vm exec ${name} -- ps -fp ${pid}`}. To stop it: ${homelab`proxmox vm exec ${name} -- kill ${pid}`}`,
    details: {...gone.details, vmid: vm.vmid, node: vm.node, pid},
  }
}

function unknownResult(failed: Failure, vm: Guest, pid: number): Failure {
  return failure(
    'outcome-unknown',
    `process ${pid} was started in ${guestLabel(vm)}, but its result is unknown: ${failed.message}`,
    {
      hint: 'The guest or its agent was restarted. Check the effects of the command in the guest',
      details: {...failed.details, vmid: vm.vmid, node: vm.node, pid},
    },
  )
}

/** Adds a hint to an agent failure, with the command that fixes it. */
export function withRemedy(failed: Failure, vm: Pick<Guest, 'name' | 'vmid'>): Failure {
  const name = vm.name ?? vm.vmid
  switch (failed.details?.reason) {
    case 'not-running':
      return {...failed, hint: prose`Start it first: ${homelab`proxmox vm start ${name}`}`}
    case 'agent-not-configured':
      return {
        ...failed,
        hint: prose`Install qemu-guest-agent in the guest, and enable it: ${homelab`proxmox vm set ${name} agent=1`}. Then restart the VM: ${homelab`proxmox vm reboot ${name}`}`,
      }

    case 'agent-frozen':
      return {...failed, hint: prose`To thaw them: ${homelab`proxmox vm agent fsfreeze thaw ${name}`}`}
    case 'agent-not-answering':
    case 'agent-fell-silent':
      return {
        ...failed,
        hint: prose`If the VM is still booting: ${homelab`proxmox vm wait ${name} --for agent`}. If it is paused: ${homelab`proxmox vm resume ${name}`}. Otherwise qemu-guest-agent is not installed in the guest, does not run or hangs. Log in: ${homelab`proxmox vm console ${name}`}, and start it: ${runOn('guest', String(name))`systemctl restart qemu-guest-agent`}`,
      }

    default:
      return failed
  }
}
