import type {NodeUsagePoint} from '../../domain/node/info.js'
import type {NodeStats} from '../../services/node/info.js'
import type {Figure} from '../output/chart.js'
import type {Column} from '../output/columns.js'
import {asRate, asBytes, asPercent, asShareOf, asUptime} from '../output/human.js'

/** The usage metrics shown for a single node. */
export function nodeFigures(stats: NodeStats): readonly Figure<NodeUsagePoint>[] {
  const {cpuUsage, cpus, ioWait, loadAverage} = stats
  const amount = (
    label: string,
    used: 'memoryUsedBytes' | 'rootUsedBytes' | 'swapUsedBytes',
    max: number | undefined,
  ): Figure<NodeUsagePoint> => ({
    label,
    now: stats[used] === undefined || max === undefined ? undefined : asShareOf(stats[used], max),
    then: (point) => point[used],
    format: asBytes,
    max,
  })
  return [
    {
      label: 'CPU',
      now: cpuUsage === undefined ? undefined : `${asPercent(cpuUsage)}${cpus === undefined ? '' : ` of ${cpus}`}`,
      then: (point) => point.cpuUsage,
      format: asPercent,
    },
    {
      label: 'IO wait',
      now: ioWait === undefined ? undefined : asPercent(ioWait),
      then: (point) => point.ioWait,
      format: asPercent,
    },
    {
      label: 'Load',
      now: loadAverage?.join(' '),
      then: (point) => point.loadAverage,
      format: (value) => Number(value).toFixed(2),
    },
    amount('Memory', 'memoryUsedBytes', stats.memoryBytes),
    amount('Swap', 'swapUsedBytes', stats.swapBytes),
    amount('Root', 'rootUsedBytes', stats.rootBytes),
    {label: 'Net in', now: undefined, then: (point) => point.netInBytesPerSecond, format: asRate},
    {label: 'Net out', now: undefined, then: (point) => point.netOutBytesPerSecond, format: asRate},
  ]
}

/** The table of several nodes. */
export const nodeStatsColumns: readonly Column<NodeStats>[] = [
  {key: 'node', whole: true},
  {key: 'version', default: false},
  {key: 'cpus', header: 'CPUS', align: 'right'},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right'},
  {key: 'ioWait', format: asPercent, align: 'right'},
  {key: 'loadAverage', header: 'LOAD', format: (value) => (value as readonly number[]).join(' ')},
  {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right'},
  {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: 'right'},
  {key: 'swapUsedBytes', header: 'SWAP USED', format: asBytes, align: 'right', default: false},
  {key: 'rootUsedBytes', header: 'ROOT USED', format: asBytes, align: 'right'},
  {key: 'rootBytes', header: 'ROOT', format: asBytes, align: 'right'},
  {key: 'uptimeSeconds', header: 'UPTIME', format: asUptime, align: 'right'},
]
