/** Lets each health check run at its own interval, although a service has only one health. */

import type {Autopilot} from '../core/autopilot.js'
import type {HealthCheck} from '../core/settings/health-check.js'
import type {Health} from '../core/settings/health.js'
import type {MonitoringSettings, ServiceChecks} from '../core/settings/settings.js'
import type {ProbedCheck} from './certificates.js'

/** Returns the time between two rounds of a service. A slow check sits some of them out. */
export function roundMs(checks: readonly HealthCheck[], {intervalMs}: MonitoringSettings): number {
  return Math.min(intervalMs, ...checks.map(({everyMs = intervalMs}) => everyMs))
}

/** Returns the most failures in a row that one of these services needs to count as down. */
export function highestThreshold(services: readonly ServiceChecks[], {failureThreshold}: MonitoringSettings): number {
  const own = services.flatMap(({checks}) => checks.map((check) => check.failureThreshold ?? failureThreshold))
  return Math.max(failureThreshold, ...own)
}

interface Round {
  /** In ms since 1970. */
  readonly at: number
  readonly results: readonly (ProbedCheck & {readonly at: number})[]
}

/** Remembers the last result of each check, so that it stands until the check is due again. */
export class Pace {
  /** By the checks of a service. New settings have new lists, so every check runs after a change. */
  private readonly rounds = new WeakMap<readonly HealthCheck[], Round>()

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the last results of the checks that are not due. */
  standing({checks, name}: ServiceChecks): ProbedCheck[] {
    const last = this.rounds.get(checks)
    if (last === undefined) return []

    const {health, settings, timing} = this.autopilot
    const known = health.last().get(name)
    // Something newer is on record, such as the result of `autopilot check`, or a guest that was stopped.
    if (known?.checkedAt !== last.at) return []

    // Rounds are never quite on time, and a check that is a moment early must not wait for a whole further one.
    const soon = timing.now() + roundMs(checks, settings.monitoring) / 2
    return last.results.filter(({at, check, problem}) => {
      const {everyMs = settings.monitoring.intervalMs} = check
      const isDue = check.type === 'push' || soon < at || soon - at >= everyMs
      return !isDue && (problem === undefined || hasCountedFailures(known))
    })
  }

  /** @param results of all checks of the service, including those that `standing` has returned */
  remember({checks}: ServiceChecks, at: number, results: readonly ProbedCheck[]): void {
    if (checks.every(({everyMs}) => everyMs === undefined)) return

    this.rounds.set(checks, {at, results: results.map((result) => ({at, ...result}))})
  }
}

/** A failure during maintenance, or behind a dead dependency, says nothing about the time after it. */
function hasCountedFailures({state}: Health): boolean {
  return state === 'failing' || state === 'down' || state === 'unknown'
}
