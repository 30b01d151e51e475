import {err, ok, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {failure} from '../../../../domain/failure.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {isApplicationCheck, type Baseline, type ProbeFailure} from '../../../core/settings/update.js'
import type {ComposeService, Container} from '../compose/types.js'
import {watchedServices} from '../ignored.js'
import {StartupJudge, type StartupState} from '../startup.js'
import type {Stack} from './stack.js'

/** True if one of the checks tests the application itself, or each running container has a Docker health check. */
export function testsApplication(checks: readonly HealthCheck[], containers: readonly Container[]): boolean {
  if (checks.some((check) => isApplicationCheck(check))) return true

  const running = containers.filter(({status}) => status === 'running')
  return running.length > 0 && running.every(({health}) => health === 'healthy')
}

export function baselineOf(containers: readonly Container[]): Baseline {
  const servicesOf = (chosen: readonly Container[]) => [...new Set(compact(chosen.map(({service}) => service)))]
  return {
    running: servicesOf(containers.filter(({status}) => status === 'running')),
    jobs: servicesOf(containers.filter(({isFinishedJob}) => isFinishedJob)),
  }
}

/** Checks the containers of a stack, and finishes a start that Compose has given up. */
export class StackHealth {
  private startup: StartupJudge
  private graceMs = 0
  /** How long Compose has waited for a dependency. That counts towards the deadline. */
  private waitedMs = 0
  /** The services that Compose has stopped along with a dependency, and not started again. */
  private postponed: readonly string[] = []

  constructor(
    private readonly stack: Pick<Stack, 'containers' | 'startExisting'>,
    private readonly clock: Clock,
    private readonly configuredMs: number,
    private readonly ignored: readonly string[] = [],
  ) {
    this.startup = new StartupJudge(clock)
  }

  /** How long the containers may take after the start has returned, in ms. */
  get timeoutMs(): number {
    return Math.max(this.configuredMs, this.graceMs) - this.waitedMs
  }

  /** Announces a deliberate restart, which the next check must not report. */
  expectRestart(): void {
    this.startup = new StartupJudge(this.clock)
    this.waitedMs = 0
    this.postponed = []
  }

  /**
   * Compose gives up as soon as a dependency is unhealthy, as it is during a migration. Returns true if the checks can
   * take such a start over, because the containers may still come up.
   */
  takeOver(
    services: readonly ComposeService[],
    containers: readonly Container[],
    {stopped, waitedMs}: {readonly stopped: readonly string[]; readonly waitedMs: number},
  ): boolean {
    this.postponed = stopped
    this.waitedMs = waitedMs
    const {isFinal, problem} = this.judge(services, containers, undefined)
    return problem !== undefined && !isFinal
  }

  /**
   * Checks the containers once. Fails with `check-failed` if one does not work, or has restarted by itself.
   * @param baseline set after an update or a rollback. The containers whose dependencies are ready are then started.
   */
  async check(services: readonly ComposeService[], baseline?: Baseline): Promise<Result<void, ProbeFailure>> {
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)

    const {isFinal, isStarting, problem, startable} = this.judge(services, containers.value, baseline)
    if (problem === undefined) return ok()

    const started = baseline && startable.length > 0 ? await this.stack.startExisting?.(startable) : undefined
    if (started === undefined) return err({...failure('check-failed', problem), isFinal, isStarting})

    this.postponed = []
    const after = await this.stack.containers()
    if (after.isErr()) return err(after.error)

    const state = this.judge(services, after.value, baseline)
    if (state.problem === undefined) return ok()

    const cannotStart = started.isErr() && state.startable.length > 0
    const text = cannotStart ? `${state.problem}: ${started.error.message}` : state.problem
    return err({...failure('check-failed', text), isFinal: cannotStart || state.isFinal})
  }

  private judge(
    services: readonly ComposeService[],
    containers: readonly Container[],
    {jobs = [], running}: Baseline = {running: []},
  ): StartupState {
    const expected = services.map((service) => (jobs.includes(service.name) ? {...service, isJob: true} : service))
    const seen = containers.map((container): Container => {
      const {service = '', status} = container
      if (status === 'exited' && this.postponed.includes(service)) return {...container, status: 'created'}
      // For a server, even exit code 0 is a failure.
      return running.includes(service) ? {...container, isFinishedJob: false} : container
    })
    const state = this.startup.judge(watchedServices(expected, containers, this.ignored), seen)
    this.graceMs = state.graceMs
    return state
  }
}
