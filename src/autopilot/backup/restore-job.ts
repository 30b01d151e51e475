import {isDeepStrictEqual} from 'node:util'
import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RestoreProgress, RestoreRequest, RestoreTarget} from '../core/drivers/restorer.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {Backup} from '../core/state/catalog-records.js'
import {openBackup} from './lookup.js'

/**
 * A request to restore a backup. It is recorded before anything changes, so that an interrupted restore can be resumed.
 */
export interface RestoreJob extends RestoreTarget {
  readonly from: Backup
  /** Set to skip the health checks after the restore, because the caller runs them itself. */
  readonly skipsHealthCheck?: true
  /** Set if the daemon may go on with another replica if `from` is unreadable. */
  readonly mayUseCopies?: true
}

/** A restore request as it is stored in the run history. */
export interface RecordedOrder extends RestoreJob, RestoreProgress {
  /**
   * True if an attempt at this restore may have overwritten some of the original data. Absent before the first attempt.
   */
  readonly hasBegun?: boolean
}

/** Returns what the platform needs to plan or perform a restore. */
export function restoreRequest(
  autopilot: Autopilot,
  service: ServiceSettings,
  job: RestoreJob,
  flags: Pick<RestoreRequest, 'isNamed' | 'isResumed'>,
): RestoreRequest {
  const {allowsOtherDisk, as, from: backup, inPlace, missing, overcommit, part} = job
  const {recovery, selection, skipsSafetyCopy, target, undo} = job
  const open: RestoreRequest['open'] = () => openBackup(autopilot, service, backup)
  return {
    backup,
    open,
    inPlace,
    ...defined({allowsOtherDisk, as, missing, overcommit, part, recovery, selection, skipsSafetyCopy, target, undo}),
    ...flags,
  }
}

/** Returns the run ID of an identical restore that was started earlier and has not finished, if there is one. */
export function begunRestore(autopilot: Autopilot, service: ServiceSettings, order: RestoreJob): string | undefined {
  return unfinishedRestores(autopilot, service).find((open) => isSame(open.order, order))?.run
}

export function unfinishedRestores({state}: Autopilot, {name}: ServiceSettings): {run: string; order: RecordedOrder}[] {
  const steps = state.openRestores(name)
  const restores = []
  for (const {result, run} of steps) {
    if (result?.inPlace !== undefined) restores.push({run, order: result})
  }

  return restores
}

function isSame(a: RestoreJob, b: RestoreJob): boolean {
  const isSameTarget = a.inPlace === b.inPlace && a.target === b.target && a.as === b.as && a.undo === b.undo
  const isSameScope = a.part?.path === b.part?.path && a.missing?.join('\0') === b.missing?.join('\0')
  const isSameSelection = isDeepStrictEqual(a.selection, b.selection)
  return (
    a.from.id === b.from.id && isSameScope && isSameSelection && a.recovery?.vmid === b.recovery?.vmid && isSameTarget
  )
}
