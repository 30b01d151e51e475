import {localZoneLabel} from '../../domain/time/format.js'
import {zonedText} from '../../domain/time/zoned-run.js'
import type {JobDetails} from '../../services/job/jobs.js'
import type {Column} from '../output/columns.js'
import {asRate, asRelativeTime, asTime} from '../output/human.js'
import {coverageOf, guestNames, jobColumns} from './table.js'

/**
 * The rows of `job show`. Those that are empty or repeat another are only in CSV and `-o wide`.
 * @param zones time zones of the nodes that run the job; they are named if their clocks differ from this machine's
 */
export function jobFields(job: JobDetails, zones: readonly string[], nowMs: number): Column<JobDetails>[] {
  const next = new Date(job.nextRunAt ?? nowMs)
  const localTime = asTime(next.toISOString())
  const isLocal = zones.every((zone) =>
    zonedText(next.getTime() / 1000, zone)
      .replace('T', ' ')
      .startsWith(localTime),
  )
  const nextRun = isLocal ? localTime : `${localTime} ${localZoneLabel()}`
  const excludedDisks = job.saves.flatMap(({excludedDisks: disks, name, vmid}) =>
    disks.map(({key}) => `${key} of ${name ?? vmid}`),
  )
  const overrides: Record<string, Partial<Column<JobDetails>>> = {
    schedule: {format: (schedule) => (isLocal ? String(schedule) : `${String(schedule)} (${zones.join(', ')})`)},
    nextRunAt: {default: job.enabled, format: (time) => `${nextRun} (${asRelativeTime(time, nowMs)})`},
    all: {format: () => guestsText(job)},
    guests: {default: false},
    pool: {default: false},
    exclude: {default: false},
    bandwidthKib: {header: 'BANDWIDTH', format: (kib) => (kib === 0 ? 'unlimited' : asRate(Number(kib) * 1024))},
  }
  return [
    ...jobColumns.map((column) => ({...column, default: true, wraps: true, ...overrides[column.key]})),
    {
      key: 'saves',
      header: 'EXCLUDED DISKS',
      default: excludedDisks.length > 0,
      wraps: true,
      format: () => excludedDisks.join(', '),
    },
    // Always empty, but scripts may count on the columns of the CSV.
    {key: 'excludedDisks', default: false},
  ]
}

/** The job's selection, followed by the guests that it matches unless it already names them. */
function guestsText(job: JobDetails): string {
  if (job.guests !== undefined) return coverageOf(job)
  return `${coverageOf(job)}: ${guestNames(job.saves) || 'no guests'}`
}
