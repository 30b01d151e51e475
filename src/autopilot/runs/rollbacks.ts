import {err, ok, type Result} from 'neverthrow'
import type {ServiceSettings} from '../settings/settings.js'
import type {Updater, WayBack} from '../settings/update.js'
import {fail, type Failure} from '../../domain/failure.js'
import {momentsIn} from '../../domain/time/zone.js'
import {Monitor} from '../monitoring/monitor.js'
import {Updaters} from '../services/updaters.js'
import type {Step} from '../state/state.js'
import {failureText, ServiceRuns, type Notice, type RunOptions, type RunResult} from './service-runs.js'

export interface Return {
  /** `rolledBack` is recorded so that a continued run does not roll back twice, which would delete newer data of the service. */
  readonly phase: 'rollBack' | 'rolledBack'
  readonly wayBack: WayBack
}

/** Number of consecutive checks that must succeed, because a service may fail soon after its start. */
const STEADY = 3
const PAUSE_MS = 5000
/** How long a service may need to start, e.g. after a restart of its guest. */
const SETTLE_MS = 300_000
/** Base of runs that change a service, and then check whether it works. */
export abstract class CheckedChanges<T extends object> extends ServiceRuns<T, RunOptions> {
  /**
   * Rolls a service back, and checks whether it works.
   * @param to the target of the rollback, which is recorded so that another process can continue
   */
  protected async rollBackTo(
    run: string,
    {name}: ServiceSettings,
    updater: Updater,
    to: Return,
    signal: AbortSignal,
  ): Promise<Result<void, Failure>> {
    const {state} = this.autopilot
    if (to.phase === 'rollBack') {
      state.setProgress(run, name, to)
      const back = await updater.rollBack(to.wayBack)
      if (back.isErr()) return err(back.error)
      state.setProgress(run, name, {...to, phase: 'rolledBack'})
    }

    const problem = await this.settle(name, updater, signal)
    return problem === undefined
      ? ok(undefined)
      : fail('check-failed', `it does not work in its old state either: ${problem}`)
  }

  /** Waits until a service works reliably. Returns the problem if it does not. */
  protected async settle(name: string, updater: Updater, signal: AbortSignal): Promise<string | undefined> {
    const {timing} = this.autopilot
    const started = timing.now()
    for (let good = 0; ;) {
      const probed = await updater.probe()
      const problem = probed.isErr() ? probed.error.message : await this.unhealthy(name)
      good = problem === undefined ? good + 1 : 0
      if (good === STEADY || signal.aborted) return undefined
      const patienceMs = probed.isErr() ? (updater.patienceMs ?? SETTLE_MS) : SETTLE_MS
      if (problem !== undefined && timing.now() - started > patienceMs) return problem
      await timing.sleep(PAUSE_MS, signal)
    }
  }

  protected async problemOf(name: string, updater: Updater): Promise<string | undefined> {
    const probed = await updater.probe()
    return probed.isErr() ? probed.error.message : this.unhealthy(name)
  }

  private async unhealthy(name: string): Promise<string | undefined> {
    const checks = this.autopilot.settings.monitoring.services.find((one) => one.name === name)
    return checks && this.autopilot.part(Monitor).look(checks)
  }
}

export interface Rollback {
  readonly service: string
  readonly run: string
  /** The restored snapshot or images. `time` is when they were saved. */
  readonly wayBack: string
  readonly time: string
}

/** Runs that undo the last update of services. */
export class RollbackRuns extends CheckedChanges<Rollback> {
  protected readonly kind = 'rollback'

  /** Returns the newest saved state of a service. */
  async find({name}: ServiceSettings, updater: Updater): Promise<Result<WayBack, Failure>> {
    return (await updater.waysBack()).andThen(([newest]) =>
      newest === undefined
        ? fail('not-found', `${name} has no snapshot of an update`, {
            hint: `To restore a backup instead: homelab autopilot backup restore ${name}`,
          })
        : ok(newest),
    )
  }

  /** Rolls a service back to the confirmed state, even if a later update has saved a newer one since. */
  returnTo(service: ServiceSettings, wayBack: WayBack, options: RunOptions): Promise<RunResult<Rollback>> {
    const run = this.plan([service])
    this.autopilot.state.setProgress(run, service.name, {phase: 'rollBack', wayBack} satisfies Return)
    return this.carryOut(run, [service], options)
  }

  protected notice(result: Result<Rollback, Failure>): Notice {
    return result.match(
      ({time}): Notice => ({
        event: 'rollback_executed',
        text: `back to its state of ${momentsIn(this.autopilot.settings.timeZone)(Date.parse(time))}`,
      }),
      (failed) => ({event: 'update_failed', text: failureText(failed)}),
    )
  }

  protected async work(
    run: string,
    service: ServiceSettings,
    {signal}: RunOptions,
    {result: before}: Step,
  ): Promise<Result<Rollback, Failure>> {
    const updater = await this.autopilot.part(Updaters).of(service)
    if (updater.isErr()) return err(updater.error)
    const to =
      before !== undefined && 'phase' in before
        ? ok(before as unknown as Return)
        : (await this.find(service, updater.value)).map((wayBack): Return => ({phase: 'rollBack', wayBack}))
    if (to.isErr()) return err(to.error)
    const {id, time} = to.value.wayBack
    const back = await this.rollBackTo(run, service, updater.value, to.value, signal)
    return back
      .map(() => ({service: service.name, run, wayBack: id, time: new Date(time).toISOString()}))
      .mapErr((failed) => ({...failed, kind: signal.aborted ? 'interrupted' : 'rollback-failed'}))
  }
}
