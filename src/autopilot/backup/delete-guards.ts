/** The rules that keep `backup delete` from deleting a backup or one of its copies. */

import {ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, primaryTarget, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Backup, Replica} from '../core/state/catalog-records.js'
import {canAcknowledge} from './catalog/findings.js'
import {heldReplicas, isLastGood} from './catalog/retention.js'
import {shortBackupId} from './catalog/selection.js'
import {assess} from './catalog/verdict.js'
import {flawFinder} from './flaws.js'
import {knownBackups} from './lookup.js'
import {checkProtections, releaseCommand} from './protections.js'
import {isManaged} from './scan.js'
import {rollbackPoints} from './update-holds.js'

/** Returns why the autopilot must not delete a backup or copy at its destination, or undefined if it may. */
export function obstacleAt(autopilot: Autopilot, target: BackupTarget, replica: Replica): string | undefined {
  const {catalog} = autopilot
  const {isImmutable, isSynced, prune} = target.destination
  const job = catalog.owningJob(target)
  if (job !== undefined) return `the Proxmox job ${job.id} manages these backups`
  if (isImmutable) return 'the destination is append-only'
  if (isSynced || catalog.scan(target)?.isPrunedByServer) return 'deleting is left to the Proxmox Backup Server'
  if (!prune) return 'the destination has "prune: false"'
  return isManaged(autopilot, replica) ? undefined : 'this autopilot did not make it'
}

/**
 * Checks that a backup may be deleted, by the recorded state. Fails with `protected` if the user has protected it, and
 * otherwise with `refused`.
 * @param backup `id` is the ID that the user typed
 * @param reached the destinations that have just been listed
 */
export function checkDeletable(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Pick<Backup, 'id' | 'run'>,
  reached: readonly BackupTarget[],
): Result<void, Failure> {
  return checkProtections(autopilot)
    .andThen(() => checkNotHeld(autopilot, service, backup))
    .andThen(() => checkOwner(autopilot, service, backup))
    .andThen(() => checkNotLast(autopilot, service, backup, reached))
}

/** Returns the recorded backups of one run at a destination, except for those that have vanished. */
export function replicasOfRun({catalog}: Autopilot, target: BackupTarget, run: string): Replica[] {
  return catalog
    .replicas(target)
    .filter((replica) => replica.receipt.run === run && assess(replica).condition !== 'missing')
}

/** Returns the command that deletes a backup and its copies. */
export function deleteCommand({name}: ServiceSettings, id: string): Prose {
  return homelab`autopilot backup delete ${name} --backup ${shortBackupId(id)}`
}

/** The copies of an original that stays would be made again, so they stay with it. */
function checkOwner(
  autopilot: Autopilot,
  service: ServiceSettings,
  {id, run}: Pick<Backup, 'id' | 'run'>,
): Result<void, Failure> {
  // A job with another storage makes originals at a destination for copies.
  const sources = targetsOf(autopilot.settings, service).filter(
    (target) => target.destination.isPrimary || autopilot.catalog.owningJob(target) !== undefined,
  )
  for (const target of sources) {
    const [original] = replicasOfRun(autopilot, target, run)
    const obstacle = original && obstacleAt(autopilot, target, original)
    if (original === undefined || obstacle === undefined) continue

    const message = `cannot delete backup ${id}: ${obstacle}`
    const volume = original.receipt.id
    if (parseBackupVolume(volume) === undefined) return fail('refused', message)

    const others = copyTargets(autopilot.settings, [service]).filter(({name}) => name !== target.name)
    const [copy] = others.flatMap((other) => replicasOfRun(autopilot, other, run))
    const hint = sentences(
      prose`To delete it in Proxmox: ${homelab`proxmox backup delete ${volume}`}`,
      copy !== undefined && prose`Then, to delete its copies: ${deleteCommand(service, copy.receipt.id)}`,
    )
    return fail('refused', message, {hint})
  }

  return ok()
}

function checkNotHeld(
  autopilot: Autopilot,
  service: ServiceSettings,
  {id, run}: Pick<Backup, 'id' | 'run'>,
): Result<void, Failure> {
  const {catalog, settings} = autopilot
  const targets = targetsOf(settings, service)
  const backups = targets.flatMap((target) => knownBackups(autopilot, target)).filter((backup) => backup.run === run)
  const protectedBackup = backups.find(({heldBy}) => heldBy?.includes('protected'))
  if (protectedBackup !== undefined) {
    return fail('protected', `cannot delete backup ${id}: it is protected`, {
      hint: prose`To release it: ${releaseCommand(service, protectedBackup.id)}`,
    })
  }

  const holders = backups.flatMap(({heldBy = []}) => heldBy)
  const finding = catalog.openFindings(service.name).find((open) => holders.includes(open.id))
  if (finding !== undefined) {
    const hint = canAcknowledge(finding)
      ? prose`If you do not need its data, release it: ${homelab`autopilot ack ${finding.id}`}`
      : sentences('The hold ends when the problem is fixed', finding.advice)
    return fail('refused', `cannot delete backup ${id}: it is held by finding ${finding.id}: ${finding.message}`, {
      hint,
    })
  }

  if (holders.length > 0) {
    return fail(
      'refused',
      `cannot delete backup ${id}: it is held for comparison, because later backups lack some of its data`,
      {
        hint: 'A later backup ends the hold, once no more data has been lost for 10 days, or after 60 days',
      },
    )
  }

  const originals = catalog.replicas(primaryTarget(settings, service))
  const forRollback = rollbackPoints(autopilot, service).flatMap((hold) => heldReplicas(originals, hold))
  if (forRollback.some(({receipt}) => receipt.run === run)) {
    return fail('refused', `cannot delete backup ${id}: it is held for the rollback of an update`, {
      hint: 'The hold ends after the time in keep_snapshot. If the update failed, roll it back or repeat it first',
    })
  }

  return ok()
}

/** The primary destination must keep a good backup. If it has none, the copies must. */
function checkNotLast(
  autopilot: Autopilot,
  service: ServiceSettings,
  {id, run}: Pick<Backup, 'id' | 'run'>,
  reached: readonly BackupTarget[],
): Result<void, Failure> {
  const {catalog, settings} = autopilot
  const flawOf = flawFinder(autopilot, service)
  const withoutFlaws = (target: BackupTarget) => {
    const flawed = knownBackups(autopilot, target).filter((backup) => flawOf(backup) !== undefined)
    return catalog.replicas(target).filter(({receipt}) => !flawed.some((backup) => backup.id === receipt.id))
  }

  const isLastAt = (targets: readonly BackupTarget[]): boolean =>
    isLastGood(
      targets.flatMap((target) => catalog.replicas(target)),
      run,
    ) || isLastGood(targets.flatMap(withoutFlaws), run)
  if (!isLastAt([primaryTarget(settings, service)]) && !isLastAt(reached)) return ok()

  const hint = service.isRemoved
    ? prose`To delete all its backups: ${homelab`autopilot remove ${service.name} --delete-backups`}`
    : prose`Make a new backup first: ${homelab`autopilot backup run ${service.name}`}`
  const message = `cannot delete backup ${id}: ${service.name} has no other intact backup without a problem`
  return fail('refused', message, service.backup || service.isRemoved ? {hint} : {})
}
