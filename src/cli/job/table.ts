import {formatRetention, type Retention} from '../../domain/backup/retention.js'
import type {ChangedJob, JobGuest, JobPreview, JobView} from '../../services/job/jobs.js'
import type {ChangeText} from '../change.js'
import type {Column} from '../output/columns.js'
import {asRelativeTime, asTime} from '../output/human.js'
import {homelab} from '../../domain/text/advice.js'
import {localZoneLabel} from '../../domain/time/format.js'

export const jobColumns: readonly Column<JobView>[] = [
  {key: 'id', header: 'ID', whole: true},
  {key: 'enabled', format: (value) => (value === true ? 'yes' : 'no'), terminal: {default: false}},
  {key: 'schedule'},
  {
    key: 'nextRunAt',
    header: 'NEXT',
    format: asTime,
    // This replaces ENABLED, so it needs a key that is present even if there is no next run.
    terminal: {key: 'enabled', format: (_value, job, nowMs) => nextRunText(job, nowMs)},
  },
  {
    key: 'lastRun.startedAt',
    header: 'LAST RUN',
    format: asTime,
    terminal: {format: (time, _job, nowMs) => asRelativeTime(time, nowMs)},
  },
  {key: 'lastRun.state', header: 'RESULT'},
  // The key is `all` because that field is always present, unlike the other fields that select guests.
  {key: 'all', header: 'GUESTS', format: (_value, job) => coverageOf(job), dropLast: true},
  {key: 'storage', whole: true},
  {
    key: 'keep',
    format: (value) => formatRetention(value as Retention),
    rank: 1,
    terminal: {format: (value) => formatRetention(value as Retention).replaceAll('keep-', '')},
  },
  {key: 'comment', rank: 2},
  {key: 'guests', header: 'NAMED', default: false, format: (value) => guestNames(value as JobGuest[])},
  {key: 'pool', default: false},
  {key: 'exclude', default: false, format: (value) => guestNames(value as JobGuest[])},
  {key: 'node', default: false},
  {key: 'mode', default: false},
  {key: 'compress', default: false},
  {key: 'notesTemplate', header: 'NOTES', default: false},
  {key: 'protected', default: false},
  {key: 'fleecing', default: false},
  {key: 'bandwidthKib', header: 'KIB/S', default: false},
  {key: 'repeatMissed', default: false},
  {key: 'mailTo', default: false},
  {key: 'mailNotification', default: false},
  {key: 'notificationMode', default: false},
]

function nextRunText({enabled, nextRunAt}: JobView, nowMs: number): string {
  if (!enabled) return 'disabled'
  return nextRunAt === undefined ? '-' : asRelativeTime(nextRunAt, nowMs)
}

/** Describes the guests of a job, e.g. `web, db`, `all but scratch` or `pool lab on pve1`. */
export function coverageOf({
  all,
  exclude,
  guests,
  node,
  pool,
}: Pick<JobView, 'all' | 'exclude' | 'guests' | 'node' | 'pool'>): string {
  const who = guests === undefined ? (all ? 'all' : pool === undefined ? 'none' : `pool ${pool}`) : guestNames(guests)
  return [
    who,
    ...(exclude.length > 0 ? [`but ${guestNames(exclude)}`] : []),
    ...(node === undefined ? [] : [`on ${node}`]),
  ].join(' ')
}

export function guestNames(guests: readonly JobGuest[]): string {
  return guests.map(({missing, name, vmid}) => `${name ?? vmid}${missing === true ? ' (deleted)' : ''}`).join(', ')
}

/** Texts of `job create` and `job set`. */
export function jobText(verb: 'change' | 'create'): ChangeText<JobPreview, ChangedJob> {
  return {
    planned({changes, id, nextRuns}) {
      if (verb === 'change' && changes.length === 0) return `job ${id}: no changes`
      const times = nextRuns.map(asTime).join(', ')
      const runs = nextRuns.length === 0 ? [] : [`  next runs: ${times} ${localZoneLabel()}`]
      return [`would ${verb} job ${id}:`, ...changeLines(changes), ...runs].join('\n')
    },
    check: ({id}) => homelab`proxmox job show ${id}`,
    done({changed, changes, enabled, id, nextRunAt}) {
      if (!changed) return `job ${id}: no changes`
      const runs = nextRunAt === undefined || !enabled ? [] : [`  next run: ${asTime(nextRunAt)} ${localZoneLabel()}`]
      return [`job ${id} ${verb}d${enabled ? '' : ' (disabled)'}`, ...changeLines(changes), ...runs].join('\n')
    },
  }
}

function changeLines(changes: ChangedJob['changes']): string[] {
  return changes.map(
    ({key, before, after}) => `  ${key}: ${before === undefined ? '' : `${before} -> `}${after ?? 'not set'}`,
  )
}
