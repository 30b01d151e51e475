import {err, ok, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {failure, type Failure} from '../../../../domain/failure.js'
import type {Clock} from '../../../../domain/time/clock.js'
import type {ContainerNews, SeenContainer} from '../../../core/settings/crashes.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {isApplicationCheck, type Baseline, type ProbeFailure} from '../../../core/settings/update.js'
import type {Docker} from '../backup/definitions.js'
import type {ComposeService, Container} from '../compose/types.js'
import {reportCrashes} from '../crashes.js'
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
    repeating: servicesOf(containers.filter(({restartCount = 0}) => restartCount > 0)),
  }
}

/** A start that Compose has given up. */
interface UnfinishedStart {
  /** The services that Compose has stopped along with a dependency, and not started again. */
  readonly stopped: readonly string[]
  /** How long Compose has waited for a dependency. That counts towards the deadline. */
  readonly waitedMs: number
  /** Repeats the start. Set if containers still have to be replaced. */
  readonly again: (() => PromiseLike<Result<void, Failure>>) | undefined
}

interface HealthSettings {
  readonly daemon: Docker
  readonly timeoutMs: number
  /** The service's `ignore`: the names of Compose services and containers that may fail. */
  readonly ignored: readonly string[]
}

/** Checks the containers of a stack, and finishes a start that Compose has given up. */
export class StackHealth {
  private startup: StartupJudge
  private graceMs = 0
  private unfinished: UnfinishedStart | undefined
  private waitedMs = 0
  private seen: readonly SeenContainer[] = []

  constructor(
    private readonly stack: Pick<Stack, 'containers' | 'startExisting'>,
    private readonly clock: Clock,
    private readonly settings: HealthSettings,
  ) {
    this.startup = new StartupJudge(clock)
  }

  /** How long the containers may take after the start has returned, in ms. */
  get timeoutMs(): number {
    return Math.max(this.settings.timeoutMs, this.graceMs) - this.waitedMs
  }

  /** True while containers wait to be replaced. */
  get isHalfReplaced(): boolean {
    return this.unfinished?.again !== undefined
  }

  /** Announces a deliberate restart, which the next check must not report. */
  expectRestart(): void {
    this.startup = new StartupJudge(this.clock)
    this.waitedMs = 0
    this.unfinished = undefined
  }

  /**
   * Compose gives up as soon as a dependency is unhealthy, as it is during a migration. Returns true if the checks can
   * take such a start over, because the containers may still come up.
   */
  takeOver(services: readonly ComposeService[], containers: readonly Container[], start: UnfinishedStart): boolean {
    this.unfinished = start
    this.waitedMs = start.waitedMs
    const {isFinal, problem} = this.judge(services, containers, undefined)
    const mayComeUp = problem !== undefined && !isFinal
    if (!mayComeUp) this.unfinished = undefined
    return mayComeUp
  }

  /**
   * Checks the containers once. Fails with `check-failed` if one does not work, or has restarted by itself.
   * @param baseline set after an update or a rollback. The containers whose dependencies are ready are then started.
   */
  async check(services: readonly ComposeService[], baseline?: Baseline): Promise<Result<void, ProbeFailure>> {
    const before = await this.read(services, baseline)
    if (before.isErr()) return err(before.error)

    const {problem, startable} = before.value
    const again = problem === undefined || startable.length > 0 ? this.unfinished?.again : undefined
    if (baseline === undefined || (again === undefined && startable.length === 0)) return verdictOf(before.value)

    const {waitedMs} = this
    this.unfinished = undefined
    const started = await (again?.() ?? this.stack.startExisting?.(startable))
    // The wait itself has counted the time of this start.
    this.waitedMs = waitedMs
    const after = await this.read(services, baseline)
    if (after.isErr()) return err(after.error)

    const cannotStart = started?.isErr() && (again !== undefined || after.value.startable.length > 0)
    return cannotStart
      ? err({...failure('check-failed', started.error.message), isFinal: true})
      : verdictOf(after.value)
  }

  private async read(services: readonly ComposeService[], baseline?: Baseline): Promise<Result<StartupState, Failure>> {
    const containers = await this.stack.containers()
    if (containers.isErr()) return err(containers.error)

    // A job that restarts on purpose has restarted before the update too. For it, only an exit with an error counts.
    let repeating = containers.value.filter(({service = ''}) => baseline?.repeating?.includes(service))
    const report = ({crashes, seen}: ContainerNews): void => {
      this.seen = seen
      repeating = repeating.filter(({id}) => !crashes.some((crash) => crash.id === id))
    }

    await reportCrashes(repeating, {known: this.seen, report}, this.settings.daemon)
    const steady = containers.value.map((container) =>
      repeating.includes(container) ? {...container, startedAt: '', restartCount: 0} : container,
    )
    return ok(this.judge(services, steady, baseline))
  }

  private judge(
    services: readonly ComposeService[],
    containers: readonly Container[],
    {jobs = [], running}: Baseline = {running: []},
  ): StartupState {
    const expected = services.map((service) => (jobs.includes(service.name) ? {...service, isJob: true} : service))
    const seen = containers.map((container): Container => {
      const {service = '', status} = container
      if (status === 'exited' && this.unfinished?.stopped.includes(service)) return {...container, status: 'created'}
      // For a server, even exit code 0 is a failure.
      return running.includes(service) ? {...container, isFinishedJob: false} : container
    })
    const state = this.startup.judge(watchedServices(expected, containers, this.settings.ignored), seen)
    this.graceMs = state.graceMs
    return state
  }
}

function verdictOf({isFinal, isStarting, problem}: StartupState): Result<void, ProbeFailure> {
  return problem === undefined ? ok() : err({...failure('check-failed', problem), isFinal, isStarting})
}
