import {Cron} from 'croner'
import {parseCalendarEvent} from './calendar-event.js'
import {zonedNextRun} from './zoned-run.js'

const CRON = /^\S+(?:\s+\S+){4}$/
/** The nicknames of crontab(5), except for `@reboot`, which is not a time. */
const NICKNAMES = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
])

/**
 * Checks a schedule: five cron fields, a cron nickname (`@daily`), or a calendar event of Proxmox VE (`sun 03:30`).
 * Schedules that never match, such as a 30th of February, are invalid.
 */
export function isSchedule(text: string): boolean {
  return nextScheduled(text, 0, 'UTC') !== undefined
}

/** The next run in seconds since 1970; undefined for an invalid schedule, and if there is none. */
export function nextScheduled(text: string, after: number, timeZone: string): number | undefined {
  const event = parseCalendarEvent(text)
  if (event.isOk()) return zonedNextRun(event.value, after, timeZone)

  const next = cronOf(text, timeZone)?.nextRun(new Date(after * 1000))
  return next ? next.getTime() / 1000 : undefined
}

function cronOf(text: string, timezone: string): Cron | undefined {
  const line = NICKNAMES.get(text.trim()) ?? text.trim()
  if (!CRON.test(line)) return undefined

  try {
    return new Cron(line, {paused: true, timezone})
  } catch {
    return undefined
  }
}
