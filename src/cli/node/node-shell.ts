import {Readable} from 'node:stream'
import {ok} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import {nodeSshHint, rootLine, SSH_FAILED, sshLabel, type SshSettings} from '../../domain/shell/ssh-command.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Pve} from '../../repositories/pve.js'
import type {NodeShell} from '../../services/node/node-shell.js'
import {NodeSshService} from '../../services/node/ssh.js'
import type {BeforeWrite} from '../../services/operation/before-write.js'
import type {Runtime} from '../process/runtime.js'
import {Ssh} from '../shell/ssh.js'
import type {BaseCommand} from '../base-command.js'

/** Runs commands as root on the nodes. It never asks for a password, because a change needs several connections. */
export function nodeShell(runtime: Runtime, pve: Pve, settings: SshSettings | undefined): NodeShell {
  return (node, words, input) =>
    new NodeSshService(pve, settings).target(node).andThen((target) =>
      new Ssh(runtime, pve)
        .run(target, {
          line: rootLine(target, words),
          batch: true,
          stdin: input === undefined ? 'none' : Readable.from([input]),
          stdout: 'keep',
          stderr: 'keep',
        })
        .andThen(({exitCode, stderr, stdout}) => {
          if (exitCode === 0) return ok(Buffer.from(stdout).toString())
          const said = trimmedLines(Buffer.from(stderr).toString()).slice(-3).join('; ')
          const help = exitCode === SSH_FAILED ? {hint: nodeSshHint(node, target)} : {}
          return fail('task-failed', `${sshLabel(target)}: ${said || `exit code ${exitCode}`}`, help)
        }),
    )
}

/** `nodeShell` for the cluster and the SSH settings of a command. Its changes are recorded in the history. */
export async function nodeShellOf(command: BaseCommand): Promise<NodeShell> {
  const shell = nodeShell(command.runtime, await command.pve(), (await command.settings()).ssh)
  const beforeWrite: BeforeWrite = async (request) => (await command.recording()).before(request)
  return Object.assign(shell, {beforeWrite})
}
