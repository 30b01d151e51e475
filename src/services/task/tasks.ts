import {err, ok, type ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {isHaRequest} from '../../domain/task/hand-off.js'
import {
  copiedBytesInLog,
  parseOutcome,
  pollDelay,
  progressInLog,
  taskPollDelay,
  type TaskReport,
  type TaskState,
  type TaskSummary,
} from '../../domain/task/task.js'
import {readUpid, type Upid} from '../../domain/task/upid.js'
import {formatSize} from '../../domain/text/size.js'
import {awakeTime} from '../../domain/time/clock.js'
import {workLog} from '../../repositories/work-log.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {checkDeadline, reportAnswer, type OperationStep, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

/** Temporary failures of a status request. They do not mean that the task has failed. */
const TRANSIENT_FAILURES: ReadonlySet<Failure['kind']> = new Set([
  'node-offline',
  'outcome-unknown',
  'protocol-error',
  'unreachable',
])

/** The state of a task that is to be stopped. */
export interface StopPreview {
  readonly upid: string
  /** False if the task had already ended. */
  readonly changed: boolean
  readonly state: TaskState
  readonly exitStatus?: string
}

type StoppedTask = StopPreview & TaskResult

/** Without a terminal, the log is read only once per this many polls, to save requests. */
const POLLS_PER_LOG = 8
/** Proxmox VE reads the log from its beginning for each page, so small pages would be slow. */
const LOG_PAGE_LINES = 50_000
/** On a terminal, the log is read at most this often, unless the user sets the poll interval. */
const LOG_INTERVAL_MS = 1000

/** Hooks that customize the wait for one kind of task. */
interface TaskObserver {
  /** The progress in the log so far. */
  readonly parseProgress?: (lines: readonly string[]) => OperationStep | undefined
  /** Called after each poll; a failure ends the wait. @param silent the state could not be read */
  readonly onPoll?: (silent: boolean) => PromiseLike<Failure | undefined>
  /** Called before each pause, also the first. Returns the longest pause in ms that it allows. */
  readonly whileRunning?: () => Promise<number>
}

/** What the steps of one wait share. */
interface Wait {
  readonly upid: Upid
  readonly what: string
  readonly waitOptions: WaitOptions
  readonly observer: TaskObserver
  readonly startedMs: number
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
    observer: TaskObserver = {},
  ): ResultAsync<TaskReport, Failure> {
    return this.steps(async function* () {
      const upid = yield* readUpid(upidText)
      const wait = {upid, what, waitOptions, observer, startedMs: this.clock.now()}
      const reportProgress = this.progressReporter(wait)
      reportStart(wait)

      for (let attempt = 0; ; attempt++) {
        await this.pause(wait)

        // After a timeout, the task is polled once more, because it may just have ended.
        const waitFailure = checkDeadline(waitOptions, this.clock, what, upidText)
        if (waitFailure?.kind === 'interrupted') return err(waitFailure)

        const exitStatus = yield* await this.pollExitStatus(wait)
        if (exitStatus !== undefined) return ok(await this.reportEnd(wait, exitStatus))
        if (waitFailure !== undefined) return err(waitFailure)

        await reportProgress(attempt)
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

  /** Yields a log from a line on, in pages, because that of a long task can have millions of lines. */
  async *logPages(upidText: string, start = 0): AsyncGenerator<Result<string[], Failure>> {
    for (let seen = start; ; seen += LOG_PAGE_LINES) {
      const page = await readUpid(upidText).asyncAndThen((upid) => this.taskList.log(upid, seen, LOG_PAGE_LINES))
      if (page.isErr() || page.value.length > 0) yield page
      if (page.isErr() || page.value.length < LOG_PAGE_LINES) return
    }
  }

  /** Yields new log lines until the task has ended. */
  async *follow(upidText: string, waitOptions: WaitOptions): AsyncGenerator<Result<string[], Failure>> {
    const upid = readUpid(upidText)
    if (upid.isErr()) {
      yield err(upid.error)
      return
    }

    let lastLineMs = this.clock.now()
    let seen = 0
    for (;;) {
      // The status is read before the log. So if the task has ended, the log is complete.
      const status = await this.taskList.status(upid.value)
      reportAnswer(waitOptions, upidText, status)
      let failed = status.isErr() ? status.error : undefined
      for await (const page of failed === undefined ? this.logPages(upidText, seen) : []) {
        if (page.isErr()) {
          failed = page.error
        } else {
          seen += page.value.length
          lastLineMs = this.clock.now()
          yield page
        }
      }

      if (failed !== undefined && !TRANSIENT_FAILURES.has(failed.kind)) {
        yield err(failed)
        return
      }

      if (failed === undefined && status.isOk() && !status.value.running) return

      await this.clock.sleep(
        waitOptions.pollIntervalMs ?? Math.max(pollDelay(0), taskPollDelay(this.clock.now() - lastLineMs)),
        waitOptions.signal,
      )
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
      const outcome = running ? undefined : parseOutcome(exitStatus ?? '')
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
    return this.steps(async function* () {
      const upid = yield* readUpid(upidText)
      const {exitStatus, state} = yield* this.show(upidText)

      const changed = state === 'running'
      const preview = {upid: upidText, changed, state, ...defined({exitStatus})}
      const apply = (options: ApplyOptions) => this.stop(upid, preview, options)
      return ok(makePlan<StopPreview, StoppedTask>({preview, changes: changed, apply}))
    })
  }

  private stop(upid: Upid, preview: StopPreview, options: ApplyOptions): ResultAsync<StoppedTask, Failure> {
    return this.steps<StoppedTask>(async function* () {
      if (!preview.changed) return ok(preview)

      yield* this.taskList.stop(upid)
      if (options.detach === true) return ok(preview)

      const {exitStatus, outcome} = yield* this.wait(preview.upid, 'the task', options)
      return ok({...preview, state: outcome, exitStatus})
    })
  }

  /** Sleeps until the next poll is due. */
  private async pause({observer, startedMs, waitOptions}: Wait): Promise<void> {
    const allowedMs = (await observer.whileRunning?.()) ?? Infinity
    const remainingMs = Math.max(0, waitOptions.deadline - awakeTime(this.clock))
    const usualMs = this.pauseMs(waitOptions, startedMs)
    await this.clock.sleep(Math.min(usualMs, remainingMs, allowedMs), waitOptions.signal)
  }

  /** Returns undefined while the task is running, or its node does not respond. */
  private async pollExitStatus({
    observer,
    upid,
    waitOptions,
    what,
  }: Wait): Promise<Result<string | undefined, Failure>> {
    const status = await this.taskList.status(upid)
    reportAnswer(waitOptions, upid.upid, status)
    if (status.isErr() && !TRANSIENT_FAILURES.has(status.error.kind)) {
      const failed = {...status.error, upid: upid.upid}
      if (failed.kind !== 'interrupted') return err(failed)

      // Ctrl-C during a poll must give the same advice as between two polls.
      return err(checkDeadline(waitOptions, this.clock, what, upid.upid) ?? failed)
    }

    const observerFailure = await observer.onPoll?.(status.isErr())
    if (observerFailure !== undefined) {
      waitOptions.onTask?.(undefined)
      return err(observerFailure)
    }

    if (status.isErr() || status.value.running) return ok(undefined)
    return ok(status.value.exitStatus ?? '')
  }

  /** Announces the end of a task, and returns its report with the warnings in its log. */
  private async reportEnd({startedMs, upid, waitOptions, what}: Wait, exitStatus: string): Promise<TaskReport> {
    waitOptions.onTask?.(undefined)
    const durationSeconds = Math.round((this.clock.now() - startedMs) / 100) / 10
    const report = {upid: upid.upid, outcome: parseOutcome(exitStatus), exitStatus, durationSeconds}
    logEnd(upid, what, report)

    // A container's resize ends with OK even if its file system did not grow.
    const mayHideWarning = upid.type === 'resize' && report.outcome === 'ok'
    if (report.outcome !== 'warnings' && !mayHideWarning) return report

    const [{withWarnings}, log] = await Promise.all([import('./causes.js'), this.taskList.log(upid)])
    return withWarnings(what, report, log.unwrapOr([]), waitOptions)
  }

  /** Returns a function that reads the new log lines when they are due, and reports them and their progress. */
  private progressReporter({observer, upid, waitOptions, what}: Wait): (attempt: number) => Promise<void> {
    const {onLog, onStep, pollIntervalMs = LOG_INTERVAL_MS, stepsOnly} = waitOptions
    const {parseProgress = (log) => latestProgress(what, log)} = observer
    const showsPercent = onStep !== undefined && !stepsOnly
    const lines: string[] = []
    let lastReadMs = Number.NEGATIVE_INFINITY

    return async (attempt) => {
      const isLogDue = onLog !== undefined && (attempt + 1) % POLLS_PER_LOG === 0
      const isStepDue = showsPercent && this.clock.now() - lastReadMs >= pollIntervalMs
      if (!isLogDue && !isStepDue) return

      lastReadMs = this.clock.now()
      const added = (await this.taskList.log(upid, lines.length)).unwrapOr([])
      lines.push(...added)
      onLog?.(added)

      const step = added.length > 0 ? parseProgress(lines) : undefined
      if (step !== undefined) onStep?.(step)
    }
  }

  private pauseMs({pollIntervalMs}: WaitOptions, startedMs: number): number {
    return pollIntervalMs ?? taskPollDelay(this.clock.now() - startedMs)
  }
}

function reportStart({upid: {upid}, waitOptions, what}: Wait): void {
  waitOptions.onTask?.(upid)
  workLog()?.running.set(upid, what)
  if (waitOptions.stepsOnly) waitOptions.onStep?.({text: what})
}

function logEnd({type, upid}: Upid, what: string, {outcome}: TaskReport): void {
  workLog()?.running.delete(upid)
  if (outcome !== 'failed') workLog()?.done.push(isHaRequest(type) ? `request to HA for the ${what}` : what)
}

/** The newest progress in a log: a percentage, or else a byte count. */
function latestProgress(text: string, lines: readonly string[]): OperationStep | undefined {
  for (const line of lines.toReversed()) {
    const fraction = progressInLog(line)
    if (fraction !== undefined) return {text, fraction}

    const bytes = copiedBytesInLog(line)
    if (bytes !== undefined) return {text, detail: `${formatSize(bytes)} copied`}
  }

  return undefined
}
