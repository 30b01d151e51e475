import {ok, ResultAsync} from 'neverthrow'
import type {QuorumDevice} from '../../domain/cluster/votes.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import type {ClusterNode} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {GuestService} from '../lookup/guests.js'
import {Service} from '../service.js'

export interface NodeOverview extends ClusterNode {
  readonly votes?: number
  readonly ip?: string
  /** Version of Proxmox VE, as `8.4.1`. */
  readonly version?: string
  /** Average load in the last 1, 5 and 15 minutes. */
  readonly loadAverage?: readonly number[]
  readonly storages: readonly {readonly storage: string; readonly totalBytes: number; readonly usedBytes: number}[]
}

export interface ClusterOverview {
  /** Absent on a single server. */
  readonly name?: string
  readonly standalone: boolean
  readonly quorate: boolean
  /** Votes of all nodes and the quorum device. */
  readonly votes?: {readonly total: number; readonly online: number; readonly needed: number}
  readonly quorumDevice?: QuorumDevice
  readonly nodes: readonly NodeOverview[]
}

/** Reads the state of the cluster. */
export class ClusterService extends Service {
  readonly #nodes = this.pve.repository(NodeRepository)

  listNodes(): ResultAsync<ClusterNode[], Failure> {
    return this.cluster.resources('node').map(({nodes}) => [...nodes].sort(byName))
  }

  /** Templates of VMs and containers. */
  listTemplates(selectors: readonly string[] = []): ResultAsync<Guest[], Failure> {
    return this.pve
      .service(GuestService)
      .listAmong(undefined, selectors, {allowsEmptyPattern: true})
      .map(({guests}) => guests.filter(({template}) => template))
  }

  /** Members, quorum, and the usage of each node. If a node does not respond, only its usage is missing. */
  overview(): ResultAsync<ClusterOverview, Failure> {
    return this.steps(async function* () {
      const [{cluster, members}, resources] = yield* ResultAsync.combine([
        this.cluster.status(),
        this.cluster.resources(),
      ] as const)

      // Membership is up to date, while usage is updated only every ten seconds.
      const online = new Set(members.filter((member) => member.online).map((member) => member.node))
      const readUsage = async ({node}: ClusterNode) => (online.has(node) ? this.#nodes.status(node).unwrapOr({}) : {})
      // Votes need Sys.Audit on `/`; a single server has none.
      const [votesByNode, quorumDevice, usages] = await Promise.all([
        cluster && this.#nodes.votes().unwrapOr(undefined),
        cluster && this.#nodes.quorumDevice(members.length).unwrapOr(undefined),
        Promise.all(resources.nodes.map(readUsage)),
      ])

      const nodes = resources.nodes.map((node, index): NodeOverview => {
        const member = members.find((candidate) => candidate.node === node.node)
        return {
          ...node,
          status: online.has(node.node) ? node.status : 'offline',
          ...defined({votes: votesByNode?.get(node.node), ip: member?.ip}),
          ...usages[index],
          storages: storageUsage(node.node, resources.storages),
        }
      })

      return ok(
        defined({
          name: cluster?.name,
          standalone: cluster === undefined,
          quorate: cluster?.quorate ?? true,
          votes: votesByNode && countVotes(votesByNode, nodes, quorumDevice),
          quorumDevice,
          nodes: nodes.sort(byName),
        }),
      )
    })
  }
}

function byName(a: {readonly node: string}, b: {readonly node: string}): number {
  return naturalOrder(a.node, b.node)
}

function storageUsage(node: string, storages: readonly NodeStorage[]): NodeOverview['storages'] {
  return storages
    .filter((s) => s.node === node && s.totalBytes !== undefined && s.usedBytes !== undefined)
    .map((s) => ({storage: s.storage, totalBytes: s.totalBytes ?? 0, usedBytes: s.usedBytes ?? 0}))
    .sort((a, b) => naturalOrder(a.storage, b.storage))
}

function countVotes(
  votesByNode: ReadonlyMap<string, number>,
  nodes: readonly NodeOverview[],
  device: QuorumDevice | undefined,
): ClusterOverview['votes'] {
  const nodeVotes = [...votesByNode.values()].reduce((sum, votes) => sum + votes, 0)
  if (nodeVotes === 0) return undefined

  const total = nodeVotes + (device?.votes ?? 0)
  let online = device?.connected === true ? device.votes : 0
  for (const {status, votes = 0} of nodes) if (status !== 'offline') online += votes
  return {total, online, needed: Math.floor(total / 2) + 1}
}
