import type {Clock} from '../../../domain/time/clock.js'

export interface BackgroundOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly maxAgeMs: number
  readonly onError: (error: Error) => void
}

/** Caches a value that is slow to compute. Requests never wait for the value, and only a request starts a new computation. */
export class BackgroundValue<T> {
  #startedAt = Number.NEGATIVE_INFINITY
  #value: T | undefined

  constructor(
    private readonly compute: () => Promise<T>,
    private readonly options: BackgroundOptions,
  ) {}

  /** Returns the cached value, or undefined while no recent computation has finished. */
  latest(): T | undefined {
    const {clock, maxAgeMs, onError} = this.options
    const age = Math.abs(clock.now() - this.#startedAt)
    // Discard the cached value after a long time without requests. Showing a loading placeholder is better than showing
    // outdated data.
    if (age >= 2 * maxAgeMs) this.#value = undefined
    if (age >= maxAgeMs) {
      this.#startedAt = clock.now()
      this.compute().then((value) => (this.#value = value), onError)
    }

    return this.#value
  }
}
