import type {Autopilot} from '../core/autopilot.js'
import {timeOfRun} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {retentionAt, type BackupTarget} from '../core/settings/target.js'
import type {Hold, Replica} from '../core/state/catalog-records.js'
import {assess, isUsable} from './catalog/verdict.js'

const RECENT_UPDATES = 200

/**
 * Returns the backups to protect from pruning after updates:
 * - Pre-update backups, for rollbacks. They stay for the `keep_snapshot` period, or longer if the update broke the
 * service.
 * - The newest regular backups. Otherwise, pre-update backups could use up the `keep_last` limit and push them out.
 */
export function updateHolds(autopilot: Autopilot, target: BackupTarget, replicas: readonly Replica[]): Hold[] {
  const {service} = target
  const updates = updatesWithBackup(autopilot, service)
  if (updates.length === 0) return []

  const backupRuns = new Set(updates.map(({result}) => result?.backupRun))
  const regular = replicas
    .filter((replica) => !backupRuns.has(replica.receipt.run) && isUsable(assess(replica)))
    .map(({receipt}) => receipt)
    .sort((a, b) => b.time - a.time)
  return [...rollbackPoints(autopilot, service), ...regular.slice(0, retentionAt(target).last ?? 0)]
}

/** Returns the pre-update backups that a rollback may still need. */
export function rollbackPoints(autopilot: Autopilot, service: ServiceSettings): Hold[] {
  const {settings, timing} = autopilot
  const begun = updatesWithBackup(autopilot, service).filter(({result}) => result?.wayBack !== undefined)
  return begun
    .filter(({endedAt = Infinity, outcome, result}, index) => {
      const isSettled = outcome === 'ok' || result?.kind === 'rolled-back'
      return timing.now() - endedAt <= settings.updates.keepMs || (index === 0 && !isSettled)
    })
    .map(({result}) => result?.backupRun)
    .filter((run) => run !== undefined)
    .map((run) => ({run, time: timeOfRun(run)}))
}

function updatesWithBackup({state}: Autopilot, {name}: ServiceSettings) {
  return state.stepsOf(name, RECENT_UPDATES, ['update']).filter(({result}) => result?.backupRun !== undefined)
}
