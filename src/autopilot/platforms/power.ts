import type {Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {PowerChange} from '../core/drivers/hypervisor.js'
import {ServiceRuns, type RunOptions, type RunResult} from '../core/runs/service-runs.js'
import {inDependencyOrder} from '../core/settings/drill.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {declareStop, endStop} from '../monitoring/stops.js'
import {SuspendedPrograms} from './files/suspended-programs.js'
import {kindOf} from './service-kinds.js'

export interface PowerResult {
  readonly service: string
  readonly status: 'running' | 'stopped'
}

declare module '../core/runs/step-data.js' {
  interface RunData {
    start: {progress: never; result: PowerResult}
    stop: {progress: never; result: PowerResult}
  }
}

/** Base class for runs that start or stop services, one at a time. */
abstract class PowerRuns extends ServiceRuns<PowerChange, RunOptions> {
  protected abstract override readonly kind: PowerChange

  protected notice(): undefined {
    return undefined
  }

  /** Services are started after their dependencies, and stopped before them. */
  protected override executeRun(
    run: string,
    services: readonly ServiceSettings[],
    options: RunOptions,
  ): Promise<RunResult<PowerResult>> {
    const names = services.map(({name}) => name)
    const order = inDependencyOrder(names, this.autopilot.settings.monitoring.services)
    const sorted = services.toSorted((a, b) => order.indexOf(a.name) - order.indexOf(b.name))
    return super.executeRun(run, this.kind === 'start' ? sorted : sorted.toReversed(), {...options, parallel: 1})
  }

  protected async work(_run: string, service: ServiceSettings): Promise<Result<PowerResult, Failure>> {
    const {kind} = this
    const {name, type} = service
    const {state} = this.autopilot
    const suspended = new SuspendedPrograms(service, this.autopilot)
    // The next backup must not undo this stop.
    if (kind === 'stop') suspended.clear()
    // A killed backup may have begun a stop that is still in progress. The start below reports what matters.
    else await suspended.start(undefined)

    const changed: Result<unknown, Failure> = await (kindOf(service).power?.(kind, service, this.autopilot) ??
      fail('not-supported', `cannot ${kind} ${name}: services of type ${type} cannot be started or stopped`))
    // Even after a start that failed, the service is meant to run.
    if (kind === 'start') endStop(state, name)
    else if (changed.isOk()) await declareStop(this.autopilot, name)
    return changed.map(() => {
      if (kind === 'start') state.ledger.mutes.end(name)
      return {service: name, status: kind === 'start' ? 'running' : 'stopped'}
    })
  }
}

export class StartRuns extends PowerRuns {
  protected readonly kind = 'start'
}

/** Stops services on purpose, so that they do not count as down until they have run again. */
export class StopRuns extends PowerRuns {
  protected readonly kind = 'stop'
}
