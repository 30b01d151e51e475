import type {Clock} from '../../domain/time/clock.js'

export const SILENCE_SECONDS = 10
const HALF_MS = (SILENCE_SECONDS * 1000) / 2

/** Detects a server that does not answer. One that has answered before is pinged, as it may only wait for a slow storage. */
export class SilenceWatch {
  #onSilent = (): void => {}
  /** Resolves after `SILENCE_SECONDS` without any answer. */
  readonly silent = new Promise<void>((resolve) => {
    this.#onSilent = resolve
  })
  readonly #clock: Clock
  readonly #ping: () => Promise<unknown>
  #timer: AbortController | undefined
  #hasAnswered = false
  #isStopped = false

  constructor(clock: Clock, ping: () => Promise<unknown>) {
    this.#clock = clock
    this.#ping = ping
  }

  start(): void {
    if (this.#isStopped) return

    this.#timer?.abort('answered')
    this.#timer = new AbortController()
    void this.#wait(this.#timer.signal)
  }

  answered(): void {
    this.#hasAnswered = true
    this.start()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.abort('stopped')
  }

  async #wait(signal: AbortSignal): Promise<void> {
    await this.#clock.sleep(HALF_MS, signal)
    if (signal.aborted) return
    if (this.#hasAnswered) void this.#ping()

    await this.#clock.sleep(HALF_MS, signal)
    if (!signal.aborted) this.#onSilent()
  }
}
