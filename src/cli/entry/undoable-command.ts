import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {stateFolder} from '../../config/locations.js'
import {fail, failure, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import type {Plan, TaskResult} from '../../services/operation/plan.js'
import type {ChangingResource} from '../../services/resource/revert.js'
import {BaseCommand} from '../base-command.js'
import {createPrompt} from '../terminal/prompt.js'
import type {Answer, Job, Order, WatchdogOutcome, WatchdogReply} from './watchdog.js'

const CONFIRM_MS = 60_000
/**
 * How long the watchdog waits for a heartbeat. Longer than the prompt's timeout, so that a last-second answer still
 * counts.
 */
const SILENCE_MS = CONFIRM_MS + 5000
const HEARTBEAT_MS = 5000
const FIREWALL_MS = 12_000

/** Warning before the network of a node changes. */
export const LOCKOUT_WARNING = 'If the node becomes unreachable, you can only undo this on its local console.'

/** A change that can block access to the server. */
export interface RiskyChange {
  /** Names the change in the log. */
  readonly title: string
  readonly targets: readonly ChangingResource[]
  /** True if one request changes the targets. */
  readonly isAtomic: boolean
}

/** A change with a running watchdog. */
interface Guard {
  /** Aborted if the command is interrupted or its terminal is closed. */
  readonly signal: AbortSignal
  /** Stops the heartbeat, which starts the countdown of the watchdog. */
  startCountdown(): void
  /** Reports the server's answer to the change. */
  report(result: Result<unknown, Failure>): void
  /** Keeps the change if there is no reason to undo it, and waits for the watchdog. */
  finish(reason: string | undefined): Promise<WatchdogOutcome>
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
    change: RiskyChange,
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
    const reason = await checking.catch(messageOf)
    const undone = guard && (await this.settle(guard, reason))
    if (undone === undefined) return checking.then(() => making)

    const hint = undone.hint ?? remains
    return this.fail(undone.kind, undone.message, hint === undefined ? {} : {hint})
  }

  /** Like `keepOrUndo` for one step of a plan, after which the plan can go on. */
  protected async keepOrUndoStep(
    change: RiskyChange,
    run: () => ResultAsync<void, Failure>,
  ): Promise<Result<void, Failure>> {
    const armed = await this.arm(change)
    if (armed.isErr()) return err(armed.error)

    const guard = armed.value
    const running = Promise.resolve().then(run)
    const checking = running.then((result) => {
      guard.report(result)
      return result.isOk() ? this.reasonToUndo(change, guard) : result.error.message
    })
    const undone = await this.settle(guard, await checking.catch(messageOf))
    return undone === undefined ? checking.then(() => running) : err(undone)
  }

  /** @returns `rolled-back` or `rollback-failed`, or undefined if the change is kept or was never made */
  private async settle(guard: Guard, reason: string | undefined): Promise<Failure | undefined> {
    if (reason !== undefined) this.progress.start('undo the change')

    const outcome = await guard.finish(reason)
    this.progress.stop()
    if (outcome.type === 'kept' || outcome.type === 'unchanged') return undefined

    const {outcomeText} = await import('./watchdog.js')
    const text = outcomeText(outcome)
    // After a signal, the error message only names the signal.
    if (this.signal.aborted) this.note(text)
    return outcome.type === 'failed'
      ? failure('rollback-failed', text, {hint: 'Undo it on the console of the node'})
      : failure('rolled-back', text)
  }

  /** Starts the watchdog, and waits until it has logged in. */
  private async arm(change: RiskyChange): Promise<Result<Guard, Failure>> {
    const {undoChange} = await import('./watchdog.js')
    const {receiver, startDetached} = await import('../process/detached.js')
    const prepared = await this.jobFor(change)
    if (prepared.isErr()) return cannotArm(prepared.error)

    const job = prepared.value
    const {stdin, stdout} = this.runtime.startWatchdog?.() ?? startDetached('__watchdog')
    const send = (message: Job | Order): void => void stdin.write(`${JSON.stringify(message)}\n`)
    const receive = receiver(stdout)
    send(job)
    const first = await receive<WatchdogReply>()
    if (first?.type !== 'armed' || this.signal.aborted) {
      send({type: 'rejected'})
      stdin.end()
      return cannotArm(first?.type === 'failed' ? first.failure : failure('unexpected', 'it has exited'))
    }

    const leave = this.interruption.enterCritical(`The change is undone in the background. See ${job.logFile}`)
    // A critical step ignores a closed terminal, but nobody can confirm the change after that.
    const stop = new AbortController()
    const unsubscribe = this.runtime.onSignal('SIGHUP', () => stop.abort())
    this.signal.addEventListener('abort', () => stop.abort())
    const heartbeat = setInterval(() => send({type: 'wait'}), HEARTBEAT_MS)
    this.note(`if this session is lost, the change is undone and the result is logged in ${job.logFile}`)
    let state: Answer | undefined
    const withoutWatchdog = async (reason: string | undefined): Promise<WatchdogOutcome> => {
      if (reason === undefined) return {type: 'kept'}
      if (state !== undefined) return undoChange(await this.pve(), job, reason, state)
      return {type: 'failed', failure: {kind: 'unexpected', message: 'the process that undoes it has exited'}}
    }

    return ok({
      signal: stop.signal,
      startCountdown() {
        clearInterval(heartbeat)
        send({type: 'wait'})
      },
      report(result) {
        if (result.isErr() && isOutcomeUnknown(result.error)) return

        const stateAfterFailure = change.isAtomic ? 'rejected' : 'stopped'
        state = result.isOk() ? 'made' : stateAfterFailure
        send({type: state})
      },
      async finish(reason) {
        clearInterval(heartbeat)
        send(reason === undefined ? {type: 'keep'} : {type: 'undo', reason})
        const outcome = (await receive<WatchdogOutcome>()) ?? (await withoutWatchdog(reason))
        stdin.end()
        unsubscribe()
        leave()
        return outcome
      },
    })
  }

  private async jobFor({isAtomic, targets, title}: RiskyChange): Promise<Result<Job, Failure>> {
    const {RevertService} = await import('../../services/resource/revert.js')
    const {name} = await this.settings()
    return (await this.use(RevertService)).record(targets).map(async (recorded) => ({
      session: await (await this.connection()).session(),
      recorded,
      isAtomic,
      title: `${name}: ${title}`,
      logFile: path.join(stateFolder(this.environment), 'undo.log'),
      silenceMs: SILENCE_MS,
    }))
  }

  /** Returns undefined if the server is still reachable and the user confirms the change. */
  private async reasonToUndo({targets}: RiskyChange, guard: Guard): Promise<string | undefined> {
    const {signal} = guard
    const isFirewall = targets.some(({kind}) => kind === 'firewall')
    if (isFirewall && (await this.isBlocked(signal))) return 'it blocked this machine'

    this.progress.stop()
    guard.startCountdown()
    const ask = (limited: AbortSignal) =>
      createPrompt(this.runtime, {noInput: false, signal: limited}).confirm(
        'Does everything still work? Unless you confirm, the change is undone in a minute.',
        '--yes',
      )
    if (!signal.aborted && (await withTimeLimit(CONFIRM_MS, ask, signal)).unwrapOr(false)) return undefined
    return signal.aborted ? 'the command was interrupted' : 'it was not confirmed'
  }

  /**
   * True if this machine is locked out. The check uses a new connection, because firewall changes do not affect open
   * ones. Changes take effect within ten seconds.
   */
  private async isBlocked(signal: AbortSignal): Promise<boolean> {
    await this.runtime.sleep(FIREWALL_MS, signal)
    if (signal.aborted) return false

    const fresh = await this.connectTo(await this.settings())
    return (await fresh.request('get', '/version')).isErr()
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

function cannotArm({kind, message}: Failure): Result<never, Failure> {
  return fail(kind, `nothing was changed: cannot start the process that undoes the change: ${message}`, {
    hint: 'Try again. To make the change without an undo, add --yes',
  })
}
