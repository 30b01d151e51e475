import type {ClusterHealth} from '../../services/cluster/health.js'
import type {QuorumDevice} from '../../domain/cluster/votes.js'
import type {ClusterOverview, NodeOverview} from '../../services/cluster/status.js'
import type {Column} from '../output/columns.js'
import {asBytes, asPercent, asUptime} from '../output/human.js'
import {renderTable} from '../output/table.js'

const columns: readonly Column<NodeOverview>[] = [
  {key: 'node'},
  {key: 'status'},
  {key: 'version'},
  {key: 'loadAverage', header: 'LOAD', format: (value) => (value as number[]).join(' ')},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right'},
  {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right'},
  {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: 'right'},
  {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime, align: 'right'},
  {
    key: 'storages',
    header: 'STORAGE',
    format: (value) =>
      (value as NodeOverview['storages'])
        .map(
          ({storage, usedBytes, totalBytes}) =>
            `${storage} ${asPercent(totalBytes === 0 ? 0 : usedBytes / totalBytes)}`,
        )
        .join(', '),
  },
]

/**
 * Formats the cluster status for a terminal.
 * @param maxWidth width of the table, in terminal cells
 */
export function clusterStatusText(overview: ClusterHealth, maxWidth?: number): string {
  const head = overview.standalone ? 'single server, no cluster' : `cluster ${overview.name ?? ''}: ${quorum(overview)}`
  const {ceph, ha, quorumDevice, remarks} = overview
  const more = [
    ...(quorumDevice === undefined ? [] : [deviceText(quorumDevice)]),
    ...(ha === undefined ? [] : [`high availability: ${ha.services.length} guests, master ${ha.master ?? 'none'}`]),
    ...(ceph === undefined ? [] : [`Ceph: ${ceph}`]),
    ...remarks.map((remark) => `! ${remark}`),
  ]
  const table = renderTable(overview.nodes, columns, {
    header: true,
    ...(maxWidth !== undefined && {maxWidth}),
  }).trimEnd()
  return [head, '', table, ...(more.length > 0 ? ['', ...more] : [])].join('\n')
}

/** Describes a quorum device: `quorum device 192.0.2.9:5403: connected, 1 vote (Fifty-Fifty split)`. */
function deviceText({algorithm, connected, host, state, votes}: QuorumDevice): string {
  const name = host === undefined ? 'quorum device' : `quorum device ${host}`
  const how = algorithm === undefined ? '' : ` (${algorithm})`
  return `${name}: ${connected ? 'connected' : state}, ${votes} ${votes === 1 ? 'vote' : 'votes'}${how}`
}

function quorum({quorate, votes}: ClusterOverview): string {
  const state = quorate ? 'quorate' : 'NO QUORUM, changes are not possible'
  return votes === undefined ? state : `${state}, ${votes.online} of ${votes.total} votes (${votes.needed} needed)`
}
