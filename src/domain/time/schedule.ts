import {Cron} from 'croner'
import {parseCalendarEvent} from './calendar-event.js'
import {zonedNextRun} from './zoned-run.js'

const CRON = /^\S+(?:\s+\S+){4}$/

/**
 * Checks a schedule: a cron line of five fields, or a calendar event of Proxmox VE (`daily`, `sun 03:30`). Schedules that never
 * match, such as a 30th of February, are invalid.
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
  if (!CRON.test(text.trim())) return undefined

  try {
    return new Cron(text.trim(), {paused: true, timezone})
  } catch {
    return undefined
  }
}
