import {groupBy} from '../../../../domain/group-by.js'
import {DAY_MS} from '../../../../domain/time/duration.js'
import {tagValue} from '../snapshots.js'
import {dayOf, type ArrivedSnapshot} from './retention.js'

/**
 * How many of a service's snapshots must look backdated, or be dated in the future, before forgery is suspected. One or
 * two can be caused by a wrong clock.
 */
const MIN_ODD_DATES = 3
const MIN_FLOOD = 100
const FLOOD_FACTOR = 5
/**
 * Snapshots that are uploaded out of date order may be forged. But `restic copy` uploads in any order, so the order is
 * ignored for uploads within this time of each other.
 */
const ARRIVAL_ORDER_TOLERANCE_MS = 3_600_000

/**
 * Describes signs of forged snapshots: unusually many uploads, or dates that do not match the upload times. A careful
 * intruder leaves no such signs, so an empty result proves nothing.
 * @param notAfter dates up to this time (ms since 1970) never count as being in the future
 */
export function forgerySigns(snapshots: readonly ArrivedSnapshot[], notAfter = 0): string[] {
  const sorted = snapshots.toSorted((a, b) => a.arrivedAt - b.arrivedAt)
  const services = [...groupBy(sorted, (snapshot) => tagValue(snapshot, 'service')).values()]
  const sign = (
    describe: (count: number) => string,
    find: (series: readonly ArrivedSnapshot[]) => ArrivedSnapshot[],
  ): string[] => {
    const odd = new Set(services.map((series) => find(series)).flatMap((found) => (isMany(found) ? found : [])))
    const first = sorted.find((snapshot) => odd.has(snapshot))
    return first === undefined ? [] : [`${describe(odd.size)}, the first at ${isoTime(first.arrivedAt)}`]
  }
  const isFuture = ({arrivedAt, time}: ArrivedSnapshot) => Date.parse(time) > Math.max(arrivedAt, notAfter) + DAY_MS
  return [
    ...floods(sorted),
    ...sign(
      (count) => `${count} snapshots were uploaded with a date in the future`,
      (series) => series.filter((snapshot) => isFuture(snapshot)),
    ),
    ...sign(
      (count) => `${count} snapshots may be backdated: they were uploaded after snapshots with a later date`,
      (series) => backdated(series.filter((s) => !isFuture(s))),
    ),
  ]
}

function isMany(found: readonly ArrivedSnapshot[]): boolean {
  return found.length >= MIN_ODD_DATES
}

/**
 * Returns the snapshots that appear to be backdated, because they were uploaded after a snapshot with a later date. The
 * autopilot itself uploads backups oldest first.
 */
function backdated(series: readonly ArrivedSnapshot[]): ArrivedSnapshot[] {
  let settled = 0
  let latestDate = -Infinity
  return series.filter(({arrivedAt, time}) => {
    for (; series[settled]!.arrivedAt < arrivedAt - ARRIVAL_ORDER_TOLERANCE_MS; settled++)
      latestDate = Math.max(latestDate, Date.parse(series[settled]!.time))
    return Date.parse(time) < latestDate - DAY_MS
  })
}

/**
 * Returns a warning for each day with suspiciously many snapshot uploads. Skips the repository's first day, when the
 * user may have imported existing backups.
 */
function floods(sorted: readonly ArrivedSnapshot[]): string[] {
  const days = [...groupBy(sorted, ({arrivedAt}) => dayOf(arrivedAt)).values()]
  const usual = days.map(({length}) => length).sort((a, b) => a - b)[Math.floor((days.length - 1) / 2)] ?? 0
  const repeats = (day: readonly ArrivedSnapshot[]): number =>
    day.length - new Set(day.map((snapshot) => tagValue(snapshot, 'service'))).size
  return days
    .slice(1)
    .filter((day) => repeats(day) >= MIN_FLOOD && day.length > FLOOD_FACTOR * usual)
    .map(
      (day) =>
        `${day.length} snapshots were uploaded on ${isoTime(day[0]!.arrivedAt).slice(0, 10)}, compared with ${usual} on a normal day`,
    )
}

/** Returns a time (ms since 1970) in a form that `--before` accepts. */
export function isoTime(time: number): string {
  return new Date(time).toISOString().replace(/\.\d+Z$/, 'Z')
}
