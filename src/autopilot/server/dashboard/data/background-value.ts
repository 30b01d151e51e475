import type {Clock} from '../../../../domain/time/clock.js'

export interface BackgroundOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly maxAgeMs: number
  /**
   * Returns the values that the cached result depends on. If any of them changes (compared with `===`), the result is
   * discarded.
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

/**
 * Caches a value that is slow to compute. Reading it never blocks: a stale value is recomputed in the background.
 * Nothing is computed while nobody reads it.
 */
export class BackgroundValue<T> {
  private last: Computation<T> | undefined

  constructor(
    private readonly compute: () => Promise<T>,
    private readonly options: BackgroundOptions,
  ) {}

  /**
   * Returns the cached value without waiting, and refreshes it in the background if needed. Returns undefined if the
   * value is missing, too old, or was computed from data that has since changed.
   * @param ignoresAge true to compute it again only if its inputs have changed
   */
  latest(ignoresAge = false): T | undefined {
    const {clock, maxAgeMs, onError} = this.options
    const last = this.last
    const inputs = this.options.inputs()
    const age = Math.abs(clock.now() - (last?.startedAt ?? Number.NEGATIVE_INFINITY))
    const isSame = inputs.every((input, index) => input === last?.inputs[index])
    if (ignoresAge && isSame) return last?.value

    // Do not return a very old cached result, because it may no longer be true. The dashboard shows a placeholder
    // instead.
    const value = isSame && age < 2 * maxAgeMs ? last?.value : undefined
    // Do not start a second computation while a recent one is still running. Otherwise, rapidly changing inputs would
    // start many at once.
    if (age < maxAgeMs && (isSame || last?.isRunning === true)) return value

    const next: Computation<T> = {inputs, startedAt: clock.now(), isRunning: true, value}
    this.last = next
    void this.compute()
      .then((result) => (next.value = result), onError)
      .finally(() => (next.isRunning = false))
    return value
  }
}
