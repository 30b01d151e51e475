import type {BackupLog} from '../backup/log.js'
import type {TaskState, TaskSummary} from '../task/task.js'
import {parseCalendarEvent} from '../time/calendar-event.js'
import {zonedNextRun} from '../time/zoned-run.js'
import {optionText, type BackupJob} from './job.js'

/** The last scheduled run of a job. */
export interface JobRun {
  /** ISO 8601 UTC. */
  readonly startedAt: string
  /** The worst state among the run's tasks. Each node backs up its own guests in a separate task. */
  readonly state: TaskState
  readonly upids: readonly string[]
}

/** A `vzdump` task. `log` is absent if it could not be read. */
export interface BackupTask extends TaskSummary {
  readonly log?: BackupLog
}

/** The scheduler checks once a minute which jobs are due, and a busy node is later still. */
const LATEST_START_MS = 180_000
/** Enough runs to tell a daily job from one that skips a day of the week. */
const COMPARED_RUNS = 7
/** Schedules that are equally frequent, such as `mon,thu` and `wed,sun`, differ a little over a few runs. */
const RATE_TOLERANCE = 1.1
const WORST_FIRST: readonly TaskState[] = ['failed', 'running', 'warnings', 'ok']
const SELECTION = ['vmid', 'all', 'pool', 'exclude']
/** Options that distinguish jobs with the same guests, storage and time. */
const DETAILS = ['mode', 'compress', 'script', 'prune-backups', 'notes-template', 'protected']

/** The first scheduled time after `afterMs`, in ms since 1970. Undefined if the schedule is invalid or has ended. */
export function nextDue(
  {schedule}: Pick<BackupJob, 'schedule'>,
  afterMs: number,
  timeZone: string,
): number | undefined {
  const event = parseCalendarEvent(schedule ?? '')
  const seconds = event.isOk() ? zonedNextRun(event.value, Math.floor(afterMs / 1000), timeZone) : undefined
  return seconds === undefined ? undefined : seconds * 1000
}

/** Returns the enabled jobs that have a future run, most frequent first. */
export function scheduledJobs(jobs: readonly BackupJob[], nowMs: number): BackupJob[] {
  return jobs
    .filter((job) => job.enabled && (job.nextRunAt ?? nextDue(job, nowMs, 'UTC')) !== undefined)
    .map((job) => ({job, spanMs: spanOfRuns(job)}))
    .sort((a, b) => a.spanMs - b.spanMs)
    .map(({job}) => job)
}

/** True if a job's schedule has clearly more runs than those of the `others` together. */
export function runsMoreOften(job: BackupJob, others: readonly BackupJob[]): boolean {
  const otherRate = others.reduce((sum, other) => sum + 1 / spanOfRuns(other), 0)
  return 1 / spanOfRuns(job) > otherRate * RATE_TOLERANCE
}

/** The time that a job needs for a fixed number of runs. It starts at a fixed date, so that the result never changes. */
function spanOfRuns(job: BackupJob): number {
  const firstMs = nextDue(job, Date.UTC(2024, 0), 'UTC')
  let lastMs = firstMs
  for (let run = 0; run < COMPARED_RUNS && lastMs !== undefined; run++) lastMs = nextDue(job, lastMs, 'UTC')
  return firstMs === undefined || lastMs === undefined ? Number.MAX_SAFE_INTEGER : lastMs - firstMs
}

/** True if the job was due when the task started. */
export function wasDue(job: BackupJob, {startedAt}: TaskSummary, timeZone: string): boolean {
  const startMs = Date.parse(startedAt)
  return (nextDue(job, startMs - LATEST_START_MS, timeZone) ?? Infinity) <= startMs
}

/** The storage that a task could not use. Such a task logs neither its options nor its guests. */
export function failedStorage({exitStatus = ''}: TaskSummary): string | undefined {
  return /^could not (?:activate storage|get storage information for) '([^']+)'/.exec(exitStatus)?.[1]
}

/** True if a task may be a job's attempt to catch up, which failed on the storage. A manual backup can look the same. */
export function mayBeFailedCatchUp(job: BackupJob, task: TaskSummary, timeZone: string): boolean {
  const storage = failedStorage(task)
  if (storage === undefined || !job.enabled || job.repeatMissed !== true) return false

  return (job.storage ?? storage) === storage && mayIncludeGuest(job, task) && !wasDue(job, task, timeZone)
}

/**
 * Leaves out the failures that cannot be attempts to catch up, because the job was not due since its previous task.
 * @param tasks the tasks that match the job on one node, newest first
 */
export function withoutManualFailures(job: BackupJob, tasks: readonly BackupTask[], timeZone: string): BackupTask[] {
  return tasks.filter((task, index) => {
    const previous = tasks[index + 1]
    if (previous === undefined || !mayBeFailedCatchUp(job, task, timeZone)) return true

    const dueMs = nextDue(job, Date.parse(previous.startedAt), timeZone)
    return dueMs !== undefined && dueMs <= Date.parse(task.startedAt)
  })
}

/** A task has an ID only if it backs up a single guest. */
function mayIncludeGuest({vmids}: BackupJob, {id}: TaskSummary): boolean {
  return !id || vmids === undefined || vmids.includes(Number(id))
}

/**
 * Finds the job of each task, and returns the tasks by job ID. Neither a task nor its log names the job, so the start
 * time and the logged command line decide (docs/proxmox/backups.md, "Backup jobs"). The closest pairs are matched
 * first, because a job may have been edited since. Manual backups match no job.
 * @param tasks tasks that started together on one node
 */
export function matchTasks(
  jobs: readonly BackupJob[],
  tasks: readonly BackupTask[],
  timeZone: string,
): Map<string, BackupTask> {
  const pairs = tasks.flatMap((task) => jobs.map((job) => ({job, task, distance: distanceOf(job, task, timeZone)})))
  const possible = pairs.filter(({distance}) => distance < Infinity)
  possible.sort((a, b) => a.distance - b.distance || Number(b.job.enabled) - Number(a.job.enabled))
  const matched = new Map<string, BackupTask>()
  const taken = new Set<BackupTask>()
  for (const {job, task} of possible) {
    if (matched.has(job.id) || taken.has(task)) continue

    matched.set(job.id, task)
    taken.add(task)
  }

  return matched
}

/** How much each kind of doubt counts against a match. One different detail counts 1. */
const DOUBT = {otherGuests: 10, otherTime: 20, noCommandLine: 40}

/** 0 for a perfect match, and Infinity if the job cannot have started the task. */
function distanceOf(job: BackupJob, task: BackupTask, timeZone: string): number {
  if (task.user !== 'root@pam' || (job.node ?? task.node) !== task.node) return Infinity

  const isOnTime = wasDue(job, task, timeZone)
  const options = task.log?.options
  if (options === undefined) {
    const storage = failedStorage(task)
    if (!isOnTime) return mayBeFailedCatchUp(job, task, timeZone) ? DOUBT.otherTime + DOUBT.noCommandLine : Infinity
    if (storage !== undefined) return (job.storage ?? storage) === storage ? DOUBT.otherGuests : Infinity
    return mayIncludeGuest(job, task) ? DOUBT.noCommandLine : Infinity
  }

  if (options.get('quiet') !== '1' || options.get('storage') !== job.storage) return Infinity

  const differs = (key: string) => optionText(key, job.options[key]) !== optionText(key, options.get(key))
  const details = DETAILS.filter(differs).length
  if (SELECTION.some(differs)) return isOnTime ? DOUBT.otherGuests + details : Infinity
  // With `repeat-missed`, a job starts when its node comes back.
  return isOnTime ? details : DOUBT.otherTime + details
}

/** A job's task on one node. */
export interface JobTask extends TaskSummary {
  /** When the job was next due after this task started, in ms since 1970. */
  readonly nextDueMs?: number | undefined
}

/**
 * Combines a job's tasks into its last run. Undefined if there is no task.
 * @param tasks the job's newest task on each node
 */
export function lastRun(tasks: readonly JobTask[]): JobRun | undefined {
  const newestMs = Math.max(...tasks.map(({startedAt}) => Date.parse(startedAt)))
  // A node that catches up starts its part of the same run hours after the others.
  const together = tasks.filter(
    ({nextDueMs = 0, startedAt}) => newestMs < nextDueMs || newestMs - Date.parse(startedAt) < LATEST_START_MS,
  )
  const [startedAt] = together.map((task) => task.startedAt).sort()
  const state = WORST_FIRST.find((candidate) => together.some((task) => task.state === candidate))
  if (startedAt === undefined || state === undefined) return undefined
  return {startedAt, state, upids: together.map(({upid}) => upid)}
}

/** What one node remembers of its tasks. */
export interface NodeHistory {
  /** The IANA time zone in which the node reads schedules. */
  readonly timeZone: string
  /** Tasks of all types, newest first. A node keeps between about 500 and 1,000. */
  readonly tasks: readonly TaskSummary[]
  /** By job ID, newest first: the tasks that are running, and at least the last one that has ended. */
  readonly runs: ReadonlyMap<string, readonly BackupTask[]>
}
