/**
 * The daemon executes each run and scan in a worker process, so that a share that hangs blocks only that one. They exchange JSON
 * lines: the worker says `hello`, gets its `Assignment`, and sends `WorkerMessage`s. It stops when its stdin closes.
 */

import {once} from 'node:events'
import {receiver, type OwnProcess} from '../../cli/process/detached.js'
import {defined} from '../../domain/defined.js'
import {killedText} from '../../domain/shell/signals.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {endProcessGroups} from '../core/programs/ending.js'
import type {ConfigSnapshot} from '../core/settings/snapshot.js'
import type {Order, RunExecutor, RunReporter, WorkerEnd} from '../server/daemon/execute.js'

export interface Assignment {
  readonly order: Order
  readonly snapshot: ConfigSnapshot
  /** The daemon's `state_dir`. Unlike the rest of its settings, that never changes. */
  readonly stateDir?: string
}

export type WorkerMessage =
  | {readonly type: 'hello'; readonly version: string}
  | {readonly type: 'alerts' | 'begun' | 'ended' | 'stopping'}
  | {readonly type: 'error' | 'log'; readonly text: string}
  | {readonly type: 'group-ended' | 'group-started'; readonly id: number}

interface WorkerOptions {
  readonly version: string
  start(): Promise<OwnProcess>
}

/** A worker that hangs while it starts delays the next one no longer than this. */
const START_MS = 60_000
/** A worker that has not answered the order to stop after this time hangs, and is not waited for. */
const ANSWER_MS = 25_000

/** Starts the daemon's workers, and follows them to their end. */
export class Workers {
  readonly #running = new Set<Promise<unknown>>()
  /** Those of `#running` that are cleaning up after the order to stop. */
  readonly #stopping = new Set<Promise<unknown>>()
  /** Workers start one after another, so that runs take their locks in the order in which the daemon began them. */
  #lastStart: Promise<unknown> = Promise.resolve()

  constructor(private readonly options: WorkerOptions) {}

  readonly execute: RunExecutor = (order, settings, signal, reporter) => {
    const start = async (): Promise<Worker | WorkerEnd> => {
      if (signal.aborted) return {type: 'ended'}

      const worker = new Worker(await this.options.start(), reporter, signal)
      const assignment = {order, snapshot: settings.snapshot!(), ...defined({stateDir: settings.stateDir})}
      return (await worker.begin(assignment, this.options.version)) ?? worker
    }

    const starting = settledWithin([this.#lastStart], START_MS).then(start)
    this.#lastStart = starting
    const onStopping = (): void => void this.#stopping.add(running)
    const running = starting.then((started) => (started instanceof Worker ? started.follow(onStopping) : started))
    this.#running.add(running)
    return running.finally(() => this.#running.delete(running))
  }

  /** Waits for the current workers to end, but no longer than `limitMs`, because one may hang. */
  async ended(limitMs: number): Promise<void> {
    await settledWithin(this.#running, ANSWER_MS)
    await settledWithin(this.#stopping, limitMs - ANSWER_MS)
  }
}

/** The daemon's side of one worker. */
class Worker {
  readonly #receive: () => Promise<WorkerMessage | undefined>
  readonly #exit: Promise<{readonly code: number | null; readonly killedBy: string | null}>

  constructor(
    private readonly child: OwnProcess,
    private readonly reporter: RunReporter,
    private readonly signal: AbortSignal,
  ) {
    this.#receive = receiver(child.stdout)<WorkerMessage>
    this.#exit = new Promise((resolve) => void child.once('close', (code, killedBy) => resolve({code, killedBy})))
  }

  /** Hands over the run. Returns undefined once the worker has begun it. */
  async begin(assignment: Assignment, version: string): Promise<WorkerEnd | undefined> {
    let message = await this.#nextEvent()
    if (message?.type === 'hello' && message.version === version) {
      this.child.stdin.write(`${JSON.stringify(assignment)}\n`)
      message = await this.#nextEvent()
      if (message?.type === 'begun') return undefined
    }

    this.child.stdin.end()
    const {killedBy} = await this.#exit
    if (this.signal.aborted) return {type: 'ended'}
    if (killedBy !== null) return this.#crash()

    let reason = 'cannot start another process. After an upgrade, restart the daemon'
    if (message?.type === 'error') reason = message.text
    if (message?.type === 'hello') {
      reason = `version ${message.version} is installed, but the daemon is still ${version}. Restart it`
    }

    return {type: 'unavailable', reason}
  }

  /** Waits for the end of the run, and passes on the daemon's order to stop. */
  async follow(onStopping: () => void): Promise<WorkerEnd> {
    const {child, signal} = this
    const stop = (): void => void child.stdin.end()
    if (signal.aborted) stop()

    signal.addEventListener('abort', stop)
    const groups = new Set([child.pid!])
    let event = await this.#nextEvent()
    while (event !== undefined && event.type !== 'ended') {
      if (event.type === 'group-started') groups.add(event.id)
      if (event.type === 'group-ended') groups.delete(event.id)
      if (event.type === 'stopping') onStopping()
      if (event.type === 'alerts') await this.reporter.deliver()
      if (event.type === 'error') this.reporter.log(`error: ${event.text}`)

      event = await this.#nextEvent()
    }

    signal.removeEventListener('abort', stop)
    stop()
    if (event !== undefined || signal.aborted) return {type: 'ended'}

    await endProcessGroups([...groups])
    return this.#crash()
  }

  async #crash(): Promise<WorkerEnd> {
    const {code, killedBy} = await this.#exit
    return {type: 'crashed', cause: killedBy === null ? `exited with code ${code}` : killedText(killedBy)}
  }

  /** Logs the worker's lines up to its next other message. Returns undefined if the worker has ended. */
  async #nextEvent(): Promise<WorkerMessage | undefined> {
    for (;;) {
      const message = await this.#receive()
      if (message?.type !== 'log') return message

      this.reporter.log(message.text)
    }
  }
}

async function settledWithin(work: Iterable<Promise<unknown>>, limitMs: number): Promise<void> {
  await withTimeLimit(limitMs, (limit) => Promise.race([Promise.allSettled(work), once(limit, 'abort')]))
}
