import {groupBy} from '../../../../domain/group-by.js'
import {DAY_MS} from '../../../../domain/time/duration.js'
import {COMPLETE, hasTags, receiptOf, tagValue, UNFINISHED, type SnapshotRecord} from '../snapshots.js'

/** The first Monday after the Unix epoch (1970-01-05), in days since 1970. Weeks are counted from this day. */
const FIRST_MONDAY = 4

export interface ArrivedSnapshot extends SnapshotRecord {
  /** When the snapshot arrived on the server, in ms since 1970. */
  readonly arrivedAt: number
}

export interface ArrivalRules {
  readonly withinMs: number
  readonly daily: number
  readonly weekly: number
  readonly monthly: number
}

/**
 * Returns the autopilot's snapshots that have expired under the retention rules. Ages are based on upload times,
 * because snapshot dates can be forged. The rules keep the last uploads before each recent day, week and month began
 * (UTC), so an attacker's new uploads cannot push out old snapshots. If uploads stop, nothing more expires.
 * @param now ms since 1970
 */
export function expiredSnapshots(
  snapshots: readonly ArrivedSnapshot[],
  rules: ArrivalRules,
  now: number,
): ArrivedSnapshot[] {
  const own = snapshots.filter((snapshot) => hasTags(snapshot, COMPLETE) || hasTags(snapshot, UNFINISHED))
  const lastArrival = own.reduce((last, {arrivedAt}) => Math.max(last, arrivedAt), 0)
  const end = Math.min(now, lastArrival)
  const recentFrom = dayOf(end - rules.withinMs)
  const points = [recentFrom, ...restorePoints(dayOf(end), rules)]
  const complete = own.filter((snapshot) => hasTags(snapshot, COMPLETE))
  const kept = new Set([...groupBy(complete, seriesOf).values()].flatMap((series) => keptOf(series, points)))
  return own.filter((snapshot) => dayOf(snapshot.arrivedAt) < recentFrom && !kept.has(snapshot))
}

/** Returns the number of days since 1970, in UTC. */
export function dayOf(time: number): number {
  return Math.floor(time / DAY_MS)
}

/**
 * Returns the key by which snapshots are grouped for retention. It includes the host and config file as well as the
 * service name, to keep apart same-named services of installations that share a repository.
 */
function seriesOf(snapshot: SnapshotRecord): string {
  return JSON.stringify([snapshot.hostname, ...['service', 'host', 'config'].map((name) => tagValue(snapshot, name))])
}

function restorePoints(today: number, {daily, monthly, weekly}: ArrivalRules): number[] {
  const date = new Date(today * DAY_MS)
  const monday = today - ((today - FIRST_MONDAY) % 7)
  const last = (length: number, dayAt: (back: number) => number) => Array.from({length}, (_, back) => dayAt(back))
  return [
    ...last(daily, (back) => today - back),
    ...last(weekly, (back) => monday - 7 * back),
    ...last(monthly, (back) => dayOf(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() - back))),
  ]
}

function keptOf(series: readonly ArrivedSnapshot[], points: readonly number[]): ArrivedSnapshot[] {
  const days = [...new Set(series.map(({arrivedAt}) => dayOf(arrivedAt)))].sort((a, b) => a - b)
  // The retention policy gives a list of dates. For each, keep the last day of uploads before that date. If there is
  // none, keep the oldest uploads instead. That can happen after a move to a new disk, which resets all upload times.
  const keptDays = new Set(points.map((point) => days.findLast((day) => day < point) ?? days[0]))
  const newest = series.filter(({arrivedAt}) => dayOf(arrivedAt) === days.at(-1))
  // Also keep the older backups that the newest snapshots list as protected. This needs no signature check: at worst, a
  // forged list keeps too many backups.
  const holds = newest.flatMap((snapshot) => receiptOf(snapshot).findings ?? []).flatMap(({holds = []}) => holds)
  const heldRuns = new Set<string | undefined>(holds.map(({run}) => run))
  return series.filter((snapshot) => keptDays.has(dayOf(snapshot.arrivedAt)) || heldRuns.has(tagValue(snapshot, 'run')))
}
