import {defined} from '../../domain/defined.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import {checkText, isInconclusive, type CheckProblem} from '../core/settings/check-outcome.js'
import type {ContainerNews, SeenContainer} from '../core/settings/crashes.js'
import {mayWork, type Health, type MaintenanceWindow} from '../core/settings/health.js'
import {monitored, type Monitored} from '../core/settings/monitored.js'
import type {NextStep, ProblemEvent} from '../core/settings/notification.js'

/** What the checks of a subject say about the local network. */
export type Contact = NonNullable<CheckProblem['unanswered']> | 'answered'

/** The result of one health check. */
export interface Observation extends Monitored {
  /** The type of alert to send if this check finds that the service is down. */
  readonly event: ProblemEvent
  readonly dependsOn: readonly Monitored[]
  /**
   * When the health check began, in ms since 1970. For a check that reads the cluster's resource list, this is when the
   * list was fetched.
   */
  readonly at: number
  /** Absent if the health check passed. */
  readonly problem?: CheckProblem
  /** True if the problem is part of normal operation, and so counts as maintenance. */
  readonly isExpected?: boolean
  /** Set if the service is stopped on purpose. There is no `problem` then. */
  readonly isStopped?: true
  /** Set if nothing says yet whether the service works. There is no `problem` then. */
  readonly isWaiting?: true
  /** Set if the result only repeats that of checks which were not due. It then counts neither way. */
  readonly isRepeated?: true
  /** The `failure_threshold` of the check that has failed. */
  readonly failureThreshold?: number
  /** The time between two results of this subject. Default: `monitoring.interval`. */
  readonly roundMs?: number
  readonly responseMs?: number
  /** Set if a storage is so full that backups to it fail. */
  readonly isFull?: true
  /** The command that fixes the problem. By default, the alert suggests one that diagnoses it. */
  readonly fix?: NextStep
  /** What the containers of a service have done since they were seen as `known`. */
  readonly containers?: ContainerNews & {readonly known: readonly SeenContainer[]}
  readonly contact?: Contact
}

type RootCause = Monitored & Pick<Observation, 'isExpected'>

export interface HealthRules {
  readonly failureThreshold: number
  readonly successThreshold: number
  /** True if a service is in a maintenance window, so that its failures are expected. */
  readonly inMaintenance: (item: Monitored & Partial<Pick<Observation, 'dependsOn'>>) => boolean
}

/**
 * True if a health check result from time `at` is older than the stored result. False if the stored result is dated in
 * the future, which means that a clock was wrong.
 */
export function isOlder(at: number, known: Pick<Health, 'checkedAt'> | undefined, now: number): boolean {
  return known !== undefined && at < known.checkedAt && known.checkedAt <= now + CLOCK_TOLERANCE_MS
}

/**
 * Computes the new health states from check results. Results older than the recorded state are ignored. A failure
 * caused by a dependency is not reported separately.
 */
export function evaluateHealth(
  all: readonly Observation[],
  before: ReadonlyMap<string, Health>,
  rules: HealthRules,
  now: number,
): Health[] {
  const observed = all.filter(({at, name}) => !isOlder(at, before.get(name), now))
  const results = new Map(observed.map((observation) => [observation.name, observation]))
  const fails = ({name}: Monitored): boolean => {
    const result = results.get(name)
    if (result?.isStopped) return true
    if (result !== undefined) return result.problem !== undefined && !isUnchecked(result)

    return !mayWork(before.get(name)?.state)
  }

  /**
   * Follows the chain of failed dependencies to the root cause of an outage. If all dependencies are healthy, the
   * failed service or node is itself the cause.
   */
  const rootOf = (failed: Monitored, path: readonly string[] = []): RootCause => {
    const result = results.get(failed.name)
    if (result === undefined) return before.get(failed.name)?.cause ?? failed

    // The storages of a node cannot be checked while the node cannot, which is one problem.
    const isFolded = result.kind === 'storage' && isUnchecked(result)
    // The containers of two services can use each other's networks.
    const broken = result.dependsOn.find((needed) => !path.includes(needed.name) && (isFolded || fails(needed)))
    return broken === undefined ? result : rootOf(broken, [...path, failed.name])
  }

  return observed.map((observation): Health => {
    const last = before.get(observation.name)
    const {at, kind, key, name} = observation
    const root = observation.problem === undefined ? observation : rootOf(observation)
    const {count, state} = next(observation, last, root, rules)
    const broken = state === 'down' || state === 'failing' || state === 'unknown'
    // An outage that outlasts its window began in that window.
    const outlasts = last?.state === 'maintenance' && (broken || state === 'unreachable')
    const same = last?.state === state || (broken && last?.state === 'failing') || outlasts
    // What is down keeps its reason while it cannot be checked, as a node cannot while it boots.
    const keepsReason = state === 'down' && (observation.problem === undefined || isUnchecked(observation))
    return {
      kind,
      key,
      name,
      state,
      count,
      since: same ? last.since : at,
      checkedAt: at,
      ...defined({
        problem: (keepsReason ? last?.problem : undefined) ?? (observation.problem && checkText(observation.problem)),
        cause: root.name === name ? undefined : monitored(root.kind, root.key),
        responseMs: observation.responseMs,
      }),
    }
  })
}

function next(
  observation: Observation,
  last: Health | undefined,
  root: RootCause,
  rules: HealthRules,
): Pick<Health, 'count' | 'state'> {
  const {failureThreshold = rules.failureThreshold, isRepeated, name, problem} = observation
  const step = isRepeated ? 0 : 1
  // Neither a retry nor maintenance changes the date of a certificate.
  if (observation.kind === 'certificate') return {state: problem === undefined ? 'up' : 'down', count: 0}
  if (observation.isStopped) return {state: 'stopped', count: 0}
  if (last?.state === 'down') {
    const count = problem === undefined ? last.count + step : 0
    const isLooping = observation.containers?.seen.some(({isBetweenCrashes}) => isBetweenCrashes) === true
    return count >= rules.successThreshold && !isLooping ? {state: 'up', count: 0} : {state: 'down', count}
  }

  if (problem === undefined) return {state: observation.isWaiting ? 'waiting' : 'up', count: 0}
  // Do not count failed health checks during maintenance or while a dependency is down. This gives the service time to
  // start afterwards.
  if (root.isExpected || rules.inMaintenance(observation) || rules.inMaintenance(root)) {
    return {state: 'maintenance', count: 0}
  }

  if (root.name !== name) return {state: 'unreachable', count: 0}
  if (last?.state === 'unknown' && isUnchecked(observation)) return {state: 'unknown', count: 0}

  const count = (last?.state === 'failing' ? last.count : 0) + step
  if (isRepeated || (count < failureThreshold && !problem.isReported)) return {state: 'failing', count}
  return {state: isUnchecked(observation) ? 'unknown' : 'down', count: 0}
}

const isUnchecked = ({problem}: Observation): boolean => isInconclusive(problem)

/** True if a health check must be repeated before it is clear whether the service is up or down. */
export function isUndecided({cause, count, state}: Health, all: ReadonlyMap<string, Health>): boolean {
  if (state === 'unreachable') return cause !== undefined && all.get(cause.name)?.state === 'up'
  return state === 'failing' || (state === 'down' && count > 0)
}

/** Returns when an open window ends, in ms since 1970. Undefined if it is not open. */
export function windowEnd(window: MaintenanceWindow, now: number, timeZone: string): number | undefined {
  const {durationMs, schedule} = window
  const start = nextScheduled(schedule, (now - durationMs) / 1000, timeZone)
  return start !== undefined && start * 1000 <= now ? start * 1000 + durationMs : undefined
}
