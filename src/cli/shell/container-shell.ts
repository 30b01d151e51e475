import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {containerNotRunning} from '../../domain/shell/container-not-running.js'
import {
  containerLine,
  containerLineWithEnvironment,
  nodeSshHint,
  sshLabel,
  type SshTarget,
} from '../../domain/shell/ssh-command.js'
import {SSH_FAILED} from '../../domain/shell/ssh-messages.js'
import type {ProcessEnd, ProcessPlan} from '../process/run.js'
import type {Ssh} from './ssh.js'

export interface ContainerRun extends Pick<ProcessPlan, 'signal' | 'stderr' | 'stdin' | 'stdout'> {
  readonly command: readonly string[]
  /** Variables for the command, as words that need no quoting. They cost a second `pct exec`. */
  readonly environment?: readonly string[]
  /** Request a terminal in the container. */
  readonly tty: boolean
  /** Never prompt for passwords or host keys. */
  readonly batch: boolean
  /** Let ssh print only errors. */
  readonly isQuiet?: boolean
}

/**
 * Runs a command in a container. The API does not support this, so OpenSSH connects to the container's node and runs
 * `pct exec`. Fails with `conflict` if the container is not running, with `not-supported` if ssh is missing, and with
 * `unreachable` for exit code 255, which always means that ssh has failed.
 */
export function runInContainer(
  ssh: Ssh,
  container: Guest,
  target: SshTarget & {readonly user: string},
  {command, environment, ...options}: ContainerRun,
): ResultAsync<ProcessEnd, Failure> {
  if (container.status !== 'running' && container.status !== 'unknown') return errAsync(containerNotRunning(container))

  const line =
    environment === undefined
      ? containerLine(container.vmid, command, target.user)
      : containerLineWithEnvironment(container.vmid, command, target.user, environment)
  return ssh
    .run(target, {line, ...options})
    .andThen((end) => (end.exitCode === SSH_FAILED ? errAsync(sshFailed(container, target, end)) : okAsync(end)))
}

/** Describes the connection for messages. */
export function describeSshRoute({node, vmid}: Guest, target: SshTarget): string {
  return `OpenSSH to ${sshLabel(target)} (${node}), and pct exec ${vmid} there`
}

/** The `unreachable` failure for exit code 255 of ssh. */
export function sshFailed(container: Guest, target: SshTarget, {stderr}: ProcessEnd): Failure {
  const said = Buffer.from(stderr).toString('utf8').trim()
  return failure(
    'unreachable',
    `ssh to ${sshLabel(target)} (${container.node}) ended with 255: it could not connect or log in, or the connection was lost${said === '' ? '' : `: ${said}`}`,
    {
      hint: nodeSshHint(container.node, target),
      details: {reason: 'ssh', node: container.node, host: target.host, user: target.user},
    },
  )
}
