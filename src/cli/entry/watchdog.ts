import fs from 'node:fs'
import path from 'node:path'
import type {Readable, Writable} from 'node:stream'
import type {Failure} from '../../domain/failure.js'
import {oneLine} from '../../domain/text/lines.js'
import {resumeSession, type Connection} from '../../proxmox/connection.js'
import type {ConnectionState} from '../../proxmox/settings.js'
import {Pve} from '../../repositories/pve.js'
import {RevertService, type InFlight, type Recorded} from '../../services/resource/revert.js'
import {printable} from '../output/text-width.js'
import {receiver} from '../process/detached.js'
import {createTiming} from '../process/environment.js'
import {externalNetwork} from '../process/external-network.js'
import {processRuntime, type Runtime} from '../process/runtime.js'

/**
 * The watchdog is a detached process that undoes a change unless the command cancels it. They exchange JSON lines: the command
 * sends a `Job` and then `Order`s; the watchdog replies `armed` and then the `WatchdogOutcome`.
 */

export interface Job {
  readonly session: ConnectionState
  /** The resources to restore. */
  readonly recorded: readonly Recorded[]
  /** True if one request changes the recorded settings. */
  readonly isAtomic: boolean
  /** Names the change in the log. */
  readonly title: string
  readonly logFile: string
  /** The watchdog undoes the change after this time without an order, because the command may be suspended or blocked. */
  readonly silenceMs: number
}

/** `made`: the server accepted the change. `rejected`: it certainly did not. `stopped`: it rejected one of several requests. */
export type Answer = 'made' | 'rejected' | 'stopped'

/** `wait`: the command is still working. */
export type Order = {readonly type: Answer | 'keep' | 'wait'} | {readonly type: 'undo'; readonly reason: string}

export type WatchdogOutcome =
  | {readonly type: 'failed'; readonly failure: Failure}
  | {readonly type: 'kept' | 'unchanged'}
  | {readonly type: 'undone'; readonly reason: string}

export type WatchdogReply = WatchdogOutcome | {readonly type: 'armed'}

/** Interval of the keep-alive requests. Idle connections are closed after 4 seconds. */
const KEEP_ALIVE_MS = 2000

/** Entry point of the watchdog process. */
export function watchdogMain(): Promise<void> {
  return runWatchdog(process.stdin, process.stdout, processRuntime()).finally(() => process.stdin.destroy())
}

/** Guards one change. Resolves when the change was kept or undone, or the undo has failed. */
export async function runWatchdog(input: Readable, output: Writable, runtime: Runtime): Promise<void> {
  // The command may be dead by the time of a reply.
  output.on('error', () => {})
  const reply = (message: WatchdogReply): void => void output.write(`${JSON.stringify(message)}\n`)
  const receive = receiver(input)
  const job = await receive<Job>()
  if (job === undefined) return

  const timing = createTiming(runtime)
  // A firewall that locks us out blocks new connections, so all requests share the one that is kept open.
  const connection = resumeSession(job.session, {clock: timing, random: timing.random}, 1)
  const watchdog = new Watchdog(job, new Pve(connection, timing, externalNetwork), runtime)
  reply(await watchdog.guard(() => receive<Order>(), reply).finally(() => connection.close()))
}

/**
 * Undoes a change, and describes the result.
 * @param answer undefined if it is unknown whether the server received the change
 */
export async function undoChange(
  pve: Pve,
  job: Job,
  reason: string,
  answer: Answer | undefined,
): Promise<WatchdogOutcome> {
  if (answer === 'rejected') return {type: 'unchanged'}

  const unansweredRequest = job.isAtomic ? 'only' : 'last'
  const inFlight: InFlight = answer === undefined ? unansweredRequest : 'none'
  return (await pve.service(RevertService).revert(job.recorded, inFlight)).match(
    (type): WatchdogOutcome => (type === 'undone' || answer === 'made' ? {type: 'undone', reason} : {type}),
    (failed) => ({type: 'failed', failure: failed}),
  )
}

export function outcomeText(outcome: WatchdogOutcome): string {
  if (outcome.type === 'failed') {
    return `cannot undo the change, so it may still be in effect: ${outcome.failure.message}`
  }

  if (outcome.type === 'undone') return `the change was undone: ${outcome.reason}`
  return outcome.type === 'kept' ? 'the change was confirmed' : 'nothing was changed'
}

class Watchdog {
  private answer: Answer | undefined

  constructor(
    private readonly job: Job,
    private readonly pve: Pve,
    private readonly runtime: Runtime,
  ) {}

  async guard(
    receive: () => Promise<Order | undefined>,
    reply: (message: WatchdogReply) => void,
  ): Promise<WatchdogOutcome> {
    const {job, pve, runtime} = this
    const prepared = await pve.service(RevertService).prepare()
    if (prepared.isErr()) return {type: 'failed', failure: prepared.error}

    // At logout and shutdown, systemd signals every process. The handlers stay until the undo is finished.
    const stop = new AbortController()
    const subscriptions = (['SIGHUP', 'SIGINT', 'SIGTERM'] as const).map((signal) =>
      runtime.onSignal(signal, () => stop.abort()),
    )
    const stopKeepAlive = job.recorded.some(({kind}) => kind === 'firewall') ? keepAlive(pve.connection) : undefined
    this.log('waiting for confirmation')
    reply({type: 'armed'})
    const order = await this.finalOrder(receive, stop.signal)
    await stopKeepAlive?.()
    const outcome: WatchdogOutcome =
      order.type === 'undo'
        ? await undoChange(pve, job, order.reason, this.answer)
        : {type: order.type === 'keep' ? 'kept' : 'unchanged'}
    this.log(outcomeText(outcome))
    for (const unsubscribe of subscriptions) unsubscribe()
    return outcome
  }

  /** Returns the order that ends the wait. The death or silence of the command counts as an order to undo. */
  private async finalOrder(receive: () => Promise<Order | undefined>, signal: AbortSignal): Promise<Order> {
    const stopped = new Promise<Order>((resolve) => {
      signal.addEventListener('abort', () => resolve({type: 'undo', reason: 'the command was interrupted'}))
    })
    for (;;) {
      let timer: NodeJS.Timeout | undefined
      const silence = new Promise<Order>((resolve) => {
        timer = setTimeout(() => resolve({type: 'undo', reason: 'it was not confirmed'}), this.job.silenceMs)
      })
      const order = await Promise.race([receive(), stopped, silence])
      clearTimeout(timer)
      if (order === undefined) return {type: 'undo', reason: 'the command ended without a confirmation'}
      if (order.type === 'made' || order.type === 'stopped') this.answer = order.type
      else if (order.type !== 'wait') return order
    }
  }

  private log(text: string): void {
    const {logFile, title} = this.job
    const line = printable(oneLine(`${new Date(this.runtime.now()).toISOString()} ${title}: ${text}`))
    try {
      fs.mkdirSync(path.dirname(logFile), {recursive: true, mode: 0o700})
      fs.appendFileSync(logFile, `${line}\n`, {mode: 0o600})
    } catch {
      // A full disk must not prevent the undo.
    }
  }
}

/**
 * Keeps a connection open. A firewall blocks only new connections, so this one can still undo a rule that locks us out.
 * @returns a function that stops the requests and waits until the connection is idle
 */
function keepAlive(connection: Connection): () => Promise<unknown> {
  let request: Promise<unknown> | undefined
  const timer = setInterval(() => {
    request ??= Promise.resolve(connection.request('get', '/version')).finally(() => {
      request = undefined
    })
  }, KEEP_ALIVE_MS)
  return async () => {
    clearInterval(timer)
    return request
  }
}
