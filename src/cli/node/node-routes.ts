import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {isPlainHost} from '../../domain/shell/proxy-command.js'
import {isLoopbackHost} from '../../domain/shell/simulation.js'
import {
  configuredHost,
  nodeSshHint,
  nodeTarget,
  rootLine,
  sshLabel,
  type NodeTarget,
  type SshOptions,
  type SshSettings,
} from '../../domain/shell/ssh-command.js'
import {isUnknownHostKey, SSH_FAILED} from '../../domain/shell/ssh-messages.js'
import {lastErrorLines} from '../../domain/text/lines.js'
import type {Pve} from '../../repositories/pve.js'
import {ProbeService} from '../../services/guest/probe.js'
import {Inventory} from '../../services/lookup/inventory.js'
import {shellObstacle, shellOver, type NodePipe} from '../../services/node/node-shell.js'
import {JumpHostService} from '../../services/shell/jump-host.js'
import type {Runtime} from '../process/runtime.js'
import {NO_AGENT, Ssh} from '../shell/ssh.js'

/** A login at another port probably leads to a proxy, and not to a node. */
const API_PORT = 8006
const CONNECT_MS = 5000
/** Without keepalives, a node that dies during a test of its route would block a scheduled run for hours. */
const PROBE_OPTIONS = {...NO_AGENT, ServerAliveInterval: '15'}

type Route = ResultAsync<NodeTarget, Failure>

/** The routes that a command has found, by node. It may open many connections, and each search can take seconds. */
class FoundRoutes {
  readonly byNode = new Map<string, Route>()
}

/** Decides how this machine reaches a node over SSH: at its own address, at the login's, or through the login's node. */
export class NodeRoutes {
  private readonly ssh: Ssh

  constructor(
    private readonly runtime: Runtime,
    private readonly pve: Pve,
    private readonly settings: SshSettings = {},
  ) {
    this.ssh = new Ssh(runtime, pve, PROBE_OPTIONS)
  }

  /**
   * The target for `Ssh.run`. It is chosen before any command is sent, so that no command has to be repeated.
   * @returns the failures of `targetFromContainer`; `unreachable` if the login's host is needed, but gives no root
   * shell on that node; `refused` for an address or setting that is unsafe with a jump host
   */
  target(node: string): Route {
    const {byNode} = this.pve.service(FoundRoutes)
    return this.#ownAddress(node).andThen((direct) => {
      if (this.pve.simulatesHosts) return ok(direct)

      const route =
        byNode.get(node) ??
        safeTry(() => (this.settings.jump === true ? this.withJump(node, direct) : this.withFallback(node, direct)))
      byNode.set(node, route)
      return route.orTee(() => byNode.delete(node))
    })
  }

  /**
   * The target for a deployed autopilot only. Its container is in the nodes' network, and its key could not run the
   * commands that test other routes.
   * @returns `not-found` without an address, `node-offline` if the cluster cannot reach the node
   */
  targetFromContainer(node: string): Route {
    return this.#ownAddress(node)
  }

  /** The node at its address in `ssh.hosts`, or else at the one that the cluster uses. */
  #ownAddress(node: string): Route {
    const status = this.pve.repository(Inventory).status()
    return status.andThen(({members}) => {
      const member = members.find((nodeEntry) => nodeEntry.node === node)
      if (member === undefined) return err(nodeNotFound(node, members))

      const host = configuredHost(this.settings, node) ?? member.ip
      if (!member.online) return fail('node-offline', `node ${node} is offline`, {details: {node}})
      if (host === undefined) {
        return fail('not-found', `no address known for node ${node}`, {
          hint: `Set one in the context: ssh: {hosts: {${node}: ADDRESS}}`,
          details: {node},
        })
      }

      return ok(nodeTarget(this.settings, host))
    })
  }

  private async *withJump(node: string, direct: NodeTarget) {
    const {answering} = yield* this.pve.repository(Inventory).status()
    const jump = yield* await this.pve.service(JumpHostService).find(this.settings, this.runtime.platform)
    if (jump.host === direct.host) return ok(direct)
    if (node === answering) return this.identified(node, {...direct, host: jump.host}, 'ssh.jump is set')
    if (isPlainHost(direct.host)) return ok({...direct, jump})
    return fail('refused', `the address of node ${node} is invalid: ${JSON.stringify(direct.host)}`, {
      hint: `Set one in the context: ssh: {hosts: {${node}: ADDRESS}}`,
    })
  }

  private async *withFallback(node: string, direct: NodeTarget) {
    const {host, port} = this.pve.service(JumpHostService).loginAddress()
    const mayBeNode = port === API_PORT && isPlainHost(host) && !isLoopbackHost(host)
    if (!mayBeNode || host === direct.host || configuredHost(this.settings, node) !== undefined) return ok(direct)

    // A changed host key or a refused login never leads to another address.
    const endpoint = await this.ssh.endpointOf(direct, {})
    if (endpoint === undefined) return ok(direct)

    const network = this.pve.service(ProbeService)
    const probed = yield* await network.tcp(endpoint.host, endpoint.port, {timeoutMs: CONNECT_MS})
    if (probed.ok && !(await this.hasUnknownKey(direct))) return ok(direct)
    // The local end of a tunnel often gets the server's name in the hosts file, so that the certificate matches.
    if ((await this.pve.externalNetwork.resolve(host)).some(isLoopbackHost)) return ok(direct)

    const fallback = await this.identified(node, {...direct, host}, probed.seen)
    // At the node's own address, ssh can still ask about the key.
    return probed.ok ? ok(fallback.unwrapOr(direct)) : fallback
  }

  /** OpenSSH records a host key only under the name that was typed, which is rarely the node's address. */
  private hasUnknownKey(target: NodeTarget): Promise<boolean> {
    return this.ssh
      .run(target, {line: 'true', tty: false, batch: true, stdin: 'none', stdout: 'keep', stderr: 'keep'})
      .map(({exitCode, stderr}) => exitCode === SSH_FAILED && isUnknownHostKey(Buffer.from(stderr).toString()))
      .unwrapOr(false)
  }

  /** Accepts the login's host only if it has the node's name. */
  private async identified(node: string, target: NodeTarget, cause: string): Promise<Result<NodeTarget, Failure>> {
    const obstacle = await shellObstacle(node, shellOver(pipeTo(this.ssh, target)))
    if (obstacle === undefined) return ok(target)

    const orJump = this.settings.jump === true ? '' : `, or connect through ${target.host}: ssh: {jump: true}`
    return fail('unreachable', `${cause}, so the login's host ${target.host} was tried: ${obstacle.reason}`, {
      hint: obstacle.hint ?? `Set the node's address in the context: ssh: {hosts: {${node}: ADDRESS}}${orJump}`,
      details: {reason: 'ssh', node, host: target.host, user: target.user},
    })
  }
}

/** Runs programs as root at one address, without prompts. A call fails with `task-failed` unless it exits with 0. */
export function pipeTo(ssh: Ssh, target: NodeTarget, config: SshOptions['config'] = {}): NodePipe {
  return (node, words, {input, onOutput, signal}) =>
    safeTry(async function* () {
      if (signal?.aborted === true) return fail('interrupted', 'interrupted')

      const stop = new AbortController()
      let received: Result<void, Failure> = ok()
      const receive = async (bytes: Uint8Array): Promise<void> => {
        received = received.andThen(() => onOutput?.(bytes) ?? ok()).orTee(() => stop.abort())
      }

      const {exitCode, ...output} = yield* ssh.run(target, {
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

      const said = lastErrorLines(stderr)
      const help = exitCode === SSH_FAILED ? {hint: nodeSshHint(node, target)} : {}
      return fail('task-failed', `${sshLabel(target)}: ${said || `exit code ${exitCode}`}`, help)
    })
}
