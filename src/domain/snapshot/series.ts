/** A series takes snapshots on a schedule. Each of them names its series, so commands need no config file to know it. */

import {compact} from '../compact.js'
import {counted} from '../text/lines.js'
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

  const own = snapshots.filter((snapshot) => snapshot.series === series && snapshot.snapState === undefined)
  const count = own.findIndex(({name}) => name === newest) + 1
  return own.slice(0, Math.max(0, count - keep))
}

/** Describes the snapshots of series among the given ones, e.g. `3 snapshots of the series daily, hourly`. */
export function seriesText(snapshots: readonly Pick<Snapshot, 'series'>[]): string {
  const names = compact(snapshots.map(({series}) => series))
  return `${counted(names.length, 'snapshot')} of the series ${[...new Set(names)].sort().join(', ')}`
}
