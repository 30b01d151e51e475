/** A series takes snapshots on a schedule. Each of them names its series, so commands need no config file to know it. */

import {compact} from '../compact.js'
import {counted} from '../text/lines.js'
import {nextScheduled} from '../time/schedule.js'
import type {Snapshot} from './snapshot.js'

/** A snapshot's name has at most 40 characters, of which the date and time take 16. */
export const SERIES_NAME = /^[A-Za-z][\w-]{0,23}$/

const MARK = 'homelab:series='

/** The name pattern and the description of the snapshots of a series. */
export function seriesSnapshot(series: string): {readonly name: string; readonly description: string} {
  return {name: `${series}-{date}-{time}`, description: MARK + series}
}

/**
 * Returns the series that has taken a snapshot. Its name and the mark in its description must agree, so neither a
 * similar name nor a copied description hands a user's snapshot to a series.
 */
export function seriesOf(name: string, description = ''): string | undefined {
  const series = /^(.+)-\d{8}-\d{6}$/.exec(name)?.[1]
  if (series === undefined) return undefined
  return description.split('\n').some((line) => line.trim() === MARK + series) ? series : undefined
}

/**
 * Returns the snapshots that a series deletes once it has taken `newest`, oldest first. Incomplete ones do not count.
 * Neither do those with a later date, which a wrong clock has left.
 * @param snapshots all snapshots of a guest, oldest first
 */
export function expiredInSeries(snapshots: readonly Snapshot[], newest: string, keep: number): Snapshot[] {
  const {series} = snapshots.find(({name}) => name === newest) ?? {}
  if (series === undefined) return []

  const own = completeIn(snapshots, series)
  const count = own.findIndex(({name}) => name === newest) + 1
  return own.slice(0, Math.max(0, count - keep))
}

/**
 * Returns the snapshots that a series would have deleted by now, if it had taken every new one. The newest always stays.
 * @param snapshots all snapshots of a guest, oldest first
 */
export function overdueInSeries(
  snapshots: readonly Snapshot[],
  {keep, name, schedule}: {readonly name: string; readonly schedule: string; readonly keep: number},
  nowMs: number,
  timeZone: string,
): Snapshot[] {
  const isOverdue = (snapshot: Snapshot): boolean => {
    let time = timeInName(snapshot) / 1000
    for (let round = 0; round < keep && time <= nowMs / 1000; round++) {
      time = nextScheduled(schedule, time, timeZone) ?? Infinity
    }

    return time <= nowMs / 1000
  }

  const past = completeIn(snapshots, name).filter((snapshot) => timeInName(snapshot) <= nowMs)
  return past.slice(0, -1).filter((snapshot) => isOverdue(snapshot))
}

/** Returns the name of a snapshot that a series has taken in a period, which is given in ms since 1970. */
export function takenBetween(
  snapshots: readonly Snapshot[],
  series: string,
  fromMs: number,
  toMs: number,
): string | undefined {
  const isInPeriod = (time: number): boolean => time >= fromMs - (fromMs % 1000) && time <= toMs
  return completeIn(snapshots, series).findLast((snapshot) => isInPeriod(timeInName(snapshot)))?.name
}

function completeIn(snapshots: readonly Snapshot[], series: string): Snapshot[] {
  return snapshots.filter((snapshot) => snapshot.series === series && snapshot.snapState === undefined)
}

/** The name has the time of the clock that follows the schedule, in UTC. `createdAt` has that of the node. */
function timeInName({name}: Snapshot): number {
  return Date.parse(name.replace(/^.*-(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)$/, '$1-$2-$3T$4:$5:$6Z'))
}

/** Describes the snapshots of series among the given ones, e.g. `3 snapshots of the series daily, hourly`. */
export function seriesText(snapshots: readonly Pick<Snapshot, 'series'>[]): string {
  const names = compact(snapshots.map(({series}) => series))
  return `${counted(names.length, 'snapshot')} of the series ${[...new Set(names)].sort().join(', ')}`
}
