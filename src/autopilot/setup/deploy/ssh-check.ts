import {ok, ResultAsync, safeTry} from 'neverthrow'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import {NO_AGENT, Ssh} from '../../../cli/shell/ssh.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {copyKeyCommand, forgetKeyCommand, sshLabel, type SshTarget} from '../../../domain/shell/ssh-command.js'
import {hasLoggedIn, isHostKeyRefused} from '../../../domain/shell/ssh-messages.js'
import {prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {DeployParts} from './deployment.js'
import {distinctHosts, type GrantedHost} from './ssh.js'

interface FailedLogin {
  readonly target: SshTarget
  readonly reason: string
  /** The whole error output of ssh. */
  readonly output: string
}

/**
 * Tries every SSH login of a deployment, without prompts. Fails with `unreachable` if the container's node refuses, or
 * if any host does and the container is new. Otherwise it returns a warning about the hosts, so that a broken host cannot
 * block changes to a running autopilot. Also fails like `NodeRoutes.target` and `Ssh.run`. Skips the servers of paused
 * destinations.
 */
export function checkSshLogins(
  {context, pve, runtime, signal}: DeployParts,
  container: {readonly node: string; readonly isNew: boolean},
  hosts: readonly GrantedHost[],
): ResultAsync<Prose | undefined, Failure> {
  const ssh = new Ssh(runtime, pve, NO_AGENT)
  const routes = new NodeRoutes(runtime, pve, context.ssh)
  return safeTry(async function* () {
    const ownNode = yield* routes.target(container.node)
    const targets: SshTarget[] = [ownNode]
    const needed = hosts.filter(({isPaused}) => !isPaused)
    for (const {node, target} of distinctHosts(needed).filter((host) => host.node !== container.node)) {
      targets.push(node === undefined ? target : await routes.target(node).unwrapOr(target))
    }

    const failed = compact(yield* ResultAsync.combine(targets.map((target) => tryLogin(ssh, target, signal))))
    if (signal.aborted) return fail('interrupted', 'interrupted')
    if (failed.length === 0) return ok(undefined)

    const reasons = failed.map(({reason, target}) => `${sshLabel(target)} (${reason})`)
    const message = `cannot log in over SSH without a prompt: ${reasons.join(', ')}`
    if (container.isNew || failed.some(({target}) => target === ownNode)) {
      return fail('unreachable', message, {hint: loginHint(failed), details: {reason: 'ssh'}})
    }

    return ok(sentences(message, loginHint(failed)))
  })
}

/** Any exit code of the remote command counts as a login, because an SFTP server may have no shell. */
function tryLogin(ssh: Ssh, target: SshTarget, signal: AbortSignal): ResultAsync<FailedLogin | undefined, Failure> {
  return ssh
    .run(target, {line: 'true', tty: false, batch: true, signal, stdin: 'none', stdout: 'keep', stderr: 'keep'})
    .map(({exitCode, stderr}) => {
      const output = Buffer.from(stderr).toString()
      if (hasLoggedIn(exitCode, output)) return undefined

      return {target, output, reason: trimmedLines(output).at(-1) ?? `exit code ${exitCode}`}
    })
}

function loginHint(failed: readonly FailedLogin[]): Prose {
  const unverified = failed.filter(({reason}) => isHostKeyRefused(reason))
  return sentences(
    ...unverified.map(
      ({output, target}) =>
        prose`If you reinstalled ${target.host}, first forget its old host key: ${forgetKeyCommand(target, output)}`,
    ),
    ...failed.map(({target}) => prose`To set up the login to ${target.host}: ${copyKeyCommand(target)}`),
    'If you have no SSH key, first create one with ssh-keygen. If your key has a passphrase, load it with ssh-add',
  )
}
