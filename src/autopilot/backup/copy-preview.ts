import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {GuestService} from '../../services/lookup/guests.js'
import type {Autopilot} from '../core/autopilot.js'
import {guestSelector, type ServiceSettings} from '../core/settings/settings.js'
import {CLUSTER_EXPORT, isInCluster, primaryTarget, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Replica} from '../core/state/catalog-records.js'
import {failedStep} from './catalog/status.js'
import {targetStatus} from './catalog/target-status.js'
import {assess, isUsable} from './catalog/verdict.js'
import {checkCopyable, missedProtected, nothingToCopy, syncedFailure} from './copy.js'
import {backupToCopy} from './due-copies.js'
import {expiredAt, overdueForPruning} from './prune.js'
import {scanTarget, type ScanBatch} from './scan.js'

/** The preview of a service's copy to one destination for `--dry-run`. */
export interface CopyPreview {
  readonly service: string
  /** The name of the destination. */
  readonly place: string
  /** The backups that would be copied: the newest one, and protected ones that the destination lacks. */
  readonly copy: readonly string[]
  /** The old copies that would be deleted. */
  readonly delete: readonly string[]
}

/**
 * Returns what a copy run would copy and delete. Fails like the run if either destination cannot be listed, or if
 * there is nothing to copy. Fails with `usage` for the recovery bundle, which is built again instead of copied.
 */
export function previewCopy(
  autopilot: Autopilot,
  target: BackupTarget,
  batch?: ScanBatch,
): ResultAsync<CopyPreview, Failure> {
  const {destination, service} = target
  const primary = primaryTarget(autopilot.settings, service)
  return safeTry(async function* () {
    if (destination.isSynced) return err(syncedFailure(target))
    if (service.name === CLUSTER_EXPORT) return fail('usage', `--dry-run does not apply to ${CLUSTER_EXPORT}`)

    yield* scanTarget(autopilot, primary, {isNamed: true})
    const original = backupToCopy(autopilot, primary)
    if (original === undefined) return err(nothingToCopy(target))

    yield* scanTarget(autopilot, target, {batch, isNamed: true})
    const copies = autopilot.catalog.replicas(target).filter((replica) => isUsable(assess(replica)))
    const isMissing = copies.every(({receipt}) => receipt.run !== original.run)
    if (isMissing) yield* checkCopyable(autopilot, target, original)

    const overdue = overdueForPruning(autopilot, target)
    const before = overdue === undefined ? [] : expiredAt(autopilot, target, overdue.time)
    const read = {kind: 'read', at: autopilot.timing.now(), sizeBytes: original.sizeBytes} as const
    const planned: Replica[] = isMissing ? [{receipt: original, observations: [read]}] : []
    const after = expiredAt(autopilot, target, original.time, planned).filter((receipt) => receipt !== original)

    const copied = [...planned.map(({receipt}) => receipt), ...missedProtected(autopilot, target)]
    return ok({
      service: service.name,
      place: destination.name,
      copy: [...new Set(copied.map(({id}) => id))],
      delete: [...new Set([...before, ...after].map(({id}) => id))],
    })
  })
}

/**
 * Returns the names of the guests whose first backup is still to come, such as new ones. A guest that lacks a backup for
 * another reason is not among them, so its copy still fails.
 */
export async function guestsAwaitingBackup(autopilot: Autopilot, targets: readonly BackupTarget[]): Promise<string[]> {
  const guests = [...new Set(targets.map(({service}) => service))].filter((service) => isInCluster(service))
  const names: string[] = []
  for (const guest of guests) {
    if (await awaitsFirstBackup(autopilot, guest)) names.push(guest.name)
  }

  return names
}

async function awaitsFirstBackup(autopilot: Autopilot, guest: ServiceSettings): Promise<boolean> {
  const {catalog, settings, state, timing} = autopilot
  const hasBackup = (): boolean => targetsOf(settings, guest).some((target) => catalog.replicas(target).length > 0)
  if (hasBackup() || failedStep(state, guest) !== undefined) return false

  const primary = primaryTarget(settings, guest)
  const scanned = await scanTarget(autopilot, primary, {isNamed: true})
  if (scanned.isErr() || hasBackup()) return false
  if (catalog.scan(primary)?.isUnscheduled || targetStatus(autopilot, primary, timing.now()).isOverdue) return false

  // A scan also succeeds for a guest that does not exist.
  const pve = await autopilot.cluster()
  const found = await pve.asyncAndThen((cluster) => cluster.service(GuestService).find(...guestSelector(guest)))
  return found.isOk()
}
