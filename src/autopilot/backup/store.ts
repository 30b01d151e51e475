import {err, safeTry, type ResultAsync} from 'neverthrow'
import {NAMED} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Destination, Listed, Upload, UploadOptions} from '../core/drivers/destination.js'
import {withCleanup} from '../core/drivers/payload.js'
import {ResponsiveFolders} from '../core/responsive-folders.js'
import type {RunOptions} from '../core/runs/definition.js'
import {Transfers} from '../core/runs/transfers.js'
import {targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Label, StoredFinding} from '../core/state/catalog-records.js'
import {canAcknowledge} from './catalog/findings.js'
import {heldReplicas} from './catalog/retention.js'
import {shortBackupId} from './catalog/selection.js'
import {assess, intactParent} from './catalog/verdict.js'
import {storeCommand} from './findings.js'
import {freeSpace} from './forecast.js'
import {knownBackups} from './lookup.js'
import {releaseCommand} from './protections.js'
import {reclaimSpace} from './prune.js'
import {forgetReplicas} from './replica-ids.js'
import {measurementOf, scanTarget, type ScanBatch} from './scan.js'

/**
 * After a backup failed on a full disk, it is retried if cleanup has increased the free space by at least this factor.
 */
const MIN_FREE_SPACE_GAIN = 1.1

/** The options for a job that writes backups or backup copies to a destination. */
export interface StoreOptions extends RunOptions {
  /** A cache that lets all steps of the run reuse one list of each destination's backups. */
  readonly batch?: ScanBatch
}

/**
 * Stores a backup or a copy at one destination. If the destination is full, deletes expired backups and retries once.
 * Fails with `no-capacity` if there is still no space, or with the failure of the destination or of `send`.
 * @param send writes and commits the data
 */
export function storeReplica<T extends {readonly stored: Listed}>(
  autopilot: Autopilot,
  target: BackupTarget,
  request: {readonly label: Label; readonly options: Omit<UploadOptions, 'parent'>},
  send: (upload: Upload) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const {catalog, drivers} = autopilot
  return safeTry(async function* () {
    const destination = yield* drivers.destination(target)
    const parent = intactParent(catalog.replicas(target))
    const action = target.destination.isPrimary ? 'backing up' : 'copying'
    const expectedBytes = (request.options.original ?? parent)?.sizeBytes
    const attempt = () =>
      autopilot
        .part(Transfers)
        .track({name: target.name, action, expectedBytes}, () =>
          destination
            .begin(request.label, {...request.options, ...(parent && {parent})})
            .andThen((upload) => withCleanup(send(upload), () => upload.close())),
        )

    const {check} = autopilot.part(ResponsiveFolders)
    const free = async () => (destination.folder === undefined ? undefined : freeSpace(destination.folder, check))
    const freeBefore = (await free()) ?? Infinity
    let sent = await attempt()
    if (sent.isErr() && sent.error.kind === 'no-capacity') {
      const deleted = await reclaimSpace(autopilot, target, destination)
      // Retry only if space was freed. Otherwise the upload would take just as long and fail again.
      if (deleted > 0 || ((await free()) ?? 0) > freeBefore * MIN_FREE_SPACE_GAIN) {
        sent = await attempt()
        if (sent.isErr() && sent.error.kind === 'no-capacity') await reclaimSpace(autopilot, target, destination)
      }
    }

    if (sent.isErr() && sent.error.kind === 'no-capacity') {
      const failed = withSpaceDetails(autopilot, target, destination, sent.error, await free())
      return err(withHeldBackups(autopilot, target, withProtectedBackups(autopilot, target, failed)))
    }

    // The upload failed verification, so older backups may be damaged too. Scan the destination to update their status.
    if (sent.isErr() && sent.error.kind === 'check-failed') {
      ignoreFailure(await scanTarget(autopilot, target, NAMED), 'the scan records its own failure')
    }

    return sent
  })
}

/** Extends a "disk full" error with the free space, the size of the last backup, and advice on what to do. */
function withSpaceDetails(
  {catalog}: Autopilot,
  target: BackupTarget,
  {folder, isPooled}: Destination,
  failed: Failure,
  freeBytes: number | undefined,
): Failure {
  if (freeBytes === undefined) return failed

  const kept = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
  const {addedBytes, storedBytes} = kept[0]?.receipt ?? {}
  const lastBytes = storedBytes ?? addedBytes
  const facts = [
    `${folder} has ${formatSize(freeBytes)} free`,
    `the destination keeps ${counted(kept.length, 'backup')} of ${target.service.name}`,
    ...(lastBytes === undefined ? [] : [`the last backup needed ${formatSize(lastBytes)}`]),
  ]
  const remedy = failed.hint ?? 'Free some space, or keep fewer backups'
  const steps = [
    kept.length === 0 ? 'Free some space, or use a larger disk' : remedy,
    prose`Then run: ${storeCommand(target)}`,
    ...(isPooled || kept.length === 0 || String(remedy).includes('restic')
      ? []
      : ['The restic backend needs less space, because it stores only changes']),
  ]
  const details = {...failed.details, freeBytes, backups: kept.length}
  return {...failed, message: `${failed.message} (${facts.join('; ')})`, hint: sentences(...steps), details}
}

/** Extends a "disk full" error with the protected backups of any service there, and how to release them. */
function withProtectedBackups(autopilot: Autopilot, {destination}: BackupTarget, failed: Failure): Failure {
  const {settings} = autopilot
  const targets = settings.services.flatMap((service) => targetsOf(settings, service))
  const steps: Prose[] = []
  for (const target of targets.filter((other) => other.destination.name === destination.name)) {
    const {service} = target
    for (const {id} of knownBackups(autopilot, target).filter(({heldBy}) => heldBy?.includes('protected'))) {
      steps.push(prose`A backup of ${service.name} is protected. To release it: ${releaseCommand(service, id)}`)
    }
  }

  if (steps.length === 0) return failed
  return {...failed, hint: sentences(...steps, ...compact([failed.hint]))}
}

/** Extends a "disk full" error with the backups of any service that findings hold there, and how to release them. */
function withHeldBackups({catalog, settings}: Autopilot, {destination}: BackupTarget, failed: Failure): Failure {
  const targets = settings.services.flatMap((service) => targetsOf(settings, service))
  const backups = new Set<string>()
  const findings: StoredFinding[] = []
  for (const target of targets.filter((other) => other.destination.name === destination.name)) {
    const {name} = target.service
    const stored = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
    for (const finding of catalog.openFindings(name)) {
      const held = (finding.holds ?? []).flatMap((hold) => heldReplicas(stored, hold))
      for (const {receipt} of held) backups.add(`${shortBackupId(receipt.id)} of ${name} (finding ${finding.id})`)
      if (held.length > 0) findings.push(finding)
    }
  }

  if (backups.size === 0) return failed

  const notices = findings.filter((finding) => canAcknowledge(finding)).map(({id}) => id)
  const steps: Prose[] = [`Open findings hold the backups ${[...backups].join(', ')}`]
  if (notices.length < findings.length) steps.push('A problem holds its backup until it is fixed or ignored')
  if (notices.length > 0) {
    steps.push(prose`If you no longer need their data, release them: ${homelab`autopilot ack ${notices}`}`)
  }

  if (failed.hint !== undefined) steps.push(failed.hint)
  return {...failed, hint: sentences(...steps), details: {...failed.details, notices}}
}

/**
 * Records a backup that was just stored and verified. If the same backup was recorded as missing from this destination,
 * the new record replaces the old one.
 */
export function recordStored(autopilot: Autopilot, target: BackupTarget, stored: Listed): void {
  const {catalog, timing} = autopilot
  const {objectId, receipt, serverVerification} = stored
  for (const replica of catalog.replicas(target)) {
    const isReplaced = replica.receipt.run === receipt.run && assess(replica).condition === 'missing'
    if (isReplaced) forgetReplicas(autopilot, target, [replica.receipt])
  }

  catalog.save(target, {
    receipt,
    objectId,
    serverVerification,
    observations: [{kind: 'read', at: timing.now(), ...measurementOf(stored)}],
  })
}
