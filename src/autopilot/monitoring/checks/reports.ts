import {isInFuture} from '../../../domain/time/clock.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Report} from '../../core/drivers/check.js'
import {StoredValue} from '../../core/state/stored-value.js'

/** Times are in ms since 1970. */
interface StoredReport {
  readonly at: number
  readonly isGood: boolean
  /** When the script last reported a failure. */
  readonly failedAt?: number | undefined
}

/** The last check-in, by service name. */
const PUSH_REPORT = new StoredValue<StoredReport>('push-report')

/** Records the requests that users' scripts send to the URLs of `push` health checks. */
export class PushReports {
  constructor(private readonly autopilot: Autopilot) {}

  add(service: string, isGood: boolean): void {
    const {state, timing} = this.autopilot
    const at = timing.now()
    const failedAt = isGood ? PUSH_REPORT.get(state, service)?.failedAt : at
    PUSH_REPORT.set(state, service, {at, isGood, failedAt})
  }

  /**
   * Returns the last check-in of a service's `push` health check. If no valid check-in exists yet, records one now, so
   * that the timeout starts counting.
   */
  last(service: string): Report {
    const {state, timing} = this.autopilot
    const now = timing.now()
    const {at, isGood = true} = PUSH_REPORT.get(state, service) ?? {}
    if (at === undefined || isInFuture(at, now)) PUSH_REPORT.set(state, service, {at: now, isGood})
    return {agoMs: Math.max(0, now - (at ?? now)), isGood, hasNewFailure: this.hasNewFailure(service)}
  }

  /** True if a script has reported a failure after the last recorded check of its service began. */
  hasNewFailure(service: string): boolean {
    const {health, state, timing} = this.autopilot
    const failedAt = PUSH_REPORT.get(state, service)?.failedAt
    if (failedAt === undefined || isInFuture(failedAt, timing.now())) return false
    return failedAt > (health.last().get(service)?.checkedAt ?? -Infinity)
  }
}
