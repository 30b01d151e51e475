import {err, ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {configuredHost, nodeTarget, type NodeTarget, type SshSettings} from '../../domain/shell/ssh-command.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {Service} from '../service.js'

/** Finds the SSH addresses that nodes have in their own network. The client connects with `NodeRoutes` instead. */
export class NodeSshService extends Service {
  constructor(
    pve: Pve,
    private readonly settings: SshSettings = {},
  ) {
    super(pve)
  }

  /** Fails with `refused` for a single server, where the maintenance mode is useless. */
  checkMaintenance(node: string): ResultAsync<void, Failure> {
    return this.cluster.status().andThen(({members}) =>
      members.length === 1 && members[0]?.node === node
        ? fail('refused', `${node} is the only node: HA cannot move its guests`, {
            hint: prose`Shut them down instead: ${homelab`proxmox vm shutdown --all`}, ${homelab`proxmox lxc shutdown --all`}`,
            details: {node},
          })
        : ok(),
    )
  }

  /**
   * The SSH connection to a node, with the configured address, or the one that the cluster uses.
   * @returns `not-found` without an address, `node-offline` if the cluster cannot reach the node
   */
  target(node: string): ResultAsync<NodeTarget, Failure> {
    return this.cluster.status().andThen(({members}) => {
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
}
