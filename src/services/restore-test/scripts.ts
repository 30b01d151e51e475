import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import {lastErrorLines} from '../../domain/text/lines.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {Pve} from '../../repositories/pve.js'
import type {NodeShell} from '../node/node-shell.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {within} from '../operation/within.js'
import {AgentService} from '../shell/agent.js'
import {ContainerShellService} from '../shell/container-shell.js'

/** The time limit of a script that only asks a guest about its state. */
export const PROBE_MS = 30_000

export interface TestAccess {
  /** Used only for steps that the API does not allow. */
  readonly ssh?: NodeShell | undefined
  /** Returns the options for one step, with a new deadline. */
  readonly waitOptions: () => WaitOptions
}

/** Runs a command as root on a node, and returns its output. */
export function onNode({ssh}: TestAccess, node: string, words: NodeCommand): ResultAsync<string, Failure> {
  if (ssh === undefined) return failAsync('not-supported', 'SSH is not available')
  return new ResultAsync(Promise.resolve(ssh(node, words)))
}

/** Checks SSH to a node. Fails with `not-supported` rather than `unreachable`, because a retry rarely fixes SSH access. */
export function requireSsh(access: TestAccess, node: string, purpose: string): ResultAsync<unknown, Failure> {
  return onNode(access, node, nodeCommand('ping')).mapErr(({hint, message}) =>
    failure('not-supported', `SSH to the nodes is needed to ${purpose}: ${message}`, {
      hint: hint ?? `Allow SSH as root to ${node}, or log in as root@pam with a password`,
    }),
  )
}

/**
 * Runs a shell script as root in a test guest, and returns its output. A VM needs its guest agent. A container uses its
 * console, or else SSH to its node. Fails with `task-failed` if the script fails, with `timeout`, or with
 * `not-supported` if a container can be reached in neither way.
 */
export async function runGuestScript(
  pve: Pve,
  access: TestAccess,
  guest: Guest,
  script: string,
  limitMs?: number,
): Promise<Result<string, Failure>> {
  const options = access.waitOptions()
  const timeoutMs = limitMs ?? options.deadline - awakeTime(pve.clock)
  const command = ['/bin/sh', '-c', script]
  if (guest.type === 'qemu') {
    const ended = await pve
      .service(AgentService)
      .exec(guest, {command}, {...options, deadline: awakeTime(pve.clock) + timeoutMs})
    return ended.andThen(({exitCode, stderr, stdout}) =>
      exitCode === 0 ? ok(textOf(stdout)) : scriptFailure(guest, textOf(stderr)),
    )
  }

  const {signal = new AbortController().signal} = options
  const ran = await pve.service(ContainerShellService).run(guest, script, {timeoutMs, signal})
  if (ran.isOk()) return ran.value.exitCode === 0 ? ok(ran.value.output) : scriptFailure(guest, ran.value.output)
  if (ran.error.kind !== 'not-supported' && ran.error.kind !== 'permission') return err(ran.error)

  const overSsh = await within(
    onNode(access, guest.node, nodeCommand('runInContainer', guest.vmid, ...command)),
    timeoutMs,
  )
  if (overSsh.isOk()) return overSsh
  // The exit code does not tell whether SSH or the script has failed.
  return requireSsh(access, guest.node, `run programs in containers (${ran.error.message})`).andThen(() => overSsh)
}

function scriptFailure(guest: Guest, output: string): Result<never, Failure> {
  const lastLines = lastErrorLines(output)
  return fail('task-failed', `a command in ${guestLabel(guest)} failed${lastLines === '' ? '' : `: ${lastLines}`}`)
}

function textOf(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('utf8')
}
