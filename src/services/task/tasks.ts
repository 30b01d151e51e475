import {err, ok, okAsync, type ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {
  copiedBytesInLog,
  outcomeOf,
  progressInLog,
  taskPollDelay,
  type TaskReport,
  type TaskState,
  type TaskSummary,
} from '../../domain/task/task.js'
import {readUpid, type Upid} from '../../domain/task/upid.js'
import {formatSize} from '../../domain/text/size.js'
import {awakeTime} from '../../domain/time/clock.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {checkDeadline, reportAnswer, type Step, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {workLog} from '../../repositories/work-log.js'

/** Temporary failures of a status request. They do not mean that the task has failed. */
const TRANSIENT_FAILURES: ReadonlySet<Failure['kind']> = new Set([
  'node-offline',
  'outcome-unknown',
  'protocol-error',
  'unreachable',
])

interface StopPreview {
  readonly upid: string
  /** False if the task had already ended. */
  readonly changed: boolean
  readonly state: TaskState
  readonly exitStatus?: string
}

type StoppedTask = StopPreview & TaskResult

/** Without a terminal, the log is read only once per this many polls, to save requests. */
const POLLS_PER_LOG = 8
/** On a terminal, the log is read at most this often, unless the user sets the poll interval. */
const LOG_INTERVAL_MS = 1000

/** Hooks that customize the wait for one kind of task. */
interface TaskObserver {
  /** The progress in the log so far. */
  readonly stepOf?: (lines: readonly string[]) => Step | undefined
  /** Called after each poll; a failure ends the wait. @param silent the state could not be read */
  readonly onPoll?: (silent: boolean) => PromiseLike<Failure | undefined>
  /** Called before each pause, also the first. Returns the longest pause in ms that it allows. */
  readonly whileRunning?: () => Promise<number>
}

/** Waits for tasks, reads their logs and stops them. */
export class TaskService extends Service {
  /**
   * Waits until a task has ended, whatever its result. A lost connection does not end the wait.
   * @param what what the task does, for messages: `clone of VM 9000`
   * @returns `timeout` or `interrupted` with the UPID when waiting stopped first
   */
  wait(
    upidText: string,
    what: string,
    waitOptions: WaitOptions,
    {onPoll, stepOf = (lines) => stepFrom(what, lines), whileRunning}: TaskObserver = {},
  ): ResultAsync<TaskReport, Failure> {
    return this.steps(async function* () {
      const upid = yield* readUpid(upidText)
      const started = this.clock.now()
      const lines: string[] = []
      let logReadMs = Number.NEGATIVE_INFINITY
      const showsPercent = waitOptions.onStep !== undefined && waitOptions.stepsOnly !== true
      waitOptions.onTask?.(upidText)
      workLog()?.running.set(upidText, what)
      if (waitOptions.stepsOnly) waitOptions.onStep?.({text: what})
      for (let attempt = 0; ; attempt++) {
        const maxPauseMs = (await whileRunning?.()) ?? Infinity
        const left = Math.max(0, waitOptions.deadline - awakeTime(this.clock))
        await this.clock.sleep(
          Math.min(this.pauseMs(waitOptions, attempt, started), left, maxPauseMs),
          waitOptions.signal,
        )
        const waitFailure = checkDeadline(waitOptions, this.clock, what, upidText)
        if (waitFailure?.kind === 'interrupted') return err(waitFailure)
        const status = await this.taskList.status(upid)
        reportAnswer(waitOptions, upidText, status)
        // Ctrl-C during a poll must give the same advice as between two polls.
        if (status.isErr() && status.error.kind === 'interrupted')
          return err(checkDeadline(waitOptions, this.clock, what, upidText) ?? {...status.error, upid: upidText})
        if (status.isErr() && !TRANSIENT_FAILURES.has(status.error.kind)) return err({...status.error, upid: upidText})
        const lost = await onPoll?.(status.isErr())
        if (lost !== undefined || (status.isOk() && !status.value.running)) waitOptions.onTask?.(undefined)
        if (lost !== undefined) return err(lost)
        if (status.isOk() && !status.value.running) {
          const exitStatus = status.value.exitStatus ?? ''
          const durationSeconds = Math.round((this.clock.now() - started) / 100) / 10
          const report = {upid: upidText, outcome: outcomeOf(exitStatus), exitStatus, durationSeconds}
          logEnd(upid, what, report)
          // A container's resize ends with OK even if its file system did not grow.
          const mayHideWarning = upid.type === 'resize' && report.outcome === 'ok'
          if (report.outcome !== 'warnings' && !mayHideWarning) return ok(report)

          const [{withWarnings}, log] = await Promise.all([import('./causes.js'), this.taskList.log(upid)])
          return ok(withWarnings(what, report, log.unwrapOr([]), waitOptions))
        }

        if (waitFailure !== undefined) return err(waitFailure)
        const isLogDue = waitOptions.onLog !== undefined && (attempt + 1) % POLLS_PER_LOG === 0
        const isStepDue =
          showsPercent && this.clock.now() - logReadMs >= (waitOptions.pollIntervalMs ?? LOG_INTERVAL_MS)
        if (!isStepDue && !isLogDue) continue
        logReadMs = this.clock.now()
        const added = (await this.taskList.log(upid, lines.length)).unwrapOr([])
        lines.push(...added)
        waitOptions.onLog?.(added)
        const step = added.length > 0 ? stepOf(lines) : undefined
        if (step !== undefined) waitOptions.onStep?.(step)
      }
    })
  }

  /**
   * Like `wait`, but a failed task is a failure, with the last lines of its log. For a task that copies disks, use
   * `PoolGuard`.
   */
  waitOk(
    upidText: string,
    what: string,
    waitOptions: WaitOptions,
    observer?: TaskObserver,
  ): ResultAsync<TaskReport, Failure> {
    return this.steps(async function* () {
      const report = yield* this.wait(upidText, what, waitOptions, observer)
      if (report.outcome !== 'failed') return ok(report)
      const lines = await this.log(report.upid).unwrapOr([])
      const {taskFailure} = await import('./causes.js')
      return err(taskFailure(what, report, lines))
    })
  }

  log(upidText: string): ResultAsync<string[], Failure> {
    return readUpid(upidText).asyncAndThen((upid) => this.taskList.log(upid))
  }

  /** Yields new log lines until the task has ended. */
  async *follow(upidText: string, waitOptions: WaitOptions): AsyncGenerator<Result<string[], Failure>> {
    const upid = readUpid(upidText)
    if (upid.isErr()) {
      yield err(upid.error)
      return
    }

    const started = this.clock.now()
    let seen = 0
    for (let attempt = 0; ; attempt++) {
      // The status is read before the log. So if the task has ended, the log is complete.
      const status = await this.taskList.status(upid.value)
      reportAnswer(waitOptions, upidText, status)
      const lines = status.isErr() ? err(status.error) : await this.taskList.log(upid.value, seen)
      if (lines.isErr() && !TRANSIENT_FAILURES.has(lines.error.kind)) {
        yield err(lines.error)
        return
      }

      if (lines.isOk() && lines.value.length > 0) {
        seen += lines.value.length
        attempt = 0
        yield ok(lines.value)
      }

      if (status.isOk() && !status.value.running) return
      await this.clock.sleep(this.pauseMs(waitOptions, attempt, started), waitOptions.signal)
      const waitFailure = checkDeadline(waitOptions, this.clock, `task ${upidText}`, upidText)
      if (waitFailure !== undefined) {
        yield err(waitFailure)
        return
      }
    }
  }

  show(upidText: string): ResultAsync<TaskSummary, Failure> {
    return this.steps(async function* () {
      const upid = yield* readUpid(upidText)
      const {running, exitStatus} = yield* this.taskList.status(upid)
      const outcome = running ? undefined : outcomeOf(exitStatus ?? '')
      return ok(
        defined({
          upid: upidText,
          node: upid.node,
          type: upid.type,
          id: upid.id === '' ? undefined : upid.id,
          user: upid.user,
          state: outcome ?? ('running' as const),
          outcome,
          exitStatus,
          startedAt: upid.startTime.toISOString(),
        }),
      )
    })
  }

  /** Plans to stop a task. A task that has already ended needs no change. */
  planStop(upidText: string): ResultAsync<Plan<StopPreview, StoppedTask>, Failure> {
    return readUpid(upidText).asyncAndThen((upid) =>
      this.show(upidText).map(({exitStatus, state}) => {
        const changed = state === 'running'
        const preview = {upid: upidText, changed, state, ...defined({exitStatus})}
        return makePlan<StopPreview, StoppedTask>({
          preview,
          changes: changed,
          apply: (options) => {
            if (!changed) return okAsync(preview)
            const stopping = this.taskList.stop(upid)
            if (options.detach === true) return stopping.map(() => preview)
            return stopping
              .andThen(() => this.wait(upidText, 'the task', options))
              .map((task) => ({upid: upidText, changed, state: task.outcome, exitStatus: task.exitStatus}))
          },
        })
      }),
    )
  }

  private pauseMs({pollIntervalMs}: WaitOptions, attempt: number, startedMs: number): number {
    return pollIntervalMs ?? taskPollDelay(attempt, this.clock.now() - startedMs)
  }
}

function logEnd({type, upid}: Upid, what: string, {outcome}: TaskReport): void {
  workLog()?.running.delete(upid)
  // A task such as `hamigrate` only queues the work.
  if (outcome !== 'failed') workLog()?.done.push(type.startsWith('ha') ? `request to HA for the ${what}` : what)
}

/** The newest progress in a log: a percentage, or else a byte count. */
function stepFrom(text: string, lines: readonly string[]): Step | undefined {
  for (const line of lines.toReversed()) {
    const fraction = progressInLog(line)
    if (fraction !== undefined) return {text, fraction}
    const bytes = copiedBytesInLog(line)
    if (bytes !== undefined) return {text, detail: `${formatSize(bytes)} copied`}
  }

  return undefined
}
