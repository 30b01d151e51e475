import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'

import {stateFolder} from '../../config/locations.js'
import {fillPath} from '../../domain/entry/kind.js'
import {fail, leavesOpen, type Failure} from '../../domain/failure.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import type {UndoableChange} from '../../services/entry/undo.js'
import type {Plan, TaskResult} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {createPrompt} from '../terminal/prompt.js'
import type {Job, Order, Outcome, Reply} from './watchdog.js'

const CONFIRM_MS = 60_000
/** Longer than the prompt, so that the watchdog accepts an answer from the last second. */
const SILENCE_MS = CONFIRM_MS + 5000
const HEARTBEAT_MS = 5000
const FIREWALL_MS = 12_000

/** Warning before the network of a node changes. */
export const MAY_CUT_OFF = 'If the node cannot be reached afterwards, only its own screen can undo that.'

/** A change with a running watchdog. */
interface Guard {
  /** Aborted if the command is interrupted or its terminal is closed. */
  readonly signal: AbortSignal
  /** Stops the heartbeat, which starts the countdown of the watchdog. */
  startCountdown(): void
  /** Reports the server's answer to the change. */
  report(result: Result<unknown, Failure>): void
  /** Keeps the change if there is no reason to undo it, and waits for the watchdog. */
  finish(reason: string | undefined): Promise<Outcome>
}

/** A command that can block access to the server, and then undoes its change. */
export abstract class UndoableCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags

  /**
   * Makes a change, and undoes it if it fails halfway, blocks this machine, or is not confirmed within a minute. A detached
   * watchdog does the undo, so it also happens if this process dies. Ends the command with `rolled-back` or `rollback-failed`.
   * @param make carries out the plan that it is given, which starts the watchdog before its first request
   * @param remains hint about the parts of the plan that an undo leaves in place
   */
  protected async keepOrUndo<P extends object, D extends TaskResult, T>(
    change: UndoableChange,
    plan: Plan<P, D>,
    make: (guarded: Plan<P, D>) => Promise<T>,
    remains?: string,
  ): Promise<T> {
    let guard: Guard | undefined
    const apply: typeof plan.apply = (options) =>
      new ResultAsync(this.arm(change)).andThen((armed) => {
        guard = armed
        return plan
          .apply(options)
          .andTee(() => armed.report(ok(undefined)))
          .orTee((failed) => armed.report(err(failed)))
      })
    const making = make({...plan, apply})
    const checking = making.then(() => guard && this.reasonToUndo(change, guard))
    const reason = await checking.catch((error: unknown) => (error instanceof Error ? error.message : String(error)))
    if (guard === undefined) return making

    if (reason !== undefined) this.progress.start('undo the change')
    const outcome = await guard.finish(reason)
    this.progress.stop()
    if (outcome.type === 'kept' || outcome.type === 'unchanged') return checking.then(() => making)
    const {outcomeText} = await import('./watchdog.js')
    const text = outcomeText(outcome)
    // After a signal, the error message only names the signal.
    if (this.signal.aborted) this.note(text)
    if (outcome.type === 'failed') this.fail('rollback-failed', text, {hint: 'Undo it on the console of the node'})
    return this.fail('rolled-back', text, remains === undefined ? {} : {hint: remains})
  }

  /** Starts the watchdog, and waits until it has logged in. */
  private async arm(change: UndoableChange): Promise<Result<Guard, Failure>> {
    const {receiver, undoChange} = await import('./watchdog.js')
    const {startDetached} = await import('../process/detached.js')
    const job = await this.jobFor(change)
    const {stdin, stdout} = this.runtime.startWatchdog?.() ?? startDetached('__watchdog')
    const send = (message: Job | Order): void => void stdin.write(`${JSON.stringify(message)}\n`)
    const receive = receiver(stdout)
    send(job)
    const first = await receive<Reply>()
    if (first?.type !== 'armed' || this.signal.aborted) {
      send({type: 'rejected'})
      stdin.end()
      const cause = first?.type === 'failed' ? first.failure : {kind: 'unexpected' as const, message: 'it has exited'}
      return fail(
        cause.kind,
        `nothing was changed: cannot start the process that undoes the change: ${cause.message}`,
        {
          hint: 'Try again. To make the change without an undo, add --yes',
        },
      )
    }

    const leave = this.interruption.enterCritical(`The change is undone in the background. See ${job.logFile}`)
    // A critical step ignores a closed terminal, but nobody can confirm the change after that.
    const stop = new AbortController()
    const unsubscribe = this.runtime.onSignal('SIGHUP', () => stop.abort())
    this.signal.addEventListener('abort', () => stop.abort())
    const heartbeat = setInterval(() => send({type: 'wait'}), HEARTBEAT_MS)
    this.note(`if this session is lost, the change is undone and the result is logged in ${job.logFile}`)
    let state: 'made' | 'rejected' | undefined
    const withoutWatchdog = async (reason: string | undefined): Promise<Outcome> => {
      if (reason === undefined) return {type: 'kept'}
      if (state === 'made') return undoChange(await this.pve(), change, reason)
      if (state === 'rejected') return {type: 'unchanged'}
      return {type: 'failed', failure: {kind: 'unexpected', message: 'the process that undoes it has exited'}}
    }

    return ok({
      signal: stop.signal,
      startCountdown() {
        clearInterval(heartbeat)
        send({type: 'wait'})
      },
      report(result) {
        if (result.isErr() && leavesOpen(result.error)) return
        state = result.isOk() ? 'made' : 'rejected'
        send({type: state})
      },
      async finish(reason) {
        clearInterval(heartbeat)
        send(reason === undefined ? {type: 'keep'} : {type: 'undo', reason})
        const outcome = (await receive<Outcome>()) ?? (await withoutWatchdog(reason))
        stdin.end()
        unsubscribe()
        leave()
        return outcome
      },
    })
  }

  private async jobFor({kind, ...change}: UndoableChange): Promise<Job> {
    const {id, place, preview} = change
    const target = [kind.noun, id].join(' ').trim()
    const {name} = await this.settings()
    return {
      session: await (await this.connection()).session(),
      noun: kind.noun,
      change,
      title: `${name}: ${preview.action} ${target} in ${fillPath(place.base + kind.path, place.values)}`,
      logFile: path.join(stateFolder(this.environment), 'undo.log'),
      silenceMs: SILENCE_MS,
    }
  }

  /** Returns undefined if the server is still reachable and the user confirms the change. */
  private async reasonToUndo({kind}: UndoableChange, guard: Guard): Promise<string | undefined> {
    const {signal} = guard
    if (kind.pending === undefined && (await this.isBlocked(signal))) return 'it blocked this machine'
    guard.startCountdown()
    const ask = (limited: AbortSignal) =>
      createPrompt(this.runtime, {noInput: false, signal: limited}).confirm(
        'Does everything still work? Without a yes, the change is undone in a minute.',
        '--yes',
      )
    if (!signal.aborted && (await withTimeLimit(CONFIRM_MS, ask, signal)).unwrapOr(false)) return undefined
    return signal.aborted ? 'the command was interrupted' : 'it was not confirmed'
  }

  /** Firewall changes take effect within ten seconds and do not affect open connections, so this needs a new connection. */
  private async isBlocked(signal: AbortSignal): Promise<boolean> {
    await this.runtime.sleep(FIREWALL_MS, signal)
    if (signal.aborted) return false
    const fresh = await this.connectTo(await this.settings())
    return (await fresh.request('get', '/version')).isErr()
  }
}
