import {clockOf, type ZonedTime} from '../../domain/time/zone.js'

const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0')

/** @param epoch seconds */
export function localTime(epoch: number, timezone: string): ZonedTime {
  return clockOf(timezone)(epoch)
}

/** The time in the format of task logs: `2026-11-21 10:44:02`. */
export function logTime(epoch: number, timezone: string): string {
  const {year, month, day, hour, minute, second} = localTime(epoch, timezone)
  return `${year}-${pad(month)}-${pad(day)} ${pad(hour)}:${pad(minute)}:${pad(second)}`
}

/** The time in the format of archive names: `2026_11_21-10_44_02`. */
export function archiveTime(epoch: number, timezone: string): string {
  return logTime(epoch, timezone).replaceAll(/[-:]/g, '_').replace(' ', '-')
}

/** The reverse of `archiveTime`. It can be an hour off near a change of daylight saving time. */
export function parseArchiveTime(text: string, timezone: string): number {
  const asUtc = (time: string): number =>
    Date.parse(time.replace(/(.+)_(.+)_(.+)-(.+)_(.+)_(.+)/, '$1-$2-$3T$4:$5:$6Z')) / 1000
  const guess = asUtc(text)
  const offset = asUtc(archiveTime(guess, timezone)) - guess
  return guess - offset
}

/** `00:00:09` */
export function duration(seconds: number): string {
  return `${pad(Math.floor(seconds / 3600))}:${pad(Math.floor(seconds / 60) % 60)}:${pad(Math.floor(seconds) % 60)}`
}

/** Year and number of the ISO week. */
export function isoWeek({year, month, day}: ZonedTime): string {
  const date = new Date(Date.UTC(year, month - 1, day))
  // the week belongs to the year of its Thursday
  date.setUTCDate(date.getUTCDate() + 4 - (date.getUTCDay() || 7))
  const start = Date.UTC(date.getUTCFullYear(), 0, 1)
  return `${date.getUTCFullYear()}/${Math.ceil(((date.getTime() - start) / 86_400_000 + 1) / 7)}`
}
