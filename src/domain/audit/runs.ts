/** Question 2: was the guest backed up? Each job is judged by its own schedule, its last run and its storage. */

import {compact} from '../compact.js'
import type {Guest} from '../guest.js'
import {failedStorage, nextDue, wasDue, type BackupTask, type NodeHistory} from '../job/last-run.js'
import {canHoldLock} from '../task/locks.js'
import type {TaskSummary} from '../task/task.js'
import {homelab, prose, runOn} from '../text/advice.js'
import {DAY_MS, formatDuration} from '../time/duration.js'
import {formatTimeWithZone} from '../time/format.js'
import type {AuditCode} from './codes.js'
import {isNewGuest, RECENT_MS, workingJobs} from './coverage.js'
import {newestGood, timeOf, type AuditedJob, type AuditFacts, type GuestFacts} from './facts.js'
import {backUpNow, problem, warning, type Fault} from './finding.js'
import {lifetimeOf} from './lifetime.js'
import {finishedBackupFaults, withRunErrors} from './run-errors.js'
import {isAsleep, listingFailure, savedBeforeSleep} from './sleeping.js'

/** A run counts as missed if it has not started this long after its time. */
export const GRACE_MS = 15 * 60_000
/** A run counts as stuck after this time, unless the node's runs usually take a third of it or more. */
const STUCK_MS = 8 * 3_600_000
/** With these faults, the job itself works. */
const ABOUT_BACKUP: ReadonlySet<AuditCode> = new Set(['backup-had-errors', 'not-frozen'])

/** One job, as it concerns one guest. */
interface JobOfGuest {
  readonly job: AuditedJob
  readonly subject: GuestFacts
  readonly history: NodeHistory
  /** The job's last finished task on the guest's node. */
  readonly run: BackupTask | undefined
  /** Time of the guest's newest backup on the job's storage, in ms since 1970. 0 if it has none. */
  readonly backupMs: number
}

export function runFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {backups, guest} = subject
  const jobs = workingJobs(guest, facts)
  if (jobs.length === 0) return []

  const history = facts.nodes.get(guest.node)?.history
  if (history === undefined) {
    const overdue = compact(jobs.map((job) => overdueWithoutHistory(job, subject, facts)))
    return [...overdue, warning('not-checked', `the tasks of ${guest.node} cannot be read`)]
  }

  const faults = jobs.flatMap((job) => {
    const run = history.runs.get(job.id)?.find(({state}) => state !== 'running')
    const newest = backups.find(({storage}) => storage === job.storage)
    const backupMs = newest === undefined ? savedBeforeSleep(subject, facts, job.storage) : timeOf(newest)
    const found = faultsOfJob({job, subject, history, run, backupMs}, facts)
    return found.map((fault) => (ABOUT_BACKUP.has(fault.code) ? fault : {...fault, job: job.id}))
  })
  if (!hasStaleLock(guest, history) || faults.some(({code}) => code === 'backup-failed')) return faults
  return [...faults, warning('guest-locked', `locked (${guest.lock}), so the next backup will fail`, unlock(guest))]
}

/** Allows the autopilot's schedule the same time for its first backup as a job. The autopilot reports its runs itself. */
export function scheduleFaults(subject: GuestFacts, facts: AuditFacts): Fault[] {
  const {backups, service} = subject
  if (service?.storage === undefined || backups.some(({storage}) => storage === service.storage)) return []
  if (!canWaitForFirstBackup(subject, facts)) return []
  return [warning('first-backup-pending', 'the autopilot has not made its first backup yet')]
}

function canWaitForFirstBackup(subject: GuestFacts, facts: AuditFacts): boolean {
  const elsewhere = newestGood(subject)
  return isNewGuest(subject, facts) || (elsewhere !== undefined && facts.nowMs - timeOf(elsewhere) <= RECENT_MS)
}

/** Without the node's tasks and time zone, a run may be late or still going on. A day after it was due, it is missing. */
function overdueWithoutHistory(job: AuditedJob, {backups}: GuestFacts, {nowMs}: AuditFacts): Fault | undefined {
  const newest = backups.find(({storage}) => storage === job.storage)
  const dueMs = newest && nextDue(job, timeOf(newest) + DAY_MS / 2, 'UTC')
  if (dueMs === undefined || nowMs < dueMs + DAY_MS) return undefined

  const reason = `job ${job.id} has made no current backup on ${job.storage}`
  return {...problem('backup-missing', reason, {fix: backUpNow(job.storage)}), job: job.id}
}

/** Applies a fixed limit to the age of the newest good backup, whatever the schedules say. */
export function ageFaults(subject: GuestFacts, facts: AuditFacts, maxAgeMs: number): Fault[] {
  const newest = newestGood(subject)
  if (newest !== undefined && facts.nowMs - timeOf(newest) <= maxAgeMs) return []

  const savedMs = savedBeforeSleep(subject, facts)
  if (facts.nowMs - savedMs <= maxAgeMs) return []

  // A newer backup may be on a storage that could not be listed.
  const offline = compact(facts.storages.map(({storage}) => offlineStorage(storage, subject.guest, facts)))
  if (offline.length > 0 && savedMs === 0) return offline

  const fix = newest && backUpNow(newest.storage)
  return [problem('backup-too-old', `no backup from the last ${formatDuration(maxAgeMs / 1000)} was found`, {fix})]
}

/** Reports only the first cause that applies, because the later ones follow from it. */
function faultsOfJob(context: JobOfGuest, facts: AuditFacts): Fault[] {
  const {backupMs, history, run, subject} = context
  const stuck = stuckTask(history, facts.nowMs)
  if (stuck !== undefined) {
    const reason = `a backup task on ${stuck.node} has been running since ${formatTimeWithZone(stuck.startedAt)}, and blocks all later backups`
    const report = isOverdue(context, Math.max(backupMs, startOf(stuck)), facts) ? problem : warning
    const advice = 'Stop the task if its log shows no progress.'
    return [report('run-stuck', reason, {advice, fix: () => homelab`proxmox task stop ${stuck.upid}`})]
  }

  const failed = run && failedBackup(context, run, facts)
  if (failed?.severity === 'problem') return [failed]

  const unseen = unseenBackups(context, facts)
  if (unseen !== undefined && !hasLoggedRun(context)) return [unseen]

  const overdue = overdueBackup(context, facts)
  if (overdue?.severity === 'problem') return [overdue]

  const fault = unseen ?? overdue ?? failed
  if (fault !== undefined) return [fault]
  return run === undefined ? [] : finishedBackupFaults(run, subject.guest.vmid)
}

function failedBackup(
  {backupMs, history, job, subject}: JobOfGuest,
  run: BackupTask,
  facts: AuditFacts,
): Fault | undefined {
  const {config, guest} = subject
  if (run.state !== 'failed' || startOf(run) < lifetimeOf(guest, config, facts).createdMs) return undefined

  const isGuestError = run.exitStatus === 'job errors'
  if (run.log === undefined && isGuestError) {
    const reason = `the last run of job ${job.id} had errors, and its log cannot be read`
    return backupMs < startOf(run) ? problem('backup-failed', reason) : warning('not-checked', reason)
  }

  const outcome = run.log?.guests.get(guest.vmid)
  if (isGuestError && outcome?.state !== 'failed') return undefined

  const quoted = (fault: Fault) => withRunErrors(fault, run, guest.vmid)
  if (outcome?.state === 'done') return quoted(warning('run-failed', `job ${job.id} failed after this backup`))

  const remedy = hasStaleLock(guest, history)
    ? unlock(guest)
    : {advice: 'Fix the cause first. A warning stays until a scheduled run succeeds.'}
  const reason = `the last run of job ${job.id} failed`
  if (backupMs >= startOf(run)) {
    return quoted(warning('backup-failed', `a current backup exists, but ${reason}`, remedy))
  }

  const fix = failedStorage(run) === undefined ? backUpNow(job.storage) : undefined
  return quoted(problem('backup-failed', reason, {fix, ...remedy}))
}

/** True if task logs can stand in for the list of backups. */
function hasLoggedRun({backupMs, run}: JobOfGuest): boolean {
  return run === undefined ? backupMs > 0 : run.log !== undefined
}

function unseenBackups(context: JobOfGuest, facts: AuditFacts): Fault | undefined {
  const {job, subject} = context
  if (!isAsleep(job, facts)) return offlineStorage(job.storage, subject.guest, facts)
  if (hasLoggedRun(context)) return undefined
  return warning('not-checked', `storage ${job.storage} is disabled, and there is no log of a run of job ${job.id}`)
}

function offlineStorage(name: string, guest: Guest, facts: AuditFacts): Fault | undefined {
  const unlisted = listingFailure(name, guest.node, facts)
  if (unlisted === undefined) return undefined

  const code = unlisted.isDenied || unlisted.isSkipped ? 'not-checked' : 'storage-offline'
  return warning(code, `the backups on ${name} cannot be listed: ${unlisted.reason}`)
}

function overdueBackup(context: JobOfGuest, facts: AuditFacts): Fault | undefined {
  const {backupMs, history, job, run, subject} = context
  const {config, guest} = subject
  const fix = backUpNow(job.storage)
  const elsewhere = newestGood(subject)
  const pending = (canWaitForFirstBackup(subject, facts) ? warning : problem)(
    'first-backup-pending',
    `job ${job.id} has not made its first backup yet`,
    {fix},
  )
  const isRunning = history.runs.get(job.id)?.[0]?.state === 'running'
  if (isRunning) return backupMs === 0 ? {...pending, fix: undefined} : undefined

  const isCurrent = backupMs > 0 && !isOverdue(context, backupMs, facts)
  if (awaitsFirstRun(context, facts)) {
    if (isCurrent || facts.nowMs - backupMs <= RECENT_MS) return undefined
    return backupMs === 0 ? pending : {...pending, reason: `job ${job.id} has not run on its new schedule yet`}
  }

  if (run !== undefined && isOverdue(context, lastStartOf(context, run, facts), facts)) {
    const reason = `job ${job.id} has not run since ${formatTimeWithZone(run.startedAt)}, although its schedule is "${job.schedule}"`
    return (isCurrent ? warning : problem)('run-missed', reason, catchUp(job))
  }

  if (isCurrent) return undefined

  const wasDueSinceArrival = isOverdue(context, lifetimeOf(guest, config, facts).arrivedMs, facts)
  if (!wasDueSinceArrival) return pending
  if (run === undefined) {
    // Proxmox VE does not record when a job was created, so only a recent backup elsewhere makes this harmless.
    if (backupMs === 0 && elsewhere !== undefined && !isOverdue(context, timeOf(elsewhere), facts)) return pending

    const remedy = {advice: 'If the job is not new, check that the node is on at the scheduled time.', fix}
    if (backupMs === 0) {
      return problem('backup-missing', `job ${job.id} has made no backup on ${job.storage} yet`, remedy)
    }

    const reason = `no run of job ${job.id} is on record, and ${job.storage} has no current backup`
    return problem('run-missed', reason, remedy)
  }

  // The guest joined the job after its last run. This also recognizes a clone, which has no creation time.
  const wasLeftOut = run.log?.guests.has(guest.vmid) === false
  if (wasLeftOut && backupMs === 0) return pending
  if (wasLeftOut) return problem('backup-missing', `not included in the last run of job ${job.id}`, {fix})
  return problem(
    'backup-missing',
    `the backup from the last run of job ${job.id} is not on ${job.storage}, or is incomplete`,
    {fix},
  )
}

/** True if no run can have been missed, because none was due since the job got its schedule. */
function awaitsFirstRun({history, job}: JobOfGuest, {nowMs}: AuditFacts): boolean {
  if (job.scheduledSinceMs === undefined) return false
  return nowMs < (nextDue(job, job.scheduledSinceMs, history.timeZone) ?? 0) + GRACE_MS
}

/** The start of the job's last run for this guest, in ms since 1970. The guest may have been on another node then. */
function lastStartOf({job, subject}: JobOfGuest, run: BackupTask, {nodes}: AuditFacts): number {
  const runs = [...nodes.values()].flatMap(({history}) => history?.runs.get(job.id) ?? [])
  return Math.max(startOf(run), ...runs.filter(({log}) => log?.guests.has(subject.guest.vmid)).map(startOf))
}

/** True if the job should have run again since the given time. */
function isOverdue({history: {timeZone}, job, run}: JobOfGuest, sinceMs: number, {nowMs}: AuditFacts): boolean {
  const dueMs = nextDue(job, sinceMs, timeZone) ?? 0
  if (nowMs < dueMs + GRACE_MS) return false
  if (run === undefined || wasDue(job, run, timeZone)) return true

  // The last run does not fit the schedule, which may have been set only after `dueMs`. So allow one whole interval.
  const intervalMs = (nextDue(job, dueMs, timeZone) ?? dueMs) - dueMs
  return sinceMs + intervalMs + GRACE_MS <= nowMs
}

function catchUp(job: AuditedJob): Pick<Fault, 'advice' | 'fix'> {
  if (job.repeatMissed === true) return {advice: 'Check that the service pvescheduler runs on the node.'}
  return {
    advice: 'If the node is off at that time, let the job catch up when it starts.',
    fix: () => homelab`proxmox job set ${job.id} --repeat-missed`,
  }
}

/** A node runs one backup task at a time, so any stuck task blocks every job. */
function stuckTask({tasks}: NodeHistory, nowMs: number): TaskSummary | undefined {
  const backups = tasks.filter(({type}) => type === 'vzdump')
  const longestSeconds = Math.max(
    0,
    ...backups.map(({durationSeconds = 0, state}) => (state === 'ok' ? durationSeconds : 0)),
  )
  const limitMs = Math.max(STUCK_MS, 3 * longestSeconds * 1000)
  return backups.findLast((task) => task.state === 'running' && nowMs - startOf(task) > limitMs)
}

/** True if no running task can hold the guest's lock. A hibernated VM is locked, but can be backed up. */
function hasStaleLock({lock, vmid}: Guest, {tasks}: NodeHistory): boolean {
  if (lock === undefined || ['clone', 'create', 'suspended'].includes(lock)) return false
  return !tasks.some((task) => task.state === 'running' && (task.type === 'vzdump' || canHoldLock(task, vmid, lock)))
}

/** The API cannot unlock a container. */
function unlock({type}: Guest): Pick<Fault, 'advice' | 'fix'> {
  if (type === 'lxc') {
    return {advice: prose`Run "${runOn('node')`pct unlock VMID`}" on the container's node.`, fix: undefined}
  }

  return {
    advice: prose`The fix needs a password login as root@pam. Otherwise, run "${runOn('node')`qm unlock VMID`}" on the VM's node.`,
    fix: (guests) => homelab`proxmox vm unlock ${guests}`,
  }
}

function startOf({startedAt}: TaskSummary): number {
  return Date.parse(startedAt)
}
