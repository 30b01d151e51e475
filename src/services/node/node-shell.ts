import type {Result, ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import {nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import {joinProse, prose, runOn, type Prose} from '../../domain/text/advice.js'
import {bytesSource} from '../../domain/text/bytes.js'
import type {Pve} from '../../repositories/pve.js'
import type {BeforeWrite} from '../operation/before-write.js'

/** Runs a program as root on a node over SSH, and returns its output. Fails unless the program exits with 0. */
export interface NodeShell {
  (node: string, command: NodeCommand, input?: Uint8Array): PromiseLike<Result<string, Failure>>
  /** The history watches only the API, so a change of settings must be announced as the equivalent API request. */
  readonly beforeWrite?: BeforeWrite
  /** Set if this shell may refuse a restore as root, but adds a container's init options. It tests that connection. */
  readonly forInitOptions?: NodeShell | undefined
}

export interface NodeStreams {
  readonly input?: AsyncIterable<Uint8Array> | undefined
  /** Receives the output in pieces, instead of `stdout`. Its failure ends the program, and is returned. */
  readonly onOutput?: (bytes: Uint8Array) => Result<void, Failure>
  readonly signal?: AbortSignal | undefined
}

/** Like `NodeShell`, for data that does not fit into memory. */
export type NodePipe = (
  node: string,
  command: NodeCommand,
  streams: NodeStreams,
) => ResultAsync<{readonly stdout: string; readonly stderr: string}, Failure>

/** Returns a shell that runs its commands through the pipe. */
export function shellOver(pipe: NodePipe): NodeShell {
  return (node, command, input) =>
    pipe(node, command, {input: input && bytesSource(input).pieces()}).map(({stdout}) => stdout)
}

type Parameters = Readonly<Record<string, boolean | number | string>>

/**
 * The reason given if the SSH test succeeds without output, so that a root shell is neither confirmed nor ruled out.
 */
export const SSH_UNCONFIRMED = 'a root shell over SSH could not be confirmed: the test command printed nothing'

/** True for root@pam with a password. Its tokens do not count. */
export async function isRootLogin(pve: Pve): Promise<boolean> {
  const {login} = await pve.connection.session()
  return login?.kind === 'password' && login.name === 'root@pam'
}

export interface ShellObstacle {
  readonly reason: string
  /** How to repair the connection. */
  readonly hint?: Prose | undefined
}

/** Joins the hint for repairing SSH, if there is one, and the alternatives. */
export function withSshHint(sshHint: Prose | undefined, alternative: Prose): Prose {
  return joinProse([sshHint, alternative], '\n')
}

/** Returns why SSH gives no root shell on a node, or undefined if it does. Opens one SSH connection. */
export async function shellObstacle(node: string, ssh: NodeShell): Promise<ShellObstacle | undefined> {
  const answer = await ssh(node, nodeCommand('identify'))
  if (answer.isErr()) return {reason: `SSH to ${node} failed: ${answer.error.message}`, hint: answer.error.hint}
  if (answer.value.trim() === '') return {reason: SSH_UNCONFIRMED}

  // A wrong address in the SSH settings must not lead to a change on another machine.
  const [user, host = ''] = answer.value.trim().split(/\r?\n/).slice(-2)
  if (user !== 'root' || host.split('.')[0]?.toLowerCase() !== node.toLowerCase()) {
    return {reason: `SSH does not reach a root shell on ${node}`}
  }

  return undefined
}

/** Returns the command that changes the configuration of a guest on its node. */
export function setArgv(type: GuestType, vmid: number | string, changes: Parameters): NodeCommand {
  return nodeCommand('configureGuest', type === 'qemu' ? 'qm' : 'pct', vmid, ...optionWords(changes))
}

/** Converts API parameters to arguments of `qm` or `pct`. */
export function optionWords(parameters: Parameters): string[] {
  return Object.entries(parameters).flatMap(([key, value]) => [`--${key}`, wordOf(value)])
}

/** A value as `qm` and `pct` take it. */
export function wordOf(value: Parameters[string]): string {
  return String(typeof value === 'boolean' ? Number(value) : value)
}

/** The refusal of a mount point whose folder the node does not have. */
export function missingPath(key: string, path: string, node: string): Failure {
  return failure('refused', `${key} mounts ${path}, which does not exist on ${node}`, {
    hint: prose`Mount its disk, or create it on ${node}: ${runOn('node', node)`mkdir -p ${path}`}`,
    details: {reason: 'missing-path', node, key, path},
  })
}
