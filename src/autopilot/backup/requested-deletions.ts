/** The record of the backups that the user has told `backup delete` to delete. */

import type {Autopilot} from '../core/autopilot.js'
import {storedName, type ServiceSettings} from '../core/settings/settings.js'
import type {BackupTarget} from '../core/settings/target.js'
import type {Hold} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {maxReplicaAge} from './catalog/schedule.js'
import {ageSecondsOf, schedulesOf} from './catalog/target-status.js'

/** A backup, with the IDs that it had at all destinations. */
interface RequestedDeletion extends Hold {
  readonly ids: readonly string[]
  /** The names of the destinations at which it was usable. */
  readonly usableAt: readonly string[]
}

const MAX_RECORDS = 100
/** By the service's stored name, latest first. */
const REQUESTED = new StoredValue<RequestedDeletion[]>('requested-deletions')

/** Returns the latest deletions of a service's backups, whether or not they are finished. */
export function requestedDeletions({state}: Autopilot, service: ServiceSettings): RequestedDeletion[] {
  return REQUESTED.get(state, storedName(service)) ?? []
}

/** True if the user has deleted a backup that would still be recent enough for a destination. */
export function hasDeletedRecentBackup(autopilot: Autopilot, target: BackupTarget, now: number): boolean {
  return requestedDeletions(autopilot, target.service)
    .filter(({usableAt}) => usableAt.includes(target.destination.name))
    .some(({time}) => isRecentEnough(autopilot, target, time, now))
}

/** True if a backup from `time` keeps a destination from being overdue. Times are in ms since 1970. */
export function isRecentEnough(autopilot: Autopilot, target: BackupTarget, time: number, now: number): boolean {
  const ageSeconds = ageSecondsOf(time, now) ?? Infinity
  return ageSeconds <= maxReplicaAge(schedulesOf(autopilot, target), target, now)
}

/**
 * Call this before the deletion starts. A scan by another process then expects the backup to vanish, and a repeated
 * command finds the remaining copies by the ID of the original.
 */
export function recordDeletion(
  autopilot: Autopilot,
  service: ServiceSettings,
  {ids, run, time, usableAt}: RequestedDeletion,
): void {
  const known = requestedDeletions(autopilot, service)
  const earlier = known.find((deletion) => deletion.run === run)
  const record = {
    run,
    time,
    ids: [...new Set([...(earlier?.ids ?? []), ...ids])],
    usableAt: [...new Set([...(earlier?.usableAt ?? []), ...usableAt])],
  }
  const others = known.filter((deletion) => deletion.run !== run)
  REQUESTED.set(autopilot.state, storedName(service), [record, ...others].slice(0, MAX_RECORDS))
}
