import {awakeTime, type Clock} from './clock.js'

export interface Waiting<T> {
  readonly clock: Clock
  /** Pause between two polls, in ms. */
  readonly pauseMs: number | ((polls: number) => number)
  /** When to stop waiting, as an `awakeTime`; default: never. */
  readonly deadline?: number
  readonly signal?: AbortSignal | undefined
  /** Returns the result to use if the wait times out or is interrupted. */
  readonly late: (why: 'interrupted' | 'timeout') => T | PromiseLike<T>
}

/** Calls `poll` until it returns something other than undefined. */
export async function until<T>(
  poll: () => PromiseLike<T | undefined>,
  {clock, deadline = Number.POSITIVE_INFINITY, late, pauseMs, signal}: Waiting<T>,
): Promise<T> {
  for (let polls = 0; ; polls++) {
    const found = await poll()
    if (found !== undefined) return found
    if (signal?.aborted !== true) {
      if (awakeTime(clock) >= deadline) return late('timeout')

      await clock.sleep(typeof pauseMs === 'number' ? pauseMs : pauseMs(polls), signal)
    }

    if (signal?.aborted === true) return late('interrupted')
  }
}
