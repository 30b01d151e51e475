import type {Clock} from '../../../domain/time/clock.js'

export interface BackgroundOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly maxAgeMs: number
  /** Returns the data that the value is computed from. The value is discarded as soon as an entry is no longer identical. */
  readonly inputs: () => readonly unknown[]
  readonly onError: (error: Error) => void
}

interface Computation<T> {
  readonly inputs: readonly unknown[]
  readonly startedAt: number
  isRunning: boolean
  value: T | undefined
}

/** Caches a value that is slow to compute. Requests never wait for the value, and only a request starts a new computation. */
export class BackgroundValue<T> {
  #last: Computation<T> | undefined

  constructor(
    private readonly compute: () => Promise<T>,
    private readonly options: BackgroundOptions,
  ) {}

  /** Returns the cached value, or undefined while no recent computation with the current inputs has finished. */
  latest(): T | undefined {
    const {clock, maxAgeMs, onError} = this.options
    const last = this.#last
    const inputs = this.options.inputs()
    const age = Math.abs(clock.now() - (last?.startedAt ?? Number.NEGATIVE_INFINITY))
    const isSame = inputs.every((input, index) => input === last?.inputs[index])
    // After a long time without requests, a placeholder is better than a result that may no longer be true.
    const value = isSame && age < 2 * maxAgeMs ? last?.value : undefined
    // Wait for a running computation, so that inputs that keep changing do not start many at once.
    if (age < maxAgeMs && (isSame || last?.isRunning === true)) return value

    const next: Computation<T> = {inputs, startedAt: clock.now(), isRunning: true, value}
    this.#last = next
    void this.compute()
      .then((result) => (next.value = result), onError)
      .finally(() => (next.isRunning = false))
    return value
  }
}
