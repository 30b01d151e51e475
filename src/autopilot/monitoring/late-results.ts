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
   * Runs the check for each item, and returns the results that are ready in time.
   * @param patienceMs how long to wait for results; `Infinity` starts every check afresh and waits for all of them
   */
  async of<T extends {readonly name: string}>(
    items: readonly T[],
    check: (item: T) => Promise<R>,
    patienceMs: number,
  ): Promise<R[]> {
    const isPatient = patienceMs === Infinity
    const end = new AbortController()
    const late = isPatient ? new Promise<undefined>(() => {}) : systemClock.sleep(patienceMs, end.signal)
    const done = await fanOut(
      items,
      ({name}) => name,
      async (item) => {
        const result = isPatient ? check(item) : (this.#running.get(item.name) ?? check(item))
        if (!isPatient) this.#running.set(item.name, result)
        const first = await Promise.race([result.then((value) => ({value})), late])
        if (first !== undefined) this.#running.delete(item.name)
        return ok<{readonly value: R} | undefined, Failure>(first ?? undefined)
      },
      {parallel: PARALLEL},
    )
    end.abort()
    return done.flatMap((one) => (one.ok && one.value !== undefined ? [one.value.value] : []))
  }
}
