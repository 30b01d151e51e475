import {stripVTControlCharacters} from 'node:util'
import {defined} from '../../../domain/defined.js'
import {isInFuture} from '../../../domain/time/clock.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {JobResult, Report} from '../../core/drivers/check.js'
import {StoredValue, type ValueStore} from '../../core/state/stored-value.js'

/** The end of a message is kept, because that is where a log has its error. */
const MAX_MESSAGE_LENGTH = 300

/** Times are in ms since 1970. */
interface StoredReport extends JobResult {
  readonly at: number
  /** Set if there is no report yet. `at` is then when the wait for it began. */
  readonly isAwaited?: true
  /** When the script last reported a failure, and what it said. */
  readonly failedAt?: number | undefined
  readonly failure?: JobResult | undefined
}

/** What a script has last sent to its push URL. */
export interface LastReport extends JobResult {
  readonly reportedAt: string
}

/** The last check-in, by service name. */
const PUSH_REPORT = new StoredValue<StoredReport>('push-report')

/** Records the requests that users' scripts send to the URLs of `push` health checks. */
export class PushReports {
  constructor(private readonly autopilot: Autopilot) {}

  add(service: string, {exitCode, isGood, message = ''}: JobResult): void {
    const {state, timing} = this.autopilot
    const at = timing.now()
    const result = defined({isGood, exitCode, message: oneLine(message) || undefined})
    const {failedAt, failure} = isGood ? (PUSH_REPORT.get(state, service) ?? {}) : {failedAt: at, failure: result}
    PUSH_REPORT.set(state, service, {...result, at, failedAt, failure})
  }

  /** Returns the last check-in of a service's `push` health check. Without one, the wait for it begins now. */
  last(service: string): Report {
    const {state, timing} = this.autopilot
    const now = timing.now()
    const known = PUSH_REPORT.get(state, service)
    const stored = known ?? {at: now, isGood: true, isAwaited: true}
    if (known === undefined || isInFuture(known.at, now)) {
      PUSH_REPORT.set(state, service, {...stored, at: now, failedAt: undefined})
    }

    const hasFailed = !stored.isGood || this.hasNewFailure(service)
    const failure = hasFailed ? (stored.failure ?? {isGood: false}) : undefined
    return {agoMs: Math.max(0, now - stored.at), ...defined({failure, isAwaited: stored.isAwaited})}
  }

  /** True if a script has reported a failure after the last recorded check of its service began. */
  hasNewFailure(service: string): boolean {
    const {health, state, timing} = this.autopilot
    const failedAt = PUSH_REPORT.get(state, service)?.failedAt
    if (failedAt === undefined || isInFuture(failedAt, timing.now())) return false
    return failedAt > (health.last().get(service)?.checkedAt ?? -Infinity)
  }
}

/** Returns undefined before the first report. */
export function lastReport(state: ValueStore, service: string): LastReport | undefined {
  const stored = PUSH_REPORT.get(state, service)
  if (stored === undefined || stored.isAwaited) return undefined

  const {at, exitCode, isGood, message} = stored
  return defined({reportedAt: new Date(at).toISOString(), isGood, exitCode, message})
}

/** Describes a report, as in `a failure with exit code 2: disk full`. */
export function resultText({exitCode, isGood, message}: JobResult): string {
  const code = exitCode === undefined || exitCode === 0 ? '' : ` with exit code ${exitCode}`
  return `${isGood ? 'success' : 'a failure'}${code}${message === undefined ? '' : `: ${message}`}`
}

/** A line break could pass for a line of our own in an alert. */
function oneLine(message: string): string {
  const characters = [
    ...stripVTControlCharacters(message)
      .replaceAll(/[\p{C}\s]+/gu, ' ')
      .trim(),
  ]
  return (characters.length > MAX_MESSAGE_LENGTH ? '…' : '') + characters.slice(-MAX_MESSAGE_LENGTH).join('')
}
