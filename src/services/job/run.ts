import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import {guestsOfJob, type BackupJob} from '../../domain/job/job.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {BackupRequest} from '../backup/send.js'

/** The backups of a job that runs now. */
export interface JobRunPlan {
  readonly guests: readonly Guest[]
  readonly request: BackupRequest
  /** VMIDs of deleted guests. */
  readonly missing: readonly number[]
}

/** Options that define when a job runs and which guests it includes. All others are options of the backup itself. */
const PLANNING: ReadonlySet<string> = new Set([
  'all',
  'comment',
  'dow',
  'enabled',
  'exclude',
  'id',
  'mode',
  'next-run',
  'node',
  'pool',
  'repeat-missed',
  'schedule',
  'starttime',
  'storage',
  'type',
  'vmid',
])

/**
 * Returns the guests and backup options for running a job now. Fails with `not-found` if the job includes no guests.
 */
export function jobRunPlan(job: BackupJob, guests: readonly Guest[]): Result<JobRunPlan, Failure> {
  const chosen = guestsOfJob(job, guests).sort(byVmid)
  const missing = (job.vmids ?? []).filter((vmid) => !guests.some((guest) => guest.vmid === vmid))
  if (chosen.length === 0) {
    return fail('not-found', `backup job ${job.id} includes no guests`, {
      hint: prose`To show it: ${homelab`proxmox job show ${job.id}`}`,
      details: {id: job.id, missing},
    })
  }

  const options = Object.entries(job.options).flatMap(([option, value]) =>
    PLANNING.has(option) || value === undefined || value === null ? [] : [[option, plain(value)] as const],
  )
  return ok({
    guests: chosen,
    missing,
    request: {
      ...Object.fromEntries(options),
      mode: job.mode,
      ...(job.storage !== undefined && {storage: job.storage}),
    },
  })
}

/** Converts an option back to a property string. Some releases return these as objects, but only accept strings. */
function plain(value: unknown): unknown {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.entries(value)
        .map(([key, part]) => `${key}=${String(part)}`)
        .join(',')
    : value
}
