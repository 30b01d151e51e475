import {formatSize} from '../../domain/text/size.js'
import {formatDuration} from '../../domain/time/duration.js'
import {formatTime} from '../../domain/time/format.js'

/** Formats for cells: how tables show the raw values of the JSON. */

/** Formats bytes: 4294967296 -> `4 GiB`. */
export const asBytes = (value: unknown): string => (typeof value === 'number' ? formatSize(value) : String(value))

/** Formats usage as `2 GiB of 8 GiB (25%)`. Unknown values are omitted. */
export const asShareOf = (used: number | undefined, all: number | undefined): string | undefined => {
  if (used === undefined || all === undefined) {
    return used === undefined && all === undefined ? undefined : asBytes(used ?? all)
  }

  return `${asBytes(used)} of ${asBytes(all)}${all > 0 ? ` (${asPercent(used / all)})` : ''}`
}

/** Formats usage in the unit of the total: `3.2/8 GiB`. Without any usage, as for a stopped guest, only the total. */
export const asShortShare = (usedBytes: number | undefined, totalBytes: number): string => {
  if (!usedBytes || !totalBytes) return formatSize(totalBytes)

  const used = usedBytes / 1024 ** Math.floor(Math.log2(totalBytes) / 10)
  return `${Number(used.toFixed(used >= 100 ? 0 : 1))}/${formatSize(totalBytes)}`
}

/** Formats an ISO 8601 time by its distance from now, in the largest unit: `4h ago`, `in 2d`. */
export const asRelativeTime = (value: unknown, nowMs: number): string => {
  const seconds = (Date.parse(String(value)) - nowMs) / 1000
  const [distance] = formatDuration(Math.abs(seconds)).split(' ')
  return seconds > 0 ? `in ${distance}` : `${distance} ago`
}

export const asRate = (value: unknown): string => `${asBytes(value)}/s`

export const asList = (value: unknown): string => (Array.isArray(value) ? value.join(',') : String(value))

/** Formats true as `yes`, and anything else as an empty cell. */
export const asYes = (value: unknown): string => (value === true ? 'yes' : '')

/** Formats seconds: 273600 -> `3d 4h`. */
export const asUptime = (value: unknown): string => (typeof value === 'number' ? formatDuration(value) : String(value))

/** Formats a fraction: 0.254 -> `25%`. Values below one percent get one decimal. */
export const asPercent = (value: unknown): string => {
  if (typeof value !== 'number') return String(value)

  const percent = value * 100
  return `${percent.toFixed(percent > 0 && percent < 1 ? 1 : 0)}%`
}

/** Formats an ISO 8601 time in the local time zone: `2026-01-31 12:00:05`. */
export const asTime = (value: unknown): string => formatTime(String(value))
