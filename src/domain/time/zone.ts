import {memoize} from '../memoize.js'

/** Local date and time in a time zone. */
export interface ZonedTime {
  readonly year: number
  /** 1 is January. */
  readonly month: number
  readonly day: number
  readonly hour: number
  readonly minute: number
  readonly second: number
}

/** True for a supported time zone name: `Europe/Berlin`, `UTC`. */
export function isTimeZone(name: string): boolean {
  try {
    return name !== '' && new Intl.DateTimeFormat('en-US', {timeZone: name}) !== undefined
  } catch {
    return false
  }
}

type ZonedClock = (epochSeconds: number) => ZonedTime

const MAX_CACHED_TIMES = 8192

/** Intl is slow, and a storage forecast applies the retention rules to the same times again and again. */
const cachedClock = memoize((timeZone: string) => memoize(createClock(timeZone), MAX_CACHED_TIMES))

/**
 * Converts to local time, including daylight saving time. The hour that is repeated in autumn has the same values twice.
 * @param timeZone an IANA name; throws RangeError for one that `isTimeZone` does not know
 * @returns a function from seconds since 1970 to local time
 */
export function clockOf(timeZone: string): ZonedClock {
  return cachedClock(timeZone)
}

function createClock(timeZone: string): ZonedClock {
  const format = new Intl.DateTimeFormat('en-US', {
    timeZone,
    calendar: 'gregory',
    numberingSystem: 'latn',
    hourCycle: 'h23',
    year: 'numeric',
    month: 'numeric',
    day: 'numeric',
    hour: 'numeric',
    minute: 'numeric',
    second: 'numeric',
  })
  return (epochSeconds) => {
    const shown = new Map(format.formatToParts(epochSeconds * 1000).map(({type, value}) => [type, Number(value)]))
    const part = (name: Intl.DateTimeFormatPartTypes): number => shown.get(name) ?? 0
    return {
      year: part('year'),
      month: part('month'),
      day: part('day'),
      hour: part('hour'),
      minute: part('minute'),
      second: part('second'),
    }
  }
}

/** The ISO 8601 week of a day: weeks begin on Monday and belong to the year their Thursday is in. */
export function isoWeekOf({year, month, day}: Pick<ZonedTime, 'day' | 'month' | 'year'>): {
  readonly year: number
  readonly week: number
} {
  const thursday = new Date(Date.UTC(year, month - 1, day))
  thursday.setUTCDate(thursday.getUTCDate() + 3 - ((thursday.getUTCDay() + 6) % 7))
  const dayOfYear = (thursday.getTime() - Date.UTC(thursday.getUTCFullYear(), 0, 1)) / 86_400_000
  return {year: thursday.getUTCFullYear(), week: Math.floor(dayOfYear / 7) + 1}
}

/** Time zone of this machine; undefined if it has no name, as with `TZ=JST-9`. */
export function namedLocalZone(): string | undefined {
  const {timeZone} = new Intl.DateTimeFormat().resolvedOptions()
  return timeZone && isTimeZone(timeZone) ? timeZone : undefined
}

/** Time zone of this machine; UTC if it has no name. */
export function localZone(): string {
  return namedLocalZone() ?? 'UTC'
}
