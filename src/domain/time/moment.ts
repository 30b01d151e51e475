import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {parseConfigDuration, parseDuration} from './duration.js'
import {formatTime} from './format.js'

/** A moment relative to now, or a date. */
export type Moment = {readonly agoMs: number} | {readonly at: Date}

/** A day, a minute or a second that the user has named. */
interface Period {
  readonly start: Date
  /** True if a time, in ms since 1970, is in the period. */
  includes(time: number): boolean
}

/** The seconds of a UTC time may have milliseconds, as in our JSON output. */
const DATE = /^(\d{4})-(\d{2})-(\d{2})(?:[T ](\d{2}):(\d{2})(?::(\d{2}(?:\.\d{3}(?=Z))?))?(?: ?(Z|[+-]\d{2}:\d{2}))?)?$/

/**
 * Parses `2h`, `3d`, `2026-01-31`, `2026-01-31T10:00`, `2026-01-31 10:00:05Z`. A date without a time zone is in this
 * computer's zone; without a time it means midnight. Fails with `usage` for any other text.
 */
export function parseMoment(text: string, parseAgo = parseDuration): Result<Moment, Failure> {
  const isDuration = parseConfigDuration(text).isOk()
  if (isDuration) return parseAgo(text).map((agoMs) => ({agoMs}))

  const period = parsePeriod(text)
  return period === undefined ? notOne(text) : ok({at: period.start})
}

/**
 * Parses a date with an optional time and zone; undefined for any other text. Without a zone, the period includes
 * every time that this machine prints that way, so it covers both occurrences when clocks are set back.
 */
export function parsePeriod(text: string): Period | undefined {
  const normalized = text.trim().toUpperCase().replace(/UTC$/, 'Z')
  const match = DATE.exec(normalized)
  if (match === null) return undefined

  const [, year, month, day, hour = '00', minute = '00', second, zone = ''] = match
  const start = new Date(`${year}-${month}-${day}T${hour}:${minute}:${second ?? '00'}${zone}`)
  // JavaScript reads `2026-02-31` as a day in March, so the date is checked.
  const shown = new Date(`${year}-${month}-${day}T00:00:00Z`)
  if (Number.isNaN(start.getTime()) || shown.getUTCDate() !== Number(day)) return undefined
  if (zone === '') return {start, includes: (time) => formatTime(time).startsWith(normalized.replace('T', ' '))}

  const end = start.getTime() + (second === undefined ? 60_000 : 1000)
  return {start, includes: (time) => time >= start.getTime() && time < end}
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

/** Returns a hint if a stray argument is a time of day, which the shell has split from its date. */
export function unquotedTimeHint(word: string): string | undefined {
  if (!/^\d\d:\d\d(?::\d\d)?$/.test(word)) return undefined
  return `Put quotes around a date with its time, as in "2026-01-31 ${word}"`
}
