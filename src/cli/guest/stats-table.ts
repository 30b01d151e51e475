import type {UsagePoint} from '../../domain/guest/current-status.js'
import type {GuestStats} from '../../services/guest/stats.js'
import type {Figure} from '../output/chart.js'
import type {Column} from '../output/columns.js'
import {asRate, asBytes, asPercent, asShareOf, asTime, asUptime} from '../output/human.js'

/** The usage metrics shown for a single guest. */
export function guestFigures(stats: GuestStats): readonly Figure<UsagePoint>[] {
  const {cpus, cpuUsage} = stats
  const rate = (label: string, key: keyof GuestStats & keyof UsagePoint): Figure<UsagePoint> => ({
    label,
    now: stats[key] === undefined ? undefined : asRate(stats[key]),
    then: (point) => point[key] as number | undefined,
    format: asRate,
  })
  return [
    {
      label: 'CPU',
      now: cpuUsage === undefined ? undefined : `${asPercent(cpuUsage)}${cpus === undefined ? '' : ` of ${cpus}`}`,
      then: (point) => point.cpuUsage,
      format: asPercent,
    },
    {
      label: 'Memory',
      now: asShareOf(stats.memoryUsedBytes, stats.memoryBytes),
      then: (point) => point.memoryUsedBytes,
      format: asBytes,
      max: stats.memoryBytes,
    },
    {
      label: 'Disk',
      now: asShareOf(stats.diskUsedBytes, stats.diskBytes),
      then: (point) => point.diskUsedBytes,
      format: asBytes,
      max: stats.diskBytes,
    },
    rate('Net in', 'netInBytesPerSecond'),
    rate('Net out', 'netOutBytesPerSecond'),
    rate('Disk read', 'diskReadBytesPerSecond'),
    rate('Disk write', 'diskWriteBytesPerSecond'),
  ]
}

/** The table of several guests. */
export const statsColumns: readonly Column<GuestStats>[] = [
  {key: 'vmid', header: 'VMID', align: 'right'},
  {key: 'name'},
  {key: 'node'},
  {key: 'status'},
  {key: 'cpus', header: 'CPUS', align: 'right', default: false},
  {key: 'cpuUsage', header: 'CPU', format: asPercent, align: 'right'},
  {key: 'memoryUsedBytes', header: 'MEMORY USED', format: asBytes, align: 'right'},
  {key: 'memoryBytes', header: 'MEMORY', format: asBytes, align: 'right'},
  {key: 'memoryHostBytes', header: 'MEMORY ON HOST', format: asBytes, align: 'right', default: false},
  {key: 'diskUsedBytes', header: 'DISK USED', format: asBytes, align: 'right', default: false},
  {key: 'diskBytes', header: 'DISK', format: asBytes, align: 'right', default: false},
  {key: 'netInBytesPerSecond', header: 'NET IN', format: asRate, align: 'right'},
  {key: 'netOutBytesPerSecond', header: 'NET OUT', format: asRate, align: 'right'},
  {key: 'diskReadBytesPerSecond', header: 'READ', format: asRate, align: 'right'},
  {key: 'diskWriteBytesPerSecond', header: 'WRITE', format: asRate, align: 'right'},
  {key: 'ratesAt', header: 'RATES AT', format: asTime, default: false},
  {
    key: 'uptimeSeconds',
    header: 'UPTIME',
    format: (value) => (value === 0 ? '-' : asUptime(value)),
    align: 'right',
    default: false,
  },
]
