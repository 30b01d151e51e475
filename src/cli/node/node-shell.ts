import {ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {nodeSshHint, rootLine, SSH_FAILED, sshLabel, type SshSettings} from '../../domain/shell/ssh-command.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Pve} from '../../repositories/pve.js'
import {shellOver, type NodePipe, type NodeShell} from '../../services/node/node-shell.js'
import {NodeSshService} from '../../services/node/ssh.js'
import type {BeforeWrite} from '../../services/operation/before-write.js'
import type {Runtime} from '../process/runtime.js'
import {Ssh} from '../shell/ssh.js'
import type {BaseCommand} from '../base-command.js'

/** Runs commands as root on the nodes. It never asks for a password, because a change needs several connections. */
export function nodeShell(runtime: Runtime, pve: Pve, settings: SshSettings | undefined): NodeShell {
  return shellOver(nodePipe(runtime, pve, settings))
}

/** @param config options of ssh_config(5) */
function nodePipe(
  runtime: Runtime,
  pve: Pve,
  settings: SshSettings | undefined,
  config: Readonly<Record<string, string>> = {},
): NodePipe {
  return (node, words, {input, onOutput, signal}) =>
    safeTry(async function* () {
      const target = yield* new NodeSshService(pve, settings).target(node)
      if (signal?.aborted === true) return fail('interrupted', 'interrupted')
      const stop = new AbortController()
      let received: Result<void, Failure> = ok()
      const receive = async (bytes: Uint8Array): Promise<void> => {
        received = received.andThen(() => onOutput?.(bytes) ?? ok()).orTee(() => stop.abort())
      }
      const {exitCode, ...output} = yield* new Ssh(runtime, pve).run(target, {
        line: rootLine(target, words),
        batch: true,
        config,
        stdin: input ?? 'none',
        stdout: onOutput === undefined ? 'keep' : receive,
        stderr: 'keep',
        signal: signal === undefined ? stop.signal : AbortSignal.any([signal, stop.signal]),
      })
      yield* received
      const stderr = Buffer.from(output.stderr).toString()
      if (exitCode === 0) return ok({stdout: Buffer.from(output.stdout).toString(), stderr})
      const said = trimmedLines(stderr).slice(-3).join('; ')
      const help = exitCode === SSH_FAILED ? {hint: nodeSshHint(node, target)} : {}
      return fail('task-failed', `${sshLabel(target)}: ${said || `exit code ${exitCode}`}`, help)
    })
}

/** Streams data to and from the nodes of a command's cluster, as root. */
export async function nodePipeOf(command: BaseCommand): Promise<NodePipe> {
  // A terminal would change the data, and without keepalives, a dead connection would hang for hours.
  const config = {RequestTTY: 'no', ServerAliveInterval: '30'}
  return nodePipe(command.runtime, await command.pve(), (await command.settings()).ssh, config)
}

/** `nodeShell` for the cluster and the SSH settings of a command. Its changes are recorded in the history. */
export async function nodeShellOf(command: BaseCommand): Promise<NodeShell> {
  const shell = nodeShell(command.runtime, await command.pve(), (await command.settings()).ssh)
  const beforeWrite: BeforeWrite = async (request) => (await command.recording()).before(request)
  return Object.assign(shell, {beforeWrite})
}
