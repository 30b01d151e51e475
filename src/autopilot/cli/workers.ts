/**
 * The daemon executes each run in a worker process, so that a share that hangs blocks only that run. They exchange JSON
 * lines: the worker says `hello`, gets its `Assignment`, and sends `WorkerMessage`s. It stops when its stdin closes.
 */

import {once} from 'node:events'
import {receiver, type OwnProcess} from '../../cli/process/detached.js'
import {defined} from '../../domain/defined.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {endProcessGroups} from '../core/programs/ending.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import type {ConfigSnapshot} from '../core/settings/snapshot.js'
import type {RunExecutor, RunOrder, WorkerEnd} from '../server/daemon/execute.js'

export interface Assignment {
  readonly order: RunOrder
  readonly snapshot: ConfigSnapshot
  /** The daemon's `state_dir`. Unlike the rest of its settings, that never changes. */
  readonly stateDir?: string
}

export type WorkerMessage =
  | {readonly type: 'hello'; readonly version: string}
  | {readonly type: 'begun' | 'ended'}
  | {readonly type: 'error' | 'log'; readonly text: string}
  | {readonly type: 'group-ended' | 'group-started'; readonly id: number}

interface WorkerOptions {
  readonly version: string
  start(): Promise<OwnProcess>
  log(text: string): void
}

type Receive = () => Promise<WorkerMessage | undefined>

/** A worker that has begun its run. */
interface Worker {
  readonly child: OwnProcess
  readonly receive: Receive
  /** How the process has ended. */
  readonly exit: Promise<string>
}

/** Starts the daemon's workers, and follows them to their end. */
export class Workers {
  readonly #running = new Set<Promise<unknown>>()
  /** Workers start one after another, so that runs take their locks in the order in which the daemon began them. */
  #lastStart: Promise<unknown> = Promise.resolve()

  constructor(private readonly options: WorkerOptions) {}

  readonly execute: RunExecutor = (order, settings, signal) => {
    const starting = this.#lastStart.then(() => this.#start(order, settings, signal))
    this.#lastStart = starting.catch(() => {})
    const running = starting.then((started) => ('child' in started ? this.#follow(started, signal) : started))
    this.#running.add(running)
    return running.finally(() => this.#running.delete(running))
  }

  /** Waits for the current workers to end, but no longer than `limitMs`, because one may hang. */
  async ended(limitMs: number): Promise<void> {
    await withTimeLimit(limitMs, (limit) => Promise.race([Promise.allSettled(this.#running), once(limit, 'abort')]))
  }

  async #start(order: RunOrder, settings: AutopilotSettings, signal: AbortSignal): Promise<Worker | WorkerEnd> {
    if (signal.aborted) return {type: 'ended'}

    const child = await this.options.start()
    const exit = exitOf(child)
    const receive = receiver(child.stdout)<WorkerMessage>
    const hello = await receive()
    let reason = 'cannot start another process. After an upgrade, restart the daemon'
    if (hello?.type === 'hello' && hello.version !== this.options.version) {
      reason = `version ${hello.version} is installed, but the daemon is still ${this.options.version}. Restart it`
    } else if (hello?.type === 'hello') {
      const assignment: Assignment = {order, snapshot: settings.snapshot!(), ...defined({stateDir: settings.stateDir})}
      child.stdin.write(`${JSON.stringify(assignment)}\n`)
      const answer = await this.#nextEvent(receive)
      if (answer?.type === 'begun') return {child, receive, exit}
      if (answer?.type === 'error') reason = answer.text
    }

    child.stdin.end()
    return signal.aborted ? {type: 'ended'} : {type: 'unavailable', reason}
  }

  async #follow({child, exit, receive}: Worker, signal: AbortSignal): Promise<WorkerEnd> {
    const stop = (): void => void child.stdin.end()
    if (signal.aborted) stop()

    signal.addEventListener('abort', stop)
    const groups = new Set([child.pid!])
    let event = await this.#nextEvent(receive)
    while (event !== undefined && event.type !== 'ended') {
      if (event.type === 'group-started') groups.add(event.id)
      if (event.type === 'group-ended') groups.delete(event.id)
      if (event.type === 'error') this.options.log(`error: ${event.text}`)

      event = await this.#nextEvent(receive)
    }

    signal.removeEventListener('abort', stop)
    stop()
    if (event !== undefined || signal.aborted) return {type: 'ended'}

    await endProcessGroups([...groups])
    return {type: 'crashed', cause: await exit}
  }

  /** Logs the worker's lines up to its next other message. Returns undefined if the worker has ended. */
  async #nextEvent(receive: Receive): Promise<WorkerMessage | undefined> {
    for (;;) {
      const message = await receive()
      if (message?.type !== 'log') return message

      this.options.log(message.text)
    }
  }
}

function exitOf(child: OwnProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('exit', (code, signal) =>
      resolve(signal === null ? `exited with code ${code}` : `was killed by ${signal}`),
    )
  })
}
