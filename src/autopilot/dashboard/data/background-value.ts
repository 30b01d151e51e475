import type {Clock} from '../../../domain/time/clock.js'

export interface BackgroundOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly maxAgeMs: number
  /**
   * Returns the inputs of the cached computation. The cached result is discarded as soon as any input changes (compared
   * with `===`).
   */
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

  /**
   * Returns the cached value, and recomputes it in the background if necessary. Returns undefined if there is no recent
   * result for the current inputs.
   */
  latest(): T | undefined {
    const {clock, maxAgeMs, onError} = this.options
    const last = this.#last
    const inputs = this.options.inputs()
    const age = Math.abs(clock.now() - (last?.startedAt ?? Number.NEGATIVE_INFINITY))
    const isSame = inputs.every((input, index) => input === last?.inputs[index])
    // Do not return a very old cached result, because it may no longer be true. The dashboard shows a placeholder
    // instead.
    const value = isSame && age < 2 * maxAgeMs ? last?.value : undefined
    // Do not start a second computation while a recent one is still running. Otherwise, rapidly changing inputs would
    // start many at once.
    if (age < maxAgeMs && (isSame || last?.isRunning === true)) return value

    const next: Computation<T> = {inputs, startedAt: clock.now(), isRunning: true, value}
    this.#last = next
    void this.compute()
      .then((result) => (next.value = result), onError)
      .finally(() => (next.isRunning = false))
    return value
  }
}
