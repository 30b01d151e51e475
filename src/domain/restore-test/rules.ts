import type {Backup} from '../backup/backup.js'
import {compact} from '../compact.js'
import {failure, type Failure} from '../failure.js'
import type {Guest} from '../guest.js'
import type {BackupJob} from '../job/job.js'
import {formatTimeWithZone} from '../time/format.js'

/** A cautious restore speed: half of a gigabit link. */
const RESTORE_KIB_PER_SECOND = 50 * 1024
const MAX_LOG_LINES = 2
const LOG_CAUSE =
  /premature end|checksum|crc error|corrupt|unexpected e(?:nd|of)|short vma|wrong magic|unable to load (?:blob|chunk)|chunk.*failed|failed to exec|error occurred during live-restore/i

interface VmidUsers {
  readonly backups: readonly Backup[]
  readonly guests: readonly Guest[]
  readonly jobs?: readonly BackupJob[]
}

/**
 * Returns the VMIDs that a test guest must not get. Deleting it would remove its VMID from the jobs, and a job that
 * backed it up would prune the backups with that VMID.
 */
export function reservedVmids({backups, guests, jobs = []}: VmidUsers): Set<number> {
  return new Set([
    ...compact([...guests, ...backups].map(({vmid}) => vmid)),
    ...jobs.flatMap(({exclude, vmids = []}) => [...vmids, ...exclude]),
  ])
}

/** Estimates the duration of a restore in ms. A limit of 0 means none. */
export function estimateRestoreMs(sizeBytes = 0, bandwidthKib = 0): number {
  const kibPerSecond = Math.min(bandwidthKib || Infinity, RESTORE_KIB_PER_SECOND)
  return (sizeBytes / 1024 / kibPerSecond) * 1000
}

/**
 * Returns a `refused` failure if a job would back up a test guest that exists until `endMs`. A job that is already
 * running has chosen its guests. Without `node`, the test guest may be on any node.
 */
export function jobConflict(
  jobs: readonly BackupJob[],
  {endMs, node, pool}: {readonly endMs: number; readonly node?: string; readonly pool?: string | undefined},
): Failure | undefined {
  const due = jobs
    .filter((job) => job.enabled && (node === undefined || (job.node ?? node) === node))
    .filter((job) => job.all || (pool !== undefined && job.pool === pool))
    .find(({nextRunAt}) => nextRunAt !== undefined && Date.parse(nextRunAt) <= endMs)
  if (due === undefined) return undefined
  return failure(
    'refused',
    `the job ${due.id} starts at ${formatTimeWithZone(due.nextRunAt!)}, and would back up the test guest`,
    {
      hint: 'Run the test after that job',
    },
  )
}

/** Describes a failure. The status of a failed restore names only an exit code, so the cause is added from its log. */
export function reasonOf({message, taskLog = []}: Failure): string {
  const causes = taskLog
    .map((line) => line.trim())
    .filter((line) => LOG_CAUSE.test(line) && !line.startsWith('TASK ERROR'))
  return causes.length === 0 ? message : `the task log says: ${causes.slice(0, MAX_LOG_LINES).join('; ')}`
}
