import {formatRetention, type Retention} from '../../domain/backup/retention.js'
import {defined} from '../../domain/defined.js'
import {homelab} from '../../domain/text/advice.js'
import {localZoneLabel} from '../../domain/time/format.js'
import type {ChangedJob, JobGuest, JobPlan, JobPreview, JobView} from '../../services/job/jobs.js'
import type {ChangeText} from '../change.js'
import type {Column} from '../output/columns.js'
import {asRelativeTime, asTime} from '../output/human.js'

/** The API keys that select the guests of a job. */
const SELECTION_KEYS: ReadonlySet<string> = new Set(['all', 'exclude', 'node', 'pool', 'vmid'])
const SWITCH_KEYS: ReadonlySet<string> = new Set(['enabled', 'protected', 'repeat-missed'])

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
export function coverageOf(job: Pick<JobView, 'all' | 'exclude' | 'guests' | 'node' | 'pool'>): string {
  const parts = [selectionText(job)]
  if (job.exclude.length > 0) parts.push(`but ${guestNames(job.exclude)}`)
  if (job.node !== undefined) parts.push(`on ${job.node}`)
  return parts.join(' ')
}

function selectionText({all, guests, pool}: Pick<JobView, 'all' | 'guests' | 'pool'>): string {
  if (guests !== undefined) return guestNames(guests)
  if (all) return 'all'
  return pool === undefined ? 'none' : `pool ${pool}`
}

export function guestNames(guests: readonly JobGuest[]): string {
  return guests.map(({missing, name, vmid}) => `${name ?? vmid}${missing === true ? ' (deleted)' : ''}`).join(', ')
}

/** Texts of `job create` and `job set`. */
export function jobText(plan: JobPlan): ChangeText<JobPreview, ChangedJob> {
  const verb = plan.before === undefined ? 'create' : 'change'
  return {
    planned({changes, id, nextRuns}) {
      if (verb === 'change' && changes.length === 0) return `job ${id}: no changes`

      const lines = [`would ${verb} job ${id}:`, ...guestChangeLines(plan), ...settingLines(changes)]
      if (nextRuns.length > 0 && plan.after.enabled) {
        lines.push(`  next runs: ${nextRuns.map(asTime).join(', ')} ${localZoneLabel()}`)
      }

      return lines.join('\n')
    },
    ...(plan.destructive && {question: `${verb === 'create' ? 'Create' : 'Change'} the job anyway?`}),
    check: ({id}) => homelab`proxmox job show ${id}`,
    done({changed, changes, enabled, id, nextRunAt}) {
      if (!changed) return `job ${id}: no changes`

      const runs = nextRunAt === undefined || !enabled ? [] : [`  next run: ${asTime(nextRunAt)} ${localZoneLabel()}`]
      return [`job ${id} ${verb}d${enabled ? '' : ' (disabled)'}`, ...changeLines(changes), ...runs].join('\n')
    },
  }
}

/** Names the guests that a list gains and loses. Any other selection is described in full. */
function guestChangeLines({after, before, preview}: JobPlan): string[] {
  if (!preview.changes.some(({key}) => SELECTION_KEYS.has(key))) return []
  if (before === undefined) return [`  guests: ${coverageOf(after)}`]
  if (before.guests === undefined || after.guests === undefined || before.node !== after.node) {
    return [`  guests: ${coverageOf(before)} -> ${coverageOf(after)}`]
  }

  const added = guestsExcept(after.guests, before.guests)
  const removed = guestsExcept(before.guests, after.guests)
  const lines: string[] = []
  if (added.length > 0) lines.push(`  add: ${guestNames(added)}`)
  if (removed.length > 0) lines.push(`  remove: ${guestNames(removed)}`)
  return [...lines, `  guests afterwards: ${coverageOf(after)}`]
}

function guestsExcept(guests: readonly JobGuest[], others: readonly JobGuest[]): JobGuest[] {
  return guests.filter(({vmid}) => !others.some((other) => other.vmid === vmid))
}

function settingLines(changes: JobPreview['changes']): string[] {
  const settings = changes.filter(({key}) => !SELECTION_KEYS.has(key))
  const yesOrNo = (value: string | undefined) => value && (value === '1' ? 'yes' : 'no')
  const readable = settings.map(({after, before, key}) => {
    if (SWITCH_KEYS.has(key)) return defined({key, before: yesOrNo(before), after: yesOrNo(after)})
    return defined({key: key === 'prune-backups' ? 'keep' : key, before, after})
  })
  return changeLines(readable)
}

function changeLines(changes: ChangedJob['changes']): string[] {
  return changes.map(
    ({key, before, after}) => `  ${key}: ${before === undefined ? '' : `${before} -> `}${after ?? 'not set'}`,
  )
}
