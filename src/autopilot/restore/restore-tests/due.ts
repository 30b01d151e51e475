import {DAY_MS} from '../../../domain/time/duration.js'
import {PRIORITIES, type Priority} from '../../core/settings/settings.js'

export interface TestCandidate {
  readonly priority: Priority
  /** The latest restore test, even if it could not run. `at` is in ms since 1970. */
  readonly lastTest?: {readonly at: number; readonly hasPassed: boolean}
}

/** Four weeks put a test into every calendar month. */
export const INTERVAL_DAYS: Readonly<Record<Priority, number>> = {high: 14, normal: 28, low: 28}
const RETRY_DAYS = 7

/**
 * Sorts services by the time since their last restore test, longest first. That time counts double with high priority.
 * A test that could not run counts too, so that an untestable service does not block the others.
 */
export function longestUntested<T extends TestCandidate>(candidates: readonly T[], now: number): T[] {
  const urgency = ({lastTest, priority}: T): number =>
    lastTest === undefined ? Number.MAX_VALUE : (now - lastTest.at) / INTERVAL_DAYS[priority]
  const rank = ({priority}: T): number => PRIORITIES.indexOf(priority)
  return candidates.toSorted((a, b) => urgency(b) - urgency(a) || rank(a) - rank(b))
}

/**
 * Chooses the services for a scheduled run, so that each is tested once a month. A run takes only its share of the
 * month's tests. If that leaves capacity, a test that did not pass is repeated after a week.
 * @param nextRunAt when the following run starts, in ms since 1970
 */
export function dueForTest<T extends TestCandidate>(candidates: readonly T[], now: number, nextRunAt: number): T[] {
  const isDue = ({lastTest, priority}: T): boolean => {
    if (lastTest === undefined) return true

    const days = lastTest.hasPassed ? INTERVAL_DAYS[priority] : RETRY_DAYS
    return lastTest.at + days * DAY_MS < nextRunAt
  }

  const testsPerDay = candidates.reduce((sum, {priority}) => sum + 1 / INTERVAL_DAYS[priority], 0)
  const share = Math.ceil((testsPerDay * (nextRunAt - now)) / DAY_MS)
  return longestUntested(candidates, now)
    .filter((candidate) => isDue(candidate))
    .slice(0, share)
}
