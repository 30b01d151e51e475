import {ok} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {systemClock} from '../../domain/time/clock.js'
import {fanOut} from '../../services/operation/fan-out.js'

const PARALLEL = 64

/**
 * Runs health checks in parallel. A slow check does not delay the others: it keeps running, and a later call returns
 * its result.
 */
export class LateResults<R> {
  readonly #running = new Map<string, Promise<R>>()

  /**
   * Runs a health check for each item, and returns the results that arrive within `waitMs`.
   * @param waitMs with `Infinity`, checks that are still running from an earlier call are not reused
   */
  async of<T extends {readonly name: string}>(
    items: readonly T[],
    check: (item: T) => Promise<R>,
    waitMs: number,
  ): Promise<R[]> {
    const waitsForAll = waitMs === Infinity
    const end = new AbortController()
    const late = waitsForAll ? new Promise<undefined>(() => {}) : systemClock.sleep(waitMs, end.signal)
    const done = await fanOut(
      items,
      ({name}) => name,
      async (item) => {
        const result = waitsForAll ? check(item) : (this.#running.get(item.name) ?? check(item))
        if (!waitsForAll) this.#running.set(item.name, result)

        const first = await Promise.race([result.then((value) => ({value})), late])
        if (first !== undefined) this.#running.delete(item.name)
        return ok<{readonly value: R} | undefined, Failure>(first ?? undefined)
      },
      {parallel: PARALLEL},
    )
    end.abort()
    return done.flatMap((entry) => (entry.ok && entry.value !== undefined ? [entry.value.value] : []))
  }
}
