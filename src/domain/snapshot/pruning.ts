import {decideRetention, type KeepRule, type Retention} from '../backup/retention.js'
import {isInFuture} from '../time/clock.js'
import {datePatternOf, type Snapshot} from './snapshot.js'

/** The snapshots of a guest to keep; `keep`, `olderThanMs` or both are set. */
export interface PruneRequest {
  readonly keep?: Retention
  /** Keep everything that is younger, whatever the rules say. */
  readonly olderThanMs?: number
  /** True: also delete snapshots that were created by hand or by other programs. */
  readonly any: boolean
}

export interface PruneDecision {
  readonly snapshot: Snapshot
  /**
   * Snapshots with a mark other than `keep` or `remove` are kept and not counted. Otherwise a snapshot dated in the
   * future would count as the newest.
   */
  readonly mark: 'dated-in-future' | 'foreign' | 'incomplete' | 'keep' | 'remove' | 'series'
  /** Why the snapshot is kept: a rule, or its age. */
  readonly by?: KeepRule | 'age'
}

/**
 * Decides which snapshots to delete. Those that a rule keeps, or that are not old enough, stay. Incomplete snapshots are left to
 * `snapshot delete`, and those of a series to that series. Each name pattern with a date counts by itself.
 * @param nowMs in ms since 1970
 * @param timeZone time zone of the hours, days and weeks in the rules
 */
export function decidePruning(
  snapshots: readonly Snapshot[],
  {any, keep, olderThanMs}: PruneRequest,
  nowMs: number,
  timeZone: string,
): PruneDecision[] {
  const exemption = (snapshot: Snapshot, time: number): PruneDecision['mark'] | undefined => {
    if (snapshot.snapState !== undefined || snapshot.createdAt === undefined) return 'incomplete'
    if (snapshot.series !== undefined) return 'series'
    if (!any && !snapshot.automatic) return 'foreign'
    return isInFuture(time * 1000, nowMs) ? 'dated-in-future' : undefined
  }

  const items = snapshots.map((snapshot) => {
    const time = Math.floor(Date.parse(snapshot.createdAt ?? '') / 1000)
    const mark = exemption(snapshot, time)
    return {snapshot, mark, time, ...(mark === undefined && {group: datePatternOf(snapshot.name) ?? 'other names'})}
  })
  const decided = new Map(
    decideRetention(
      items.filter(({mark}) => mark === undefined),
      keep ?? {},
      timeZone,
    ).map((decision) => [decision.item.snapshot, decision]),
  )
  return items.map(({mark: uncounted, snapshot, time}): PruneDecision => {
    if (uncounted !== undefined) return {snapshot, mark: uncounted}

    const {mark, rule} = decided.get(snapshot) ?? {}
    if (keep !== undefined && mark !== 'remove') return {snapshot, mark: 'keep', ...(rule !== undefined && {by: rule})}
    return olderThanMs !== undefined && nowMs - time * 1000 <= olderThanMs
      ? {snapshot, mark: 'keep', by: 'age'}
      : {snapshot, mark: 'remove'}
  })
}
