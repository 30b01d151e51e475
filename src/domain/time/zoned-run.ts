import type {CalendarEvent} from './calendar-event.js'
import {nextRun} from './next-run.js'
import {clockOf, type ZonedTime} from './zone.js'

const DAY = 86_400

/**
 * The first time after `after` that matches a calendar event in a time zone. When clocks are set back, the repeated hour counts
 * only once. When they are set forward, events in the skipped hour happen that much later.
 * @param after epoch seconds
 * @param timeZone an IANA name
 * @returns epoch seconds; undefined if the event never happens
 */
export function zonedNextRun(event: CalendarEvent, after: number, timeZone: string): number | undefined {
  const clock = clockOf(timeZone)
  const offset = offsetAt(after, clock)
  const next = nextRun(event, after, offset)
  if (next === undefined) return undefined

  // Local time of the run. The offset at that time may differ from the present one.
  const shown = next + offset
  const offsets = [offset, offsetAt(next - DAY, clock), offsetAt(next + DAY, clock)]
  const moments = [...new Set(offsets)].map((ahead) => shown - ahead)
  const [real] = moments
    .filter((moment) => moment > after && moment + offsetAt(moment, clock) === shown)
    .sort((a, b) => a - b)
  return real ?? shown - offsetAt(next - DAY, clock)
}

/** The next runs, at most `count`. */
export function zonedNextRuns(event: CalendarEvent, after: number, timeZone: string, count: number): number[] {
  const runs: number[] = []
  for (let at = zonedNextRun(event, after, timeZone); at !== undefined && runs.length < count;) {
    runs.push(at)
    at = zonedNextRun(event, at, timeZone)
  }

  return runs
}

/** ISO 8601 with the offset of a time zone: `2026-11-22T02:00:00+01:00`. */
export function zonedText(epochSeconds: number, timeZone: string): string {
  const offset = offsetAt(epochSeconds, clockOf(timeZone))
  const local = new Date((epochSeconds + offset) * 1000).toISOString().slice(0, 19)
  const minutes = Math.abs(offset) / 60
  const zone = `${offset < 0 ? '-' : '+'}${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`
  return `${local}${zone}`
}

function offsetAt(epochSeconds: number, clock: (epochSeconds: number) => ZonedTime): number {
  const {year, month, day, hour, minute, second} = clock(epochSeconds)
  return Date.UTC(year, month - 1, day, hour, minute, second) / 1000 - Math.floor(epochSeconds)
}

function two(number: number): string {
  return String(number).padStart(2, '0')
}
