import {ok, ResultAsync, type Result} from 'neverthrow'
import {resourceList, type ClusterLogEntry, type ClusterResource, type HaStatus} from '../../domain/cluster/health.js'
import {CLOCK_TOLERANCE_SECONDS, type NodeTime} from '../../domain/node/info.js'

import type {Failure} from '../../domain/failure.js'
import {ClusterInfoRepository} from '../../repositories/cluster/cluster.js'
import type {Fields} from '../../repositories/reply.js'
import {NodeInfoService} from '../node/info.js'
import {ClusterService, type ClusterOverview} from './status.js'
import {Service} from '../service.js'
import {asReported} from '../../domain/cluster/stalled.js'

/** State of nodes, quorum, HA and clocks. Unavailable parts are absent. */
export interface ClusterHealth extends ClusterOverview {
  readonly ha?: HaStatus
  /** Ceph's health, e.g. `HEALTH_OK`; absent without Ceph. */
  readonly ceph?: string
  /** How far the clock of each node is ahead of this machine, in seconds. */
  readonly clockOffsetSeconds?: Readonly<Record<string, number>>
  /** Possible problems, one sentence each. */
  readonly remarks: readonly string[]
}

/** Combines the state of nodes, quorum, HA and Ceph, and finds problems that only show in combination. */
export class ClusterHealthService extends Service {
  private readonly state = this.pve.service(ClusterService)
  private readonly info = this.pve.repository(ClusterInfoRepository)
  private readonly nodes = this.pve.service(NodeInfoService)

  status(): ResultAsync<ClusterHealth, Failure> {
    return this.state.overview().andThen((overview) => new ResultAsync(this.complete(overview)))
  }

  /** Guests, nodes and storages in one list. */
  list(): ResultAsync<ClusterResource[], Failure> {
    return this.cluster.resources().map(asReported).map(resourceList)
  }

  log(limit: number): ResultAsync<ClusterLogEntry[], Failure> {
    return this.info.log(limit)
  }

  options(): ResultAsync<Fields, Failure> {
    return this.cluster.options()
  }

  private async complete(overview: ClusterOverview): Promise<Result<ClusterHealth, Failure>> {
    const up = overview.nodes.filter(({status}) => status === 'online').map(({node}) => node)
    const [ha, ceph, times] = await Promise.all([this.info.ha(), this.info.cephHealth(), this.nodes.times(up)])
    const measured = times.flatMap((reported) => (reported.ok ? [reported.value] : []))
    const offsets = offsetsOf(measured)
    const exactOffsets = offsetsOf(measured.filter((time) => time.clockUncertaintySeconds === undefined))
    const managed = ha.isOk() && (ha.value.services.length > 0 || ha.value.master !== undefined) ? ha.value : undefined
    const health = ceph.unwrapOr(undefined)?.status
    return ok({
      ...overview,
      ...(managed !== undefined && {ha: managed}),
      ...(health !== undefined && {ceph: health}),
      ...(Object.keys(offsets).length > 0 && {clockOffsetSeconds: offsets}),
      remarks: remarksOn(overview, managed, health, exactOffsets),
    })
  }
}

function offsetsOf(times: readonly NodeTime[]): Record<string, number> {
  return Object.fromEntries(
    times.flatMap(({clockOffsetSeconds: offset, node}) => (offset === undefined ? [] : [[node, offset]])),
  )
}

function votesText(votes: number): string {
  return votes === 1 ? 'vote is' : `${votes} votes are`
}

/** Without quorum, HA cannot renew a node's watchdog, which expires after 60 s (ha-manager(1), "Fencing"). */
function noQuorumRemark(ha: HaStatus | undefined): string {
  const isArmed = ha !== undefined && ha.fencing !== 'disarmed' && ha.services.some(({state}) => state !== 'ignored')
  return isArmed
    ? 'no quorum: changes are not possible, and a node with HA guests resets itself after about a minute, which stops all its guests; start another node'
    : 'no quorum: guests keep running, but changes are not possible; start another node'
}

export function remarksOn(
  {nodes, quorate, quorumDevice, standalone, votes}: ClusterOverview,
  ha: HaStatus | undefined,
  ceph: string | undefined,
  offsets: Readonly<Record<string, number>>,
): string[] {
  const remarks: string[] = []
  if (!standalone && !quorate) remarks.push(noQuorumRemark(ha))
  if (!standalone && quorate && votes !== undefined) {
    const largest = Math.max(0, ...nodes.filter(({status}) => status !== 'offline').map((node) => node.votes ?? 0))
    const lost = [
      ...(votes.online - largest < votes.needed ? ['one more node'] : []),
      ...(quorumDevice?.connected === true && votes.online - quorumDevice.votes < votes.needed
        ? ['the quorum device']
        : []),
    ]
    if (lost.length > 0) remarks.push(`losing ${lost.join(' or ')} would end the quorum`)
  }

  if (quorumDevice?.connected === false) {
    remarks.push(`quorum device not connected (${quorumDevice.state}): its ${votesText(quorumDevice.votes)} missing`)
  }

  const versions = [...new Set(nodes.flatMap(({version}) => version ?? []))]
  if (versions.length > 1) {
    const perNode = nodes.flatMap(({node, version}) => (version === undefined ? [] : `${node} ${version}`))
    remarks.push(`the nodes run different versions: ${perNode.join(', ')}`)
  }

  const known = Object.values(offsets)
  if (known.length > 1 && Math.max(...known) - Math.min(...known) > CLOCK_TOLERANCE_SECONDS) {
    const perNode = Object.entries(offsets).map(([node, seconds]) => `${node} ${seconds > 0 ? '+' : ''}${seconds} s`)
    remarks.push(`the clocks of the nodes differ: ${perNode.join(', ')}`)
  }

  const failing = (ha?.services ?? []).filter(({state}) => state === 'error' || state === 'fence')
  if (failing.length > 0)
    remarks.push(`HA reports problems with ${failing.map(({id, state}) => `${id} (${state})`).join(', ')}`)
  if (ceph !== undefined && ceph !== 'HEALTH_OK') remarks.push(`Ceph reports ${ceph}`)
  return remarks
}
