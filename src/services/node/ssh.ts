import {err, ok, type ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {Service} from '../service.js'
import type {Pve} from '../../repositories/pve.js'
import type {SshTarget, SshSettings} from '../../domain/shell/ssh-command.js'

/** Resolves SSH connections to nodes, for operations that the API does not offer. */
export class NodeSshService extends Service {
  constructor(
    pve: Pve,
    private readonly settings: SshSettings = {},
  ) {
    super(pve)
  }

  /**
   * The SSH connection for running `ha-manager` on a node.
   * @returns like `target`; `refused` for a single server
   */
  maintenanceTarget(node: string): ResultAsync<SshTarget & {readonly user: string}, Failure> {
    return this.cluster.status().andThen(({members}) =>
      members.length === 1 && members[0]?.node === node
        ? failAsync('refused', `${node} is the only node: HA cannot move its guests`, {
            hint: 'Shut them down instead: homelab proxmox vm shutdown --all, homelab proxmox lxc shutdown --all',
            details: {node},
          })
        : this.target(node),
    )
  }

  /**
   * The SSH connection to a node, with the configured address, or the one that the cluster uses.
   * @returns `not-found` without an address, `node-offline` if the cluster cannot reach the node
   */
  target(node: string): ResultAsync<SshTarget & {readonly user: string}, Failure> {
    const {hosts = {}, identityFile, port, user = 'root'} = this.settings
    const configured = Object.hasOwn(hosts, node) ? hosts[node] : undefined
    return this.cluster.status().andThen(({members}) => {
      const member = members.find((nodeEntry) => nodeEntry.node === node)
      if (member === undefined) return err(nodeNotFound(node, members))
      const host = configured ?? member.ip
      if (!member.online) return fail('node-offline', `node ${node} is offline`, {details: {node}})
      if (host === undefined) {
        return fail('not-found', `no address known for node ${node}`, {
          hint: `Set one in the context: ssh: {hosts: {${node}: ADDRESS}}`,
          details: {node},
        })
      }

      return ok({
        host,
        user,
        ...(port !== undefined && {port}),
        ...(identityFile !== undefined && {identityFile}),
      })
    })
  }
}
