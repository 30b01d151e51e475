import {isInFuture} from '../../../domain/time/clock.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Report} from '../../core/drivers/check.js'
import {StoredValue} from '../../core/state/stored-value.js'

/** The last check-in, by service name. `at` is in ms since 1970. */
const PUSH_REPORT = new StoredValue<{readonly at: number; readonly isGood: boolean}>('push-report')

/** Records the requests that users' scripts send to the URLs of `push` health checks. */
export class PushReports {
  constructor(private readonly autopilot: Autopilot) {}

  add(service: string, isGood: boolean): void {
    const {state, timing} = this.autopilot
    PUSH_REPORT.set(state, service, {at: timing.now(), isGood})
  }

  /**
   * Returns the last check-in of a service's `push` health check. If no valid check-in exists yet, records one now, so
   * that the timeout starts counting.
   */
  last(service: string): Report {
    const {state, timing} = this.autopilot
    const now = timing.now()
    const {at, isGood = true} = PUSH_REPORT.get(state, service) ?? {}
    if (at === undefined || isInFuture(at, now)) this.add(service, isGood)
    return {agoMs: Math.max(0, now - (at ?? now)), isGood}
  }
}
