import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import type {Autopilot} from '../core/autopilot.js'
import {copyTargets, isActive, primaryTarget, type BackupTarget} from '../core/settings/target.js'
import type {Receipt} from '../core/state/catalog-records.js'
import {assess, isStored, isUsable} from './catalog/verdict.js'
import {overdueForPruning} from './prune.js'

/**
 * Returns the copies that are due: the destination lacks the service's newest backup, and its scheduled time has
 * come. Copies wait for a running Proxmox job, and a storage that has its own job gets none.
 * @param pauseMs time to wait after a failed attempt
 */
export function dueCopies(autopilot: Autopilot, pauseMs = 0): BackupTarget[] {
  const {catalog, settings, state, timing} = autopilot
  const now = timing.now()
  return allCopyTargets(autopilot).filter((target) => {
    const {isSynced, schedule} = target.destination
    const primary = primaryTarget(settings, target.service)
    if (catalog.owningJob(target) !== undefined || catalog.owningJob(primary)?.isRunning) return false

    const backup = backupToCopy(autopilot, primary)
    const copies = catalog.replicas(target).filter((copy) => isStored(copy))
    if (backup === undefined || isSynced || copies.some(({receipt}) => receipt.run === backup.run)) return false

    const last = state.lastStep(target.name, 'copy')
    if (last?.startedAt === undefined) return true

    // After damage, an attempt can download an entire cloud repository. At a full destination, it uploads as much as
    // fits, and deletes that again.
    const isStillFull = last.result?.kind === 'no-capacity' && !canFreeSpace(autopilot, target)
    const isCostly = last.result?.kind === 'check-failed' || isStillFull
    if (isCostly && pauseMs > 0) return now - (last.endedAt ?? last.startedAt) >= DAY_MS
    if (last.outcome !== 'ok') return now - last.startedAt >= pauseMs

    const next = schedule === undefined ? undefined : nextScheduled(schedule, last.startedAt / 1000, settings.timeZone)
    return next === undefined || next * 1000 <= now
  })
}

/**
 * Returns messages that remind the user to run `backup copy`, one for each reachable destination that lacks the
 * newest backups.
 */
export function copyReminders(autopilot: Autopilot, targets: readonly BackupTarget[]): Prose[] {
  const {catalog, state} = autopilot
  const behind = dueCopies(autopilot).filter(
    (target) =>
      targets.some(({name}) => name === target.name) && !catalog.scan(target)?.failure && !state.isRunning(target.name),
  )
  return [...new Set(behind.map(({destination}) => destination.name))].map((name) => {
    const services = behind.filter(({destination}) => destination.name === name).map(({service}) => service.name)
    return prose`${name} lacks the newest backup of ${services.join(', ')}; to copy it: ${homelab`autopilot backup copy --to ${name}`}`
  })
}

/** True if a destination has expired copies that can be deleted, as it has after its policy was shortened. */
function canFreeSpace(autopilot: Autopilot, {destination}: BackupTarget): boolean {
  const cannotPrune = autopilot.catalog
    .openFindings()
    .some((finding) => finding.code === 'prune-failed' && finding.destination === destination.name)
  const targets = allCopyTargets(autopilot).filter((target) => target.destination.name === destination.name)
  return !cannotPrune && targets.some((target) => overdueForPruning(autopilot, target) !== undefined)
}

/** Returns every combination of a backed-up service and a destination that it is copied to, unless that is paused. */
export function allCopyTargets({settings}: Pick<Autopilot, 'settings'>): BackupTarget[] {
  const services = settings.services.filter(({backup}) => backup)
  return copyTargets(settings, services).filter(isActive)
}

/**
 * Chooses the newest usable backup to copy. Unless a job makes the backups, prefers the autopilot's own. Copies get
 * signed, so copying a backup planted by an attacker would make it look authentic.
 */
export function backupToCopy({catalog}: Autopilot, primary: BackupTarget): Receipt | undefined {
  const usable = catalog
    .replicas(primary)
    .filter((replica) => isUsable(assess(replica)))
    .map(({receipt}) => receipt)
  if (catalog.owningJob(primary) !== undefined) return usable[0]
  return usable.find(({findings}) => findings !== undefined) ?? usable[0]
}
