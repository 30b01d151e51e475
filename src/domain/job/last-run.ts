import type {TaskState, TaskSummary} from '../task/task.js'
import {parseCalendarEvent} from '../time/calendar-event.js'
import {zonedNextRun} from '../time/zoned-run.js'

/** The last scheduled run of a job. */
export interface JobRun {
  /** ISO 8601 UTC. */
  readonly startedAt: string
  /** The worst state among the run's tasks. Each node backs up its own guests in a separate task. */
  readonly state: TaskState
  readonly upids: readonly string[]
}

export interface ScheduledJob {
  readonly id: string
  readonly schedule?: string
  readonly node?: string
  /** Absent for jobs of all guests or of a pool. */
  readonly vmids?: readonly number[]
}

/** The scheduler checks once a minute which jobs are due. */
const LATEST_START_SECONDS = 90

const WORST_FIRST: readonly TaskState[] = ['failed', 'running', 'warnings', 'ok']

/**
 * The last run of each job. Tasks do not name their job, so they are matched by start time, user, node and guests. A task that
 * matches several jobs is ignored.
 * @param tasks newest first
 */
export function lastRuns(
  jobs: readonly ScheduledJob[],
  tasks: readonly TaskSummary[],
  timeZone: string,
): ReadonlyMap<string, JobRun> {
  const events = jobs.flatMap((job) => {
    const event = job.schedule === undefined ? undefined : parseCalendarEvent(job.schedule)
    return event?.isOk() === true ? [{job, event: event.value}] : []
  })
  const runs = new Map<string, JobRun>()
  for (const {id: guest, node, startedAt, state, type, upid, user} of tasks) {
    if (type !== 'vzdump' || user !== 'root@pam') continue
    const started = Date.parse(startedAt) / 1000
    const fitting = events.filter(
      ({event, job}) =>
        (job.node ?? node) === node &&
        (guest === undefined || guest === '' || job.vmids?.includes(Number(guest)) === true) &&
        (zonedNextRun(event, started - LATEST_START_SECONDS, timeZone) ?? Infinity) <= started,
    )
    const [only] = fitting
    if (only === undefined || fitting.length > 1) continue
    const run = runs.get(only.job.id)
    if (run === undefined) runs.set(only.job.id, {startedAt, state, upids: [upid]})
    else if (Date.parse(run.startedAt) / 1000 - started < LATEST_START_SECONDS && !sameNode(run, upid)) {
      const worst = WORST_FIRST.find((candidate) => candidate === state || candidate === run.state) ?? state
      runs.set(only.job.id, {startedAt, state: worst, upids: [...run.upids, upid]})
    }
  }

  return runs
}

/** A run has one task per node, so another task of the same node belongs to an earlier run. */
function sameNode({upids}: JobRun, upid: string): boolean {
  const nodeOf = (text: string) => text.split(':')[1]
  return upids.some((known) => nodeOf(known) === nodeOf(upid))
}
