import type {SshOptions, SshSettings} from '../../domain/shell/ssh-command.js'
import type {Pve} from '../../repositories/pve.js'
import {shellOver, type NodePipe, type NodeShell} from '../../services/node/node-shell.js'
import type {BeforeWrite} from '../../services/operation/before-write.js'
import type {BaseCommand} from '../base-command.js'
import type {Runtime} from '../process/runtime.js'
import {Ssh} from '../shell/ssh.js'
import {NodeRoutes, pipeTo} from './node-routes.js'

/** Runs commands as root on the nodes. It never asks for a password, because a change needs several connections. */
export function nodeShell(runtime: Runtime, pve: Pve, settings: SshSettings | undefined): NodeShell {
  return shellOver(nodePipe(runtime, pve, settings))
}

function nodePipe(
  runtime: Runtime,
  pve: Pve,
  settings: SshSettings | undefined,
  config?: SshOptions['config'],
): NodePipe {
  return (node, words, streams) =>
    new NodeRoutes(runtime, pve, settings)
      .target(node)
      .andThen((target) => pipeTo(new Ssh(runtime, pve), target, config)(node, words, streams))
}

/** Streams data to and from the nodes of a command's cluster, as root. */
export async function nodePipeOf(command: BaseCommand): Promise<NodePipe> {
  // A terminal would change the data, and without keepalives, a dead connection would hang for hours.
  const config = {RequestTTY: 'no', ServerAliveInterval: '30'}
  return nodePipe(command.runtime, await command.pve(), (await command.settings()).ssh, config)
}

/** `nodeShell` for the cluster and the SSH settings of a command. Its changes are recorded in the history. */
export async function createNodeShell(command: BaseCommand): Promise<NodeShell> {
  const shell = nodeShell(command.runtime, await command.pve(), (await command.settings()).ssh)
  const beforeWrite: BeforeWrite = async (request) => (await command.recording()).before(request)
  return Object.assign(shell, {beforeWrite})
}
