import {ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'

export const DAY_MS = 86_400_000

const UNIT_MS = dictionary<number>({
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: DAY_MS,
  w: 7 * DAY_MS,
  mo: 30 * DAY_MS,
  y: 365 * DAY_MS,
})
const PART = /(\d+(?:\.\d+)?)(min|mo|ms|s|m|h|d|w|y)/gy

/** The unit `M`, which means months in rclone and systemd. */
const CAPITAL_M = /(?<=\d)M(?![a-zA-Z])/
/** A duration with months as restic writes it: `6m`, `1y6m` or `6m15d`. */
const RESTIC_MONTHS = /^(?:\d+y)?[\d.]+m(?:\d+d)?(?:\d+h)?$/i

/**
 * Reads a duration as people type it: `90s`, `5min`, `1h30m`, `500ms`, `2d`, `2w`, `6mo` (of 30 days), `1y` (365 days),
 * or plain seconds (`90`). Refuses the unit `M`, which can mean minutes or months.
 * @returns whole milliseconds, or a `usage` failure that names the value and the accepted forms
 */
export function parseDuration(text: string): Result<number, Failure> {
  return parseConfigDuration(text).andThen((ms) => (CAPITAL_M.test(text) ? ambiguous(text) : ok(ms)))
}

/**
 * Like `parseDuration`, for an age. Also refuses `6m`, which means months in restic,
 * and a number without a unit, which means days to most people.
 */
export function parseAge(text: string): Result<number, Failure> {
  const number = text.trim()
  if (/^[\d.]+$/.test(number) && Number(number) > 0) {
    return fail('usage', `ambiguous duration "${text}"`, {hint: `use ${number}d for days, or ${number}s for seconds`})
  }

  return parseDuration(text).andThen((ms) => (RESTIC_MONTHS.test(text.trim()) ? ambiguous(text) : ok(ms)))
}

/** Like `parseDuration`, but reads `M` as minutes, so that an existing config file keeps its meaning. */
export function parseConfigDuration(text: string): Result<number, Failure> {
  const input = text.trim().toLowerCase()
  if (/^\d+(\.\d+)?$/.test(input)) return finite(Number(input) * 1000, text)

  let total = 0
  let end = 0
  for (const match of input.matchAll(PART)) {
    total += Number(match[1]) * (UNIT_MS[match[2] ?? ''] ?? Number.NaN)
    end = match.index + match[0].length
  }

  return end === 0 || end !== input.length ? invalid(text) : finite(total, text)
}

/** Prints a duration in its two largest units: `3d 4h`, `5m 12s`, `8s`. Input in seconds. */
export function formatDuration(seconds: number): string {
  const whole = Math.max(0, Math.floor(seconds))
  const parts: [number, string][] = [
    [Math.floor(whole / 86_400), 'd'],
    [Math.floor(whole / 3600) % 24, 'h'],
    [Math.floor(whole / 60) % 60, 'm'],
    [whole % 60, 's'],
  ]
  const first = parts.findIndex(([count]) => count > 0)
  if (first === -1) return '0s'
  return parts
    .slice(first, first + 2)
    .filter(([count]) => count > 0)
    .map(([count, unit]) => `${count}${unit}`)
    .join(' ')
}

function finite(ms: number, text: string): Result<number, Failure> {
  const rounded = Math.round(ms)
  return Number.isSafeInteger(rounded) ? ok(rounded) : invalid(text)
}

function invalid(text: string): Result<never, Failure> {
  return fail('usage', `invalid duration "${text}"`, {
    hint: 'use e.g. 90s, 5min, 1h30m, 7d, 2w, 6mo or 1y, or seconds: 90',
  })
}

function ambiguous(text: string): Result<never, Failure> {
  const withUnit = (unit: string) => text.trim().replaceAll(/(?<=\d)m(?![a-z])/gi, unit)
  return fail('usage', `ambiguous duration "${text}"`, {
    hint: `use ${withUnit('min')} for minutes, or ${withUnit('mo')} for months`,
  })
}
