import {err, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {awakeTime, type Clock} from '../../domain/time/clock.js'
import type {Waiting} from '../../domain/time/until.js'

/** The current step of a long operation. */
export interface OperationStep {
  readonly text: string
  /** Progress from 0 to 1. */
  readonly fraction?: number
  /** Text that changes during the step, such as a byte count. Logs omit it. */
  readonly detail?: string
}

export interface WaitOptions {
  /** When to stop waiting, as an `awakeTime`. The task continues. */
  readonly deadline: number
  /** Interval between two polls; default: increasing. */
  readonly pollIntervalMs?: number
  /** Stops waiting, but not the task. */
  readonly signal?: AbortSignal
  /**
   * Called before steps that must not be interrupted. During them, an interrupt aborts the signal but no requests.
   * `left` is shown to users who force the program to exit. Call the returned function after these steps.
   */
  readonly onCritical?: (left: Prose) => () => void
  readonly onStep?: (step: OperationStep) => void
  /** Called when a new guest has started, and only its user data is left to wait for. */
  readonly onFirstBoot?: () => void
  /** True if no percentages are shown. Each task is then one step, and its log is not read for progress. */
  readonly stepsOnly?: boolean
  /** Called periodically with the new log lines of a long task. */
  readonly onLog?: (lines: readonly string[]) => void
  /** Called with the UPID of each task, and with undefined when it has ended. */
  readonly onTask?: (upid: string | undefined) => void
  /** Called with the warnings of successful steps. */
  readonly onWarning?: (text: Prose) => void
  /** Called with advice that the user needs while the wait continues. */
  readonly onNote?: ((text: Prose) => void) | undefined
  /** Called after each poll; with the failure if the server could not be reached. `wait` identifies the operation. */
  readonly onAnswer?: (wait: string, lost: Failure | undefined) => void
}

const LAST_STEP_MS = 5 * 60_000

/** Options for steps that must be finished even after an interruption or a timeout. */
export function uninterruptible({signal: _, ...options}: WaitOptions, clock: Clock): WaitOptions {
  return {...options, deadline: Math.max(options.deadline, awakeTime(clock) + LAST_STEP_MS)}
}

export function reportAnswer(waitOptions: WaitOptions, wait: string, answer: Result<unknown, Failure>): void {
  if (waitOptions.signal?.aborted === true) return

  waitOptions.onAnswer?.(wait, answer.isErr() && answer.error.kind === 'unreachable' ? answer.error : undefined)
}

/** True if waiting ended before the task did. */
export function isTaskStillRunning({kind}: Failure): boolean {
  return kind === 'interrupted' || kind === 'timeout'
}

/** The failure if the time limit is exceeded, or the wait was interrupted. */
export function checkDeadline(
  waitOptions: WaitOptions,
  clock: Clock,
  what: string,
  upid?: string,
): Failure | undefined {
  if (waitOptions.signal?.aborted === true) return endOfWait('interrupted', what, upid)
  return awakeTime(clock) >= waitOptions.deadline ? endOfWait('timeout', what, upid) : undefined
}

function endOfWait(kind: 'interrupted' | 'timeout', what: string, upid?: string): Failure {
  const extras =
    upid === undefined
      ? {}
      : {upid, hint: prose`The task is still running. To wait for it again: ${homelab`proxmox task wait ${upid}`}`}
  return failure(kind, `${kind === 'timeout' ? 'timed out' : 'interrupted while'} waiting for ${what}`, extras)
}

/**
 * Returns options for `until`.
 * @param pauseMs the default interval between polls
 */
export function pollingOptions(
  {deadline, pollIntervalMs, signal}: WaitOptions,
  clock: Clock,
  pauseMs: Waiting<unknown>['pauseMs'],
  what: string,
  upid?: string,
): Waiting<Result<never, Failure>> {
  return {clock, deadline, signal, pauseMs: pollIntervalMs ?? pauseMs, late: (why) => err(endOfWait(why, what, upid))}
}
