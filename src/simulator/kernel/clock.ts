/** How fast time passes: `factor` times faster than on a real server, as fast as possible, or only by `advance`. */
export type ClockMode =
  | {readonly kind: 'instant'}
  | {readonly kind: 'scaled'; readonly factor: number}
  | {readonly kind: 'stepped'}

export interface Timer {
  cancel(): void
}

/**
 * Reason for a wait. `work` takes no time at instant speed. `patience` waits for another request (e.g. during a shutdown that the
 * guest ignores, or for a lock). At instant speed it still takes a twentieth of its time, so that other requests can be sent.
 * `client` is a timeout for a real network peer. A faster clock does not make the peer faster, so it takes real seconds.
 */
export type Wait = 'client' | 'patience' | 'work'

const PATIENCE_FACTOR = 20
/** Maximum delay of setTimeout. */
const MAX_DELAY = 2 ** 31 - 1

interface TimerOptions {
  readonly wait?: Wait
  /** True: keep the timer when the cluster is reset, because a client waits for it. */
  readonly lasting?: boolean
}

interface Entry {
  readonly lasting: boolean
  readonly due: number
  readonly order: number
  readonly run: () => void
}

/**
 * The only source of time in a simulator. Timers fire in the order of their due times, at instant speed as soon as the event loop
 * is idle. Unless the clock is stepped, the displayed time is the real one, because dates from a server must not be in the future
 * for its clients.
 */
export class Clock {
  private queue: Entry[] = []
  private order = 0
  /** Internal time in ms. At scaled and stepped speed it starts at 0; at instant speed it jumps from one due timer to the next. */
  private elapsed = 0
  private offset = 0
  private readonly startedReal = Date.now()
  private readonly base: number
  private wake: {readonly due: number; readonly cancel: () => void} | undefined
  private readonly real = new Set<NodeJS.Timeout>()
  private stopped = false

  /**
   * @param mode how fast time passes
   * @param notBefore earliest displayed time in epoch ms, because a resumed simulator may have run faster than real time
   */
  constructor(
    readonly mode: ClockMode,
    notBefore = 0,
  ) {
    this.base = Math.max(this.startedReal, notBefore)
  }

  /** Displayed time in epoch ms. */
  nowMs(): number {
    if (this.mode.kind === 'instant') return Date.now() + (this.base - this.startedReal) + this.offset
    if (this.mode.kind === 'scaled') return this.base + (Date.now() - this.startedReal) + this.elapsed
    return this.base + this.internal()
  }

  /** How many seconds of tasks and delays pass in one second of displayed time. */
  get pace(): number {
    return this.mode.kind === 'scaled' ? this.mode.factor : 1
  }

  /** Displayed time in whole epoch seconds. */
  now(): number {
    return Math.floor(this.nowMs() / 1000)
  }

  /** Calls `run` once, after the given virtual seconds. */
  after(seconds: number, run: () => void, {wait = 'work', lasting = false}: TimerOptions = {}): Timer {
    if (this.mode.kind !== 'stepped' && wait === 'client') return this.afterReal(seconds * 1000, run)
    if (this.mode.kind === 'instant' && wait === 'patience') {
      return this.afterReal((seconds * 1000) / PATIENCE_FACTOR, run)
    }

    const entry: Entry = {lasting, due: this.internal() + Math.max(0, seconds) * 1000, order: this.order++, run}
    let at = this.queue.length
    while (at > 0 && later(this.queue[at - 1]!, entry)) at--
    this.queue.splice(at, 0, entry)
    this.arm()
    return {
      cancel: () => {
        const index = this.queue.indexOf(entry)
        if (index !== -1) this.queue.splice(index, 1)
      },
    }
  }

  /** Calls `run` every `seconds`; at instant speed ten times per real second, so that it does not use all CPU time. */
  every(seconds: number, run: () => void): Timer {
    let timer: Timer
    const again = (): void => {
      timer = this.mode.kind === 'instant' ? this.afterReal(100, tick) : this.after(seconds, tick)
    }

    const tick = (): void => {
      run()
      again()
    }

    again()
    return {cancel: () => timer.cancel()}
  }

  /** Resolves after the given virtual seconds. If the signal aborts first, rejects with its reason. */
  sleep(seconds: number, {signal, ...options}: TimerOptions & {readonly signal?: AbortSignal} = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(signal.reason as Error)
        return
      }

      const abort = (): void => {
        timer.cancel()
        reject(signal!.reason as Error)
      }

      const timer = this.after(
        seconds,
        () => {
          signal?.removeEventListener('abort', abort)
          resolve()
        },
        options,
      )
      signal?.addEventListener('abort', abort, {once: true})
    })
  }

  /**
   * Advances the time. All timers that become due fire in order, and what they trigger can run in between. On a stepped clock,
   * time passes only with this method.
   */
  async advance(seconds: number): Promise<void> {
    if (this.mode.kind === 'instant') {
      this.offset += seconds * 1000
      return
    }

    const target = this.internal() + seconds * 1000
    await settle()
    for (let next = this.queue[0]; next && next.due <= target; next = this.queue[0]) {
      this.elapsed += Math.max(0, next.due - this.internal())
      this.queue.shift()
      next.run()
      await settle()
    }

    this.elapsed += Math.max(0, target - this.internal())
    // The pending check was timed before the jump, and would hold back every timer that is due earlier in real time.
    this.wake?.cancel()
    this.wake = undefined
    this.arm()
  }

  /** Removes the timers of a cluster that is being reset. */
  clear(): void {
    this.queue = this.queue.filter((entry) => entry.lasting)
    for (const timer of this.real) clearTimeout(timer)

    this.real.clear()
  }

  /** Removes all timers, and accepts no new ones. */
  stop(): void {
    this.stopped = true
    this.queue = []
    this.wake?.cancel()
    this.wake = undefined
    for (const timer of this.real) clearTimeout(timer)

    this.real.clear()
  }

  private internal(): number {
    return this.mode.kind === 'scaled'
      ? this.elapsed + (Date.now() - this.startedReal) * this.mode.factor
      : this.elapsed
  }

  private afterReal(ms: number, run: () => void): Timer {
    const timer = setTimeout(() => {
      this.real.delete(timer)
      run()
    }, ms)
    this.real.add(timer)
    return {
      cancel: () => {
        clearTimeout(timer)
        this.real.delete(timer)
      },
    }
  }

  /** Schedules the check for the next due timer. */
  private arm(): void {
    const next = this.queue[0]
    if (this.stopped || !next || this.mode.kind === 'stepped') return
    if (this.wake) {
      if (this.wake.due <= next.due) return

      this.wake.cancel()
    }

    const fire = (): void => {
      this.wake = undefined
      this.runDue()
    }

    if (this.mode.kind === 'instant') {
      const immediate = setImmediate(fire)
      this.wake = {due: -Infinity, cancel: () => clearImmediate(immediate)}
    } else {
      const delay = Math.min(MAX_DELAY, Math.max(0, (next.due - this.internal()) / this.mode.factor))
      const timeout = setTimeout(fire, delay)
      this.wake = {due: next.due, cancel: () => clearTimeout(timeout)}
    }
  }

  private runDue(): void {
    if (this.mode.kind === 'instant') {
      const next = this.queue.shift()
      if (next) {
        this.elapsed = Math.max(this.elapsed, next.due)
        next.run()
      }
    } else {
      for (let next = this.queue[0]; next && next.due <= this.internal() + 0.5; next = this.queue[0]) {
        this.queue.shift()
        next.run()
      }
    }

    this.arm()
  }
}

const later = (a: Entry, b: Entry): boolean => a.due > b.due || (a.due === b.due && a.order > b.order)

/** Lets promises and immediates that are ready run. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) {
    await new Promise<void>((resolve) => {
      setImmediate(resolve)
    })
  }
}
