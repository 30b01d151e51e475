import {setMaxListeners} from 'node:events'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import type {Runtime} from '../process/runtime.js'

/** Time to finish after the first Ctrl-C, e.g. to receive the UPID of a started task. */
const GRACE_MS = 2000

/** Turns SIGINT, SIGTERM, a closed terminal and a closed stdout into an AbortSignal, and tracks running tasks. */
export class Interruption {
  readonly #controller = new AbortController()
  readonly #requests = new AbortController()
  readonly #running = new Set<string>()
  readonly #subscriptions: (() => void)[] = []
  /** Work to finish before the process ends, however long it takes. */
  lastWork: () => Promise<void> = async () => {}
  readonly #critical = new Set<{readonly left: Prose}>()
  #stopped: 'interrupted' | 'stdout-closed' | 'terminated' | undefined

  constructor() {
    // Every request adds a listener, and Node.js warns if there are more than ten.
    setMaxListeners(0, this.#controller.signal, this.#requests.signal)
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** The abort signal for API requests. */
  get requests(): AbortSignal {
    return this.#requests.signal
  }

  /**
   * Starts a step that must not be interrupted: signals do not abort requests, and the process waits for the work.
   * @param left message if a second signal ends the process anyway
   * @returns a function that ends the step
   */
  enterCritical(left: Prose): () => void {
    const step = {left}
    this.#critical.add(step)
    return () => void this.#critical.delete(step)
  }

  get stopped(): 'interrupted' | 'stdout-closed' | 'terminated' | undefined {
    return this.#stopped
  }

  started(upid: string): void {
    this.#running.add(upid)
  }

  ended(upid: string): void {
    this.#running.delete(upid)
  }

  get running(): readonly string[] {
    return [...this.#running]
  }

  /** Listens for signals until `unwatch` is called. A second signal ends the process immediately. */
  watch(runtime: Runtime): void {
    const onSignal = (kind: 'interrupted' | 'terminated', code: number) => (): void => {
      if (this.#stopped !== 'interrupted' && this.#stopped !== 'terminated') return this.stop(kind)

      for (const {left} of this.#critical) runtime.stderr.write(`\n${wrapProse(left, terminalWidth(runtime.stderr))}\n`)

      runtime.exit(code)
    }

    this.#subscriptions.push(
      runtime.onSignal('SIGINT', onSignal('interrupted', 130)),
      runtime.onSignal('SIGTERM', onSignal('terminated', 143)),
      // When a terminal is closed, this signal arrives several times. During a critical step it is ignored, because a message
      // about unfinished work could no longer be read.
      runtime.onSignal('SIGHUP', () => {
        if (this.#critical.size === 0) this.stop('terminated')
      }),
      runtime.onStdoutClosed(() => this.stop('stdout-closed')),
    )
  }

  unwatch(): void {
    for (const unsubscribe of this.#subscriptions.splice(0)) unsubscribe()
  }

  stop(kind: 'interrupted' | 'stdout-closed' | 'terminated'): void {
    if (this.#stopped) return

    this.#stopped = kind
    const reason = failure(kind === 'terminated' ? 'terminated' : 'interrupted', kind)
    if (this.#critical.size === 0) this.#requests.abort(reason)

    this.#controller.abort(reason)
  }

  /** Waits for the work. After an interruption, waits only for the grace period. */
  async orStopped<T>(work: Promise<T>): Promise<T | 'grace-over'> {
    let timer: NodeJS.Timeout | undefined
    const graceOver = new Promise<'grace-over'>((resolve) => {
      const start = (): void => {
        if (this.#critical.size > 0) return

        timer = setTimeout(() => void this.lastWork().then(() => resolve('grace-over')), GRACE_MS)
      }

      this.signal.addEventListener('abort', start, {once: true})
    })
    try {
      return await Promise.race([work, graceOver])
    } finally {
      clearTimeout(timer)
    }
  }

  /** Replaces the failure that the abort has caused, unless the service has reported the interruption itself. */
  asFailure(cause?: Failure): Failure {
    const upids = [...new Set([...(cause?.upid === undefined ? [] : [cause.upid]), ...this.#running])]
    const kind = this.#stopped === 'terminated' ? 'terminated' : 'interrupted'
    if (cause?.kind === 'interrupted' || cause?.kind === 'terminated') return withRunning({...cause, kind}, upids)
    return withRunning(failure(kind, upids.length === 0 ? kind : `${kind}; the task is still running`), upids)
  }

  /** Adds the running tasks to timeouts and interruptions. */
  withRunning(cause: Failure): Failure {
    if (cause.kind !== 'timeout' && cause.kind !== 'interrupted' && cause.kind !== 'terminated') return cause
    return withRunning(cause, [...new Set([...(cause.upid === undefined ? [] : [cause.upid]), ...this.#running])])
  }
}

function withRunning(cause: Failure, upids: readonly string[]): Failure {
  const [first, ...others] = upids
  if (first === undefined) return cause
  return {
    ...cause,
    upid: first,
    hint: cause.hint ?? prose`to wait for it again: ${homelab`proxmox task wait ${upids}`}`,
    ...(others.length > 0 ? {details: {...cause.details, running: upids}} : {}),
  }
}
