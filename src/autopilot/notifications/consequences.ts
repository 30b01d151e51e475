/** Decides whether an alert is only a consequence of a problem that the user has been told about. */

import {kindOfEvent} from '../core/settings/notification.js'
import type {SubjectChange} from '../core/state/messages.js'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

/** How long a consequence may outlast its cause without an alert. The autopilot retries a missed backup in this time. */
const CATCH_UP_MS = 30 * MINUTE_MS
/** Applies instead of `CATCH_UP_MS` if only the next nightly run can end the consequence. */
const NIGHTLY_CATCH_UP_MS = 27 * HOUR_MS
/** The audit looks again every hour, so it can notice a consequence this long after the cause has ended. */
const NOTICED_WITHIN_MS = 90 * MINUTE_MS

const isEnd = ({event}: SubjectChange): boolean => kindOfEvent(event).isEnd === true

/** A storage that is only almost full stops nothing. If a backup then fails, that is news. */
const isMereWarning = ({event, severity}: SubjectChange): boolean =>
  event === 'disk_space_warning' && severity !== 'critical'

/**
 * Returns the events of the problem that explains a consequence, or none. The problem must have been open at about the
 * time of the consequence, and be open still or have ended too recently for the consequence to end too.
 * @param history the events of the possible cause, oldest first
 * @param now ms since 1970
 */
export function explainingEvents(
  history: readonly SubjectChange[],
  {at, needsNightlyRun}: SubjectChange,
  now: number,
): SubjectChange[] {
  const lateMs = needsNightlyRun ? NOTICED_WITHIN_MS : CATCH_UP_MS
  const endIndex = history.findIndex((turn) => isEnd(turn) && turn.at + lateMs > at)
  const end = history[endIndex]
  const before = end === undefined ? history : history.slice(0, endIndex)
  const events = before.slice(before.findLastIndex((turn) => isEnd(turn)) + 1).filter((turn) => !isMereWarning(turn))
  // An outage is confirmed some minutes after it began. One that began much later explains nothing.
  if (events[0] === undefined || (events[0].since ?? events[0].at) > at + CATCH_UP_MS) return []

  const catchUpMs = needsNightlyRun ? NIGHTLY_CATCH_UP_MS : CATCH_UP_MS
  return end === undefined || Math.abs(now - end.at) < catchUpMs ? events : []
}
