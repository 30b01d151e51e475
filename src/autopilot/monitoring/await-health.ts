/** The one way in which updates, rollbacks, restores and recoveries wait until a service works. */

import {awakeTime, type Clock} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'

const PAUSE_MS = 5000
/** How many doubtful readings in a row end a watch. */
const MAX_DOUBTS = 3

/** How a service is doing at one moment. */
export interface Reading {
  readonly problem?: string | undefined
  /** True if waiting cannot help, as for a container that has ended with an error. */
  readonly isFinal?: boolean | undefined
  /** True if the problem may lie with the reading, such as a dropped SSH connection. */
  readonly isDoubtful?: boolean | undefined
  /** Replaces the time limit of the wait, for example because a container has a longer `start_period`. */
  readonly timeoutMs?: number | undefined
}

interface Polling {
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
}

interface HealthWait extends Polling {
  readonly timeoutMs: number
  /** How many readings in a row must be good, because a service may fail soon after its start. Default: 1. */
  readonly successes?: number
  readonly pauseMs?: number
}

/** Waits until a service works. Otherwise returns its last problem, also after the signal. */
export async function awaitHealth(
  read: () => PromiseLike<Reading>,
  {clock, pauseMs = PAUSE_MS, signal, successes = 1, timeoutMs}: HealthWait,
): Promise<string | undefined> {
  const startedAt = awakeTime(clock)
  let good = 0
  let last: string | undefined
  const poll = async (): Promise<Reading | undefined> => {
    const reading = await read()
    last = reading.problem
    good = reading.problem === undefined ? good + 1 : 0
    if (good > 0) return good === successes ? reading : undefined

    const isLate = awakeTime(clock) - startedAt >= (reading.timeoutMs ?? timeoutMs)
    return isLate || reading.isFinal === true ? reading : undefined
  }

  const late = (): Reading => ({problem: last ?? 'interrupted'})
  return (await until(poll, {clock, late, pauseMs, signal})).problem
}

/** Watches a service that works. Returns its first problem within `watchMs`, or `interrupted` after the signal. */
export async function watchHealth(
  read: () => PromiseLike<Reading>,
  {clock, signal, watchMs}: Polling & {readonly watchMs: number},
): Promise<string | undefined> {
  const end = awakeTime(clock) + watchMs
  let doubts = 0
  while (awakeTime(clock) < end || doubts > 0) {
    await clock.sleep(doubts > 0 ? PAUSE_MS : Math.min(PAUSE_MS, end - awakeTime(clock)), signal)
    if (signal?.aborted === true) return 'interrupted'

    const {isDoubtful = false, problem} = await read()
    doubts = problem === undefined ? 0 : doubts + 1
    if (problem !== undefined && (!isDoubtful || doubts === MAX_DOUBTS)) return problem
  }

  return undefined
}
