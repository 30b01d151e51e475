import {memoize} from '../../../../domain/memoize.js'
import {DAY_MS, formatDuration} from '../../../../domain/time/duration.js'

const formatFor = memoize(
  (timeZone: string) => new Intl.DateTimeFormat('en-GB', {timeZone, dateStyle: 'medium', timeStyle: 'short'}),
)

/** Formats times for a page, in the configured time zone. All times are in ms since 1970. */
export class PageClock {
  constructor(
    readonly now: number,
    readonly timeZone: string,
  ) {}

  /** Returns the date and time: `31 Jan 2026, 03:30`. */
  text(time: number): string {
    return formatFor(this.timeZone).format(time)
  }

  /**
   * Formats a time as `at 03:30` if it is today or within the next 24 hours, and otherwise as `on 31 Jan 2026, 03:30`.
   */
  at(time: number): string {
    const [day, hour] = this.text(time).split(', ')
    const isSoon = time > this.now && time - this.now < DAY_MS
    return isSoon || this.text(this.now).startsWith(`${day},`) ? `at ${hour}` : `on ${day}, ${hour}`
  }

  /** Returns the age in its largest unit: `3h ago`. */
  ago(time: number): string {
    const [largest] = formatDuration((this.now - time) / 1000).split(' ')
    return this.now - time < 1000 ? 'just now' : `${largest} ago`
  }

  /** Names a backup by its date and age: `31 Jan 2026, 03:30 (3h ago)`. */
  dateAndAge(time: number): string {
    return `${this.text(time)} (${this.ago(time)})`
  }
}
