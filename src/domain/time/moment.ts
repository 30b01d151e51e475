import {ok, type Result} from 'neverthrow'
import {parseDuration} from './duration.js'
import {fail, type Failure} from '../failure.js'

/** A moment relative to now, or a date. */
export type Moment = {readonly agoMs: number} | {readonly at: Date}

const DATE = /^(\d{4})-(\d{2})-(\d{2})(?:[T ](\d{2}):(\d{2})(?::(\d{2}))?(Z|[+-]\d{2}:\d{2})?)?$/

/**
 * Parses `2h`, `3d`, `2026-01-31`, `2026-01-31T10:00`, `2026-01-31 10:00:05Z`. A date without a time zone is in this
 * computer's zone; without a time it means midnight. Fails with `usage` for any other text.
 */
export function parseMoment(text: string): Result<Moment, Failure> {
  const duration = parseDuration(text)
  if (duration.isOk()) return ok({agoMs: duration.value})
  const match = DATE.exec(text.trim().toUpperCase())
  if (match === null) return notOne(text)
  const [, year, month, day, hour = '00', minute = '00', second = '00', zone = ''] = match
  const at = new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`)
  // JavaScript reads `2026-02-31` as a day in March, so the date is checked.
  const shown = new Date(`${year}-${month}-${day}T00:00:00Z`)
  return Number.isNaN(at.getTime()) || Number.isNaN(shown.getTime()) || shown.getUTCDate() !== Number(day)
    ? notOne(text)
    : ok({at})
}

/**
 * Resolves a moment to an absolute time.
 * @param now ms since 1970
 */
export function momentAt(moment: Moment, now: number): Date {
  return 'at' in moment ? moment.at : new Date(now - moment.agoMs)
}

function notOne(text: string): Result<never, Failure> {
  return fail('usage', `invalid time "${text}"`, {
    hint: 'use e.g. 90s, 2h or 3d (ago), 2026-01-31 or 2026-01-31T10:00',
  })
}
