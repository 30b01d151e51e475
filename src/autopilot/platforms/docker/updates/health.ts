import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {awakeTime, type Clock} from '../../../../domain/time/clock.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {containerProblems, type ComposeService, type Container, type ContainerProblem} from '../compose/types.js'
import {isContainerCheck} from '../container-check.js'
import type {Stack} from './stack.js'

/**
 * Maximum time to wait for containers to start. Docker itself ends the `starting` state after the time set in the
 * image's health check.
 */
const START_MS = 900_000
const POLL_MS = 1000
/** The types of health checks that can pass while an application answers every request with an error. */
const INDIRECT_CHECKS = new Set(['compose', 'ping', 'push', 'systemd', 'unraid'])

/** True if one of the checks tests the application itself, or each running container has a Docker health check. */
export function testsApplication(checks: readonly HealthCheck[], containers: readonly Container[]): boolean {
  if (checks.some((check) => !INDIRECT_CHECKS.has(check.type) && !isContainerCheck(check))) return true

  const running = containers.filter(({status}) => status === 'running')
  return running.length > 0 && running.every(({health}) => health === 'healthy')
}

/** Checks the containers of a stack repeatedly, and compares each check with the previous one. */
export class StackHealth {
  /** The Compose services for which even exit code 0 is a failure. */
  private mustKeepRunning: readonly (string | undefined)[] = []
  private previousStartTimes: string | undefined

  constructor(
    private readonly stack: Pick<Stack, 'containers'>,
    private readonly clock: Clock,
  ) {}

  /** Notes which services run before an update, so that their exit is not mistaken for a finished job afterwards. */
  expectStillRunning(containers: readonly Container[]): void {
    this.mustKeepRunning = containers.filter(({status}) => status === 'running').map(({service}) => service)
  }

  /** Announces a deliberate restart, which the next check must not report. */
  expectRestart(): void {
    this.previousStartTimes = undefined
  }

  /** Waits while containers are starting. Fails with `check-failed` if one is unhealthy, or has restarted by itself. */
  async check(services: readonly ComposeService[]): Promise<Result<void, Failure>> {
    const deadline = awakeTime(this.clock) + START_MS
    for (;;) {
      const containers = await this.stack.containers()
      if (containers.isErr()) return err(containers.error)

      const problems = this.problemsOf(services, containers.value)
      const isStarting = problems.length > 0 && problems.every(({state}) => state === 'starting')
      if (!isStarting || awakeTime(this.clock) > deadline) return this.verdict(containers.value, problems)

      await this.clock.sleep(POLL_MS)
    }
  }

  private problemsOf(services: readonly ComposeService[], containers: readonly Container[]): ContainerProblem[] {
    const checked = containers.map((container) =>
      this.mustKeepRunning.includes(container.service) ? {...container, isFinishedJob: false} : container,
    )
    return containerProblems(services, checked)
  }

  private verdict(containers: readonly Container[], problems: readonly ContainerProblem[]): Result<void, Failure> {
    // A container in a crash loop can look healthy at every check, so compare its start times to detect restarts.
    const startTimes = containers.map(({startedAt}) => startedAt).join(' ')
    const hasRestarted = this.previousStartTimes !== undefined && this.previousStartTimes !== startTimes
    this.previousStartTimes = startTimes
    if (problems.length > 0) return fail('check-failed', problems.map(({text}) => text).join(', '))
    return hasRestarted ? fail('check-failed', 'containers were restarted between health checks') : ok()
  }
}
