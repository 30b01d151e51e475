import type {Timing} from '../../../src/repositories/pve.js'

/** A clock on which every sleep lasts until `wake` is called. */
export class HeldClock implements Timing {
  readonly #sleepers = new Map<() => void, number>()
  #notice = (): void => {}

  /** @param now returns the current time in ms since 1970 */
  constructor(readonly now: () => number) {}

  random(): number {
    return Math.random()
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(wake)
        signal?.removeEventListener('abort', wake)
        resolve()
      }

      if (signal?.aborted === true || milliseconds <= 0) return resolve()

      signal?.addEventListener('abort', wake)
      this.#sleepers.set(wake, milliseconds)
      this.#notice()
    })
  }

  /** Waits until something sleeps for a time within this range. */
  asleep(minMs: number, maxMs = Infinity): Promise<void> {
    return new Promise((resolve) => {
      this.#notice = () => {
        if ([...this.#sleepers.values()].some((ms) => ms >= minMs && ms <= maxMs)) resolve()
      }

      this.#notice()
    })
  }

  wake(): void {
    for (const wake of this.#sleepers.keys()) wake()
  }
}
