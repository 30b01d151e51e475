/** The current time, as an object that tests can replace. */
export interface Clock {
  /** Milliseconds since 1970, UTC. */
  now(): number
  /** Resolves early if the signal is aborted; never rejects. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>
  /** How long the machine has been suspended since the first call, in ms. Absent if the clock does not notice that. */
  readonly suspendedMs?: (() => number) | undefined
}

/**
 * The time in ms on a clock that stands still while the machine sleeps. Deadlines and grace periods use it, so that a
 * closed lid is no timeout. It is not a date: compare it only with other results of this function.
 */
export function awakeTime(clock: Clock): number {
  return clock.now() - (clock.suspendedMs?.() ?? 0)
}

/** Clocks that differ by less count as equal. */
export const CLOCK_TOLERANCE_MS = 5 * 60_000

/** True if a time is so far in the future that one of the clocks must be wrong. */
export function isInFuture(timeMs: number, nowMs: number): boolean {
  return timeMs - nowMs > CLOCK_TOLERANCE_MS
}

/** The clock of this machine. */
export const systemClock: Clock = {
  now: () => Date.now(),
  sleep: (milliseconds, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted) {
        resolve()
        return
      }

      const done = (): void => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', done)
        resolve()
      }

      // A deadline may already have passed, and Bun prints a warning for a negative delay.
      const timer = setTimeout(done, Math.max(0, milliseconds))
      signal?.addEventListener('abort', done)
    }),
}
