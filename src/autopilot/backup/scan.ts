import fs from 'node:fs'
import os from 'node:os'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import type {StorageAccess} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Destination, Listed, Listing} from '../core/drivers/destination.js'
import {addressOf} from '../core/programs/remote-host.js'
import {isExternalRun, isUnreachableFailure} from '../core/settings/run.js'
import {
  isSharedDestination,
  lacksStorage,
  sharedDestination,
  targetsBefore,
  targetsOf,
  retentionAt,
  type BackupTarget,
} from '../core/settings/target.js'
import {
  fromRecord,
  isPlaceholder,
  type Measurement,
  type Observation,
  type Receipt,
  type Replica,
  type Backup,
} from '../core/state/catalog-records.js'
import type {Owner} from '../core/state/catalog.js'
import {holdBypassed} from './bypassed.js'
import {expiredReplicas, heldReplicas} from './catalog/retention.js'
import {foreignBackup} from './catalog/selection.js'
import {assess} from './catalog/verdict.js'
import {isFromClone, reportClone} from './clones.js'
import {externalBackups} from './external.js'
import {applyFindings, reviewTarget} from './findings.js'
import {protectedRuns} from './protections.js'
import {forgetReplicas} from './replica-ids.js'
import {requestedDeletions} from './requested-deletions.js'
import {reviewUnreadData} from './unread-data.js'

/**
 * Maximum length of a host name read from another installation's backups, which are untrusted. This is the limit that
 * Linux sets for host names.
 */
const MAX_NAME_LENGTH = 64
/**
 * How long one listing of a destination may be reused for other services. A run can take days, so a listing from its
 * start would be outdated.
 */
const MAX_BATCH_AGE_MS = 300_000

/** The label for backups that were made on this machine, but with a different config file. */
export const OTHER_FILE = 'another config file'

interface ScanResult {
  readonly destination: Destination
  /** The backups at the destination that belong to another machine, config file or guest. */
  readonly foreign: readonly Backup[]
  /** All snapshots that the owner made with restic itself. Empty without `withExternal`. */
  readonly external: readonly Backup[]
}

/**
 * Lets several services share API requests when their backups are listed. For example, a Proxmox storage is listed only
 * once for all guests.
 */
export class ScanBatch {
  private readonly before: ReadonlyMap<string, readonly Replica[]>
  private readonly startedAt: number

  constructor(
    private readonly autopilot: Autopilot,
    targets: readonly BackupTarget[],
  ) {
    this.before = new Map(targets.map((target) => [target.name, autopilot.catalog.replicas(target)]))
    this.startedAt = autopilot.timing.now()
  }

  /**
   * Returns the backups that were known for a service and destination before this batch of scans began. Returns
   * undefined if that list is missing or too old.
   */
  replicasBefore({name}: BackupTarget): readonly Replica[] | undefined {
    const isCurrent = Math.abs(this.autopilot.timing.now() - this.startedAt) < MAX_BATCH_AGE_MS
    return isCurrent ? this.before.get(name) : undefined
  }
}

export interface ScanOptions extends StorageAccess {
  /**
   * True to also list the service's backups on other storages, and backups of earlier guests that had the same service
   * name. This may be slow.
   */
  readonly withOthers?: boolean
  /** True to also list the snapshots that the owner made with restic itself. */
  readonly withExternal?: boolean | undefined
  readonly batch?: ScanBatch | undefined
}

/**
 * Lists a service's backups at one destination, and records which have appeared, changed or disappeared. A failure to
 * list them is recorded too. Fails with `config-invalid` if the destination turns out to be the same storage as another
 * destination of the service.
 */
export function scanTarget(
  autopilot: Autopilot,
  target: BackupTarget,
  {batch, isNamed, withExternal, withOthers = false}: ScanOptions = {},
): ResultAsync<ScanResult, Failure> {
  const {catalog, drivers, signal, state} = autopilot
  // Take the list of known backups before listing the destination. Otherwise, a backup that another process stores in
  // the meantime would count as missing.
  const batched = batch?.replicasBefore(target)
  const before = batched ?? catalog.replicas(target)
  const known = before.map(({receipt}) => receipt)
  let owner: Owner = {}
  return safeTry(async function* () {
    const destination = yield* drivers.destination(target)
    const listed = await destination.list({
      known,
      recorded: before,
      withOthers,
      ...defined({batch: batched && batch, isNamed, withExternal}),
    })
    if (listed.isErr() && batched !== undefined) owner = await ownerOf(destination, batch)

    const listing = yield* listed
    yield* checkDistinct(autopilot, target, listing)
    const foreign = state.transaction(() =>
      recordListing(autopilot, target, withLaterChanges(listing, before, catalog.replicas(target)), known),
    )
    if (destination.isPooled) reviewUnreadData(autopilot, target, listing.unread)

    return ok({destination, foreign, external: externalBackups(autopilot, target.service, listing.external ?? [])})
  }).orTee((failed) => {
    if (signal.aborted) return

    const isShared = isSharedDestination(failed)
    const failure = {message: failed.message, isOffline: isUnreachableFailure(failed), ...(isShared && {isShared})}
    catalog.recordScan(target, failure, owner)
  })
}

/** The storage of a job may sleep whenever it is scanned, so a failed listing must still tell who makes the backups. */
async function ownerOf(destination: Destination, batch: ScanBatch | undefined): Promise<Owner> {
  const job = await destination.owningJob?.(batch)
  if (job === undefined) return {}
  if (job.isOk()) return {job: job.value, isUnscheduled: undefined}
  return lacksStorage(job.error) ? {job: undefined, isUnscheduled: true} : {}
}

/**
 * True if this installation made the backup and is therefore allowed to prune it. The check is needed because another
 * installation might back up the same guest to the same storage.
 */
export function isManaged({installation, settings, state}: Autopilot, {isExternal, receipt}: Replica): boolean {
  const {computer, configFile, run} = receipt
  if (isExternal) return false
  // This is the autopilot's copy of someone else's backup.
  if (isExternalRun(run)) return true
  // Guest backups do not name their config file. If there are several, only the record of the run proves ownership.
  if (configFile === undefined && installation.sharesStateFolder === true) return state.runs(1, run).length > 0
  return state.isOwnRun(run) || (configFile === settings.file && computer === os.hostname())
}

export function measurementOf({fingerprint, receipt, serverVerification}: Listed): Measurement {
  const sizeBytes = serverVerification === undefined ? receipt.sizeBytes : undefined
  return {sizeBytes, checksum: receipt.checksum, fingerprint}
}

/**
 * Fails if a destination is really the same storage as another one in the config file. Each backup would count twice,
 * and pruning the copies would delete the originals.
 */
function checkDistinct(
  {catalog, settings}: Autopilot,
  target: BackupTarget,
  {replicas}: Listing,
): Result<void, Failure> {
  const ownReplicas = replicas.filter(({origin}) => origin === undefined)
  const objects = new Set(compact(ownReplicas.map(({objectId}) => objectId)))
  const same = targetsBefore(settings, target).find((other) =>
    catalog.replicas(other).some(({objectId = ''}) => objects.has(objectId)),
  )
  return same === undefined ? ok() : err(sharedDestination(target, same))
}

function recordListing(
  autopilot: Autopilot,
  target: BackupTarget,
  listing: Listing,
  before: readonly Receipt[],
): Backup[] {
  const {catalog, settings} = autopilot
  catalog.recordScan(target, listing)
  const known = new Map(catalog.replicas(target).map((replica) => [replica.receipt.id, replica]))
  const ofService = targetsOf(settings, target.service).flatMap((other) => catalog.replicas(other))
  const receipts = ofService.map(({receipt}) => receipt)
  const foreign: Backup[] = []
  const adopted: Receipt[] = []

  for (const listed of listing.replicas) {
    let replica = known.get(listed.receipt.id)
    if (replica !== undefined && isPlaceholder(replica.receipt) && !isPlaceholder(listed.receipt)) {
      catalog.forget(target, replica.receipt.id)
      replica = undefined
    }

    const origin = replica === undefined ? originOf(autopilot, target, listed, receipts) : undefined
    if (origin !== undefined) foreign.push(foreignBackup(target.service.name, listed, origin))
    else recordListed(autopilot, target, listed, replica)
    if (origin === undefined && replica === undefined && listed.damage === undefined) adopted.push(listed.receipt)
  }

  const listedIds = new Set(listing.replicas.map(({receipt}) => receipt.id))
  const unlisted = compact(before.filter(({id}) => !listedIds.has(id)).map(({id}) => known.get(id)))
  const leftBehind = unlisted.filter(({receipt}) => isOnFormerStorage(receipt, listing))
  for (const {receipt} of leftBehind) catalog.forget(target, receipt.id)

  const gone = unlisted.filter((replica) => !leftBehind.includes(replica))
  recordDeletedReplicas(autopilot, target, gone, listing.prunesItself === true || listing.job !== undefined)
  recoverRecords(autopilot, target, adopted, receipts)
  holdBypassed(autopilot, target.service)
  reviewTarget(autopilot, target)
  return foreign
}

/** When a guest follows its job to another Proxmox storage, nobody has deleted the backups on the former one. */
function isOnFormerStorage({id}: Receipt, {job}: Listing): boolean {
  const storage = parseBackupVolume(id)?.storage
  return job !== undefined && storage !== undefined && storage !== job.storage
}

/**
 * Corrects a list of backups that became outdated while it was being fetched. In that time, other processes might have
 * deleted backups or changed their protection.
 * @param before the recorded backups from before the list was fetched
 * @param after the recorded backups now
 */
function withLaterChanges(listing: Listing, before: readonly Replica[], after: readonly Replica[]): Listing {
  const byId = (replicas: readonly Replica[]) => new Map(replicas.map((replica) => [replica.receipt.id, replica]))
  const [earlier, later] = [byId(before), byId(after)]
  const replicas = listing.replicas.flatMap((listed): Listed[] => {
    const [old, current] = [earlier.get(listed.receipt.id), later.get(listed.receipt.id)]
    if (old === undefined || (current !== undefined && current.protection === old.protection)) return [listed]
    if (current === undefined) return []

    const {isProtected: _isProtected, ...unprotected} = listed
    return [current.protection === undefined ? unprotected : {...unprotected, isProtected: true}]
  })
  return {...listing, replicas}
}

function recordListed(
  {catalog, timing}: Autopilot,
  target: BackupTarget,
  listed: Listed,
  known: Replica | undefined,
): void {
  const {damage, isExternal, isProtected, isVerified, objectId, receipt, serverVerification} = listed
  const at = timing.now()
  const protection = isProtected ? (known?.protection ?? 'user') : undefined
  // The recorded receipt stands in for the listed one while the stamp is the same, so they must agree.
  const {checksum, sizeBytes} = known?.receipt ?? receipt
  const stamp = checksum === receipt.checksum && sizeBytes === receipt.sizeBytes ? listed.stamp : undefined
  const replica: Replica = {
    receipt,
    observations: [],
    ...known,
    objectId,
    protection,
    stamp,
    isExternal,
    serverVerification,
  }
  const seen: Observation[] = [{kind: 'listed', at, ...measurementOf(listed), damage}]
  const after = (): ReturnType<typeof assess> =>
    assess({receipt: replica.receipt, observations: [...replica.observations, ...seen]})
  if (isVerified && after().needsRead) seen.push({kind: 'read', at, ...measurementOf(listed)})

  // If a backup has not changed, skip the database write. Its "last seen" time needs no update, because the time of the
  // whole scan is recorded separately.
  const last = known?.observations.findLast(({kind}) => kind === 'listed' || kind === 'missing')
  const isSameListing = JSON.stringify({...last, at}) === JSON.stringify(seen[0])
  const isUnchanged =
    isSameListing &&
    seen.length === 1 &&
    known?.objectId === objectId &&
    known?.stamp === stamp &&
    known?.protection === protection &&
    known?.isExternal === isExternal &&
    known?.serverVerification === serverVerification
  const isNewDamage = known !== undefined && damage !== undefined && assess(known).condition !== 'damaged'
  if (!isUnchanged || isNewDamage) catalog.save(target, replica, ...seen)
}

/**
 * Handles backups that have disappeared from a destination. If the deletion was expected, for example because of
 * retention, their records are removed. Any other backup is recorded as missing until the user acknowledges the loss.
 */
function recordDeletedReplicas(
  autopilot: Autopilot,
  target: BackupTarget,
  gone: readonly Replica[],
  prunesItself: boolean,
): void {
  const {catalog, settings, timing} = autopilot
  const {destination, service} = target
  const newlyGone = gone.filter((replica) => assess(replica).condition !== 'missing')
  if (newlyGone.length === 0) return

  const now = timing.now()
  const replicas = catalog.replicas(target)
  const remaining = replicas.filter(({receipt}) => !gone.some((replica) => replica.receipt.id === receipt.id))
  const rules = {retention: retentionAt(target), timeZone: settings.timeZone, until: now + CLOCK_TOLERANCE_MS}
  const holds = catalog.holds(service.name)
  const expired = expiredReplicas(replicas, {...rules, holds}).map(({receipt}) => receipt.id)
  // Some storages prune backups on their own, but never protected ones. So a protected backup that has disappeared must
  // not be treated as expired.
  const protectedIds = holds
    .flatMap((hold) => heldReplicas(replicas, hold))
    .filter(({protection}) => protection !== undefined)
    .map(({receipt}) => receipt.id)
  const kept = protectedRuns(autopilot, service)
  const deletedRuns = new Set(requestedDeletions(autopilot, service).map(({run}) => run))

  const forgotten: Receipt[] = []
  for (const replica of newlyGone) {
    const {receipt} = replica
    const isPrunedElsewhere = prunesItself || !destination.prune || !isManaged(autopilot, replica)
    // What a job or the user deletes is their decision. Only the age of the remaining backups matters then.
    const mayVanish =
      replica.isExternal === true ||
      catalog.owningJob(target) !== undefined ||
      remaining.some((other) => other.receipt.time > receipt.time)
    const isExpired = isPrunedElsewhere ? !protectedIds.includes(receipt.id) && mayVanish : expired.includes(receipt.id)
    const {condition} = assess(replica)
    // Normally, no alert is sent when a damaged backup disappears. The exception is a backup that was kept because of a
    // data loss: the user must learn that the lost data can no longer be restored.
    const isAwaited = !replica.isAcknowledged && holds.some(({run}) => run === receipt.run)
    const isWorthless = condition === 'damaged' && !isAwaited
    const hasOtherReplica = remaining.some((other) => other.receipt.run === receipt.run)
    const isRequested = deletedRuns.has(receipt.run) && !isAwaited
    const isExpected = (isExpired || isWorthless || isRequested) && !kept.has(receipt.run)
    if (isExpected || hasOtherReplica || !service.backup) forgotten.push(receipt)
    else catalog.save(target, replica, {kind: 'missing', at: now})
  }

  forgetReplicas(autopilot, target, forgotten)
}

/**
 * Returns where a listed backup comes from, such as another machine. Undefined if it belongs to this service and
 * installation. A clone of this machine is also reported to the user.
 */
function originOf(
  autopilot: Autopilot,
  {service}: BackupTarget,
  listed: Listed,
  own: readonly Receipt[],
): string | undefined {
  const {computer, configFile, host} = listed.receipt
  if (listed.origin !== undefined) return listed.origin

  const isOtherHost = host !== undefined && host !== addressOf(service.host)
  if (isOtherHost && !service.isRemoved) return `another host (${host.slice(0, MAX_NAME_LENGTH)})`
  if (!listed.isAuthentic) {
    const isNamed = computer !== undefined && computer !== os.hostname()
    return isNamed ? `another computer (${computer.slice(0, MAX_NAME_LENGTH)})` : 'an unknown computer'
  }

  if (configFile === undefined) return undefined
  if (configFile === autopilot.settings.file) {
    if (!isFromClone(listed.receipt, own)) return undefined

    const name = computer!.slice(0, MAX_NAME_LENGTH)
    reportClone(autopilot, name)
    return `another computer (${name})`
  }

  // The backup was made with a different config file, which may be ours under an old name. Assume so if that file no
  // longer exists, unless all of our known backups came from other files.
  const isPredecessor = own.length === 0 || own.some((receipt) => receipt.configFile === configFile)
  return isPredecessor && !fs.existsSync(configFile) ? undefined : OTHER_FILE
}

/**
 * Rebuilds a service's records from the metadata in its backups, after the state database was lost or a run was killed.
 * This recovers the open problems and the list of backups that must not be pruned.
 * @param adopted the newly discovered backups
 * @param known the backups that were already recorded
 */
function recoverRecords(
  autopilot: Autopilot,
  target: BackupTarget,
  adopted: readonly Receipt[],
  known: readonly Receipt[],
): void {
  const newestOf = (receipts: readonly Receipt[]) => receipts.toSorted((a, b) => b.time - a.time)[0]
  // Consider only the known backups that have homelab's metadata. A backup on a Proxmox storage has none, so the
  // metadata may still have to be imported from a copy.
  const summarized = known.filter(({components}) => components !== undefined)
  const latest = newestOf(summarized)
  if (autopilot.catalog.dropUnreadable(target.service.name) && latest !== undefined) {
    recoverHolds(autopilot, target, latest)
  }

  const newest = newestOf(adopted)
  if (newest === undefined || summarized.some(({run}) => run === newest.run)) return
  if (latest === undefined || latest.time <= newest.time) recoverHolds(autopilot, target, newest)
  else recoverGap(autopilot, target, newest)
}

function recoverHolds(autopilot: Autopilot, {service}: BackupTarget, {baselines = [], findings = []}: Receipt): void {
  const {catalog} = autopilot
  const recorded = new Set(catalog.findings(service.name).map(({id}) => id))
  const opened = findings
    .filter(({id}) => !recorded.has(id))
    .map((finding) => ({...fromRecord(finding), service: service.name}))
  applyFindings(autopilot, {current: opened, opened: service.isRemoved ? [] : opened, resolved: []})
  const history = catalog.history(service.name)
  const known = (history?.baselines ?? []).filter(({run}) => !baselines.some((baseline) => baseline.run === run))
  catalog.saveHistory(service.name, {...history, baselines: [...known, ...baselines]})
}

/**
 * Handles a backup that turns up after the state database was rebuilt, for example on a disk that was offline. It may
 * hold the only copy of some files, so it is not pruned until it has been compared with a new backup.
 */
function recoverGap(autopilot: Autopilot, target: BackupTarget, receipt: Receipt): void {
  const {catalog} = autopilot
  const {baselines = [], run, time} = receipt
  const history = catalog.history(target.service.name)
  const gap = history?.gap
  if (history === undefined || gap === undefined || time <= gap.after || time >= gap.before) return

  catalog.saveHistory(target.service.name, {...history, gap: {...gap, after: time}})
  recoverHolds(autopilot, target, {...receipt, baselines: [...baselines, {run, time}]})
}
