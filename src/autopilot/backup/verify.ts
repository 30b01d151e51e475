import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {fanOut} from '../../services/operation/fan-out.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Destination} from '../core/drivers/destination.js'
import {Transfers} from '../core/runs/transfers.js'
import {copyTargets, isActive, primaryTarget, type BackupTarget} from '../core/settings/target.js'
import type {Receipt, Backup} from '../core/state/catalog-records.js'
import {StoredValue} from '../core/state/stored-value.js'
import {clearRefutedDamage} from './archive-damage.js'
import {dailyShare, MAX_CATCH_UP_DAYS} from './catalog/read-back.js'
import {heldReplicas} from './catalog/retention.js'
import {UNSIGNED} from './catalog/selection.js'
import {assess} from './catalog/verdict.js'
import {
  repairHint,
  reportFindings,
  reviewAll,
  reviewTarget,
  scopeOf,
  storeCommand,
  targetsOnSameDevice,
} from './findings.js'
import {flawFinder} from './flaws.js'
import {probeTargets} from './immutability.js'
import {formerAddressHint, knownBackups} from './lookup.js'
import {missingBundles, reviewBundles} from './missing-bundles.js'
import {protectedRuns} from './protections.js'
import {ScanBatch, scanTarget} from './scan.js'

/** When the next old backup should be read again, in ms since 1970, by target and disk. */
const READ_BACK_DUE = new StoredValue<number>('read-back-due')

/**
 * The minimum time between verifications of a backup. It is a little less than a day, so that a nightly run that starts
 * a minute early still verifies.
 */
const DAILY_MS = 22 * 3_600_000
const PARALLEL_SCANS = 4
/**
 * Maximum number of bytes that the `status` command verifies while the user waits. A hard disk reads this much in about
 * two minutes.
 */
export const INTERACTIVE_BYTES = 2e10

/**
 * Lists the backups at the given destinations, verifies those that are due, and updates the reported problems. Failures
 * are recorded instead of returned. Paused destinations are skipped.
 * @param budgetBytes the maximum number of bytes to read. With a limit, only urgent cases are verified, such as new or
 * modified backups.
 */
export async function refreshTargets(
  autopilot: Autopilot,
  requested: readonly BackupTarget[],
  budgetBytes = Infinity,
): Promise<void> {
  const {catalog, signal, state} = autopilot
  const targets = requested.filter(isActive)
  const batch = new ScanBatch(autopilot, targets)
  const refresh = (target: BackupTarget) =>
    scanTarget(autopilot, target, {batch}).andThen(({destination}) =>
      // Do not verify while a run is working on these backups. It may be deleting some, which would be mistaken for
      // damage.
      state.isRunning(target.name) ? ok() : scrubTarget(autopilot, target, destination, budgetBytes / targets.length),
    )
  // Scan the primary destination first. The other scans use its result to check that they are not pointing at the same
  // storage.
  for (const isPrimary of [true, undefined]) {
    const group = targets.filter(({destination}) => destination.isPrimary === isPrimary)
    await catalog.batchScans(() => fanOut(group, ({name}) => name, refresh, {parallel: PARALLEL_SCANS, signal}))
  }

  const unconfirmed = targetsOnSameDevice(autopilot).filter(({name}) => !targets.some((target) => target.name === name))
  for (const target of unconfirmed) {
    ignoreFailure(await scanTarget(autopilot, target), 'the scan records its own failure')
  }

  // Most callers do not scan the bundles, so their records may be out of date.
  for (const target of missingBundles(autopilot)) {
    const scanned = targets.filter(({destination}) => destination.name === target.destination.name)
    if (scanned.length === 0 || scanned.some(({name}) => name === target.name)) continue

    ignoreFailure(await refresh(target), 'the bundle is reported as missing')
  }

  await probeTargets(autopilot, targets, budgetBytes < Infinity)
  if (signal.aborted) return

  for (const {destination, service} of targets) if (destination.isPrimary) clearRefutedDamage(autopilot, service)

  reviewAll(autopilot)
  reviewBundles(autopilot, targets)
}

/** Lists the backups at those targets that `refreshTargets` skips. Failures are recorded instead of returned. */
export async function listPaused(autopilot: Autopilot, targets: readonly BackupTarget[]): Promise<void> {
  const paused = targets.filter((target) => !isActive(target))
  const batch = new ScanBatch(autopilot, paused)
  const list = (target: BackupTarget) => scanTarget(autopilot, target, {batch})
  await fanOut(paused, ({name}) => name, list, {parallel: PARALLEL_SCANS, signal: autopilot.signal})
}

/**
 * Verifies a service's backups at one destination, and records any damage. Urgent ones come first, such as backups
 * whose files have changed on disk. The rest take turns, at the rate that the `read_back` setting allows. Fails if the
 * destination cannot be listed or read.
 */
export function scrubTarget(
  autopilot: Autopilot,
  target: BackupTarget,
  destination: Destination,
  budgetBytes = Infinity,
): ResultAsync<void, Failure> {
  const {catalog, timing} = autopilot
  const replicas = catalog
    .replicas(target)
    .map((replica) => ({receipt: replica.receipt, ...assess(replica)}))
    .filter(({condition}) => condition !== 'missing')
  const urgent = replicas.filter(
    ({condition, hasChanged, needsRead}, index) => needsRead && (condition === 'damaged' || hasChanged || index === 0),
  )

  const isRecent = ({readAt}: {readonly readAt: number}): boolean => Math.abs(timing.now() - readAt) < DAILY_MS
  // A job may prune at any moment, which a read would mistake for damage. The listing has checked its backups already.
  const hasJob = catalog.owningJob(target) !== undefined
  const mayReread = budgetBytes === Infinity && !hasJob
  const oldest = replicas
    .filter((replica) => mayReread && !isRecent(replica) && !urgent.includes(replica))
    .sort((a, b) => a.readAt - b.readAt)

  return safeTry(async function* () {
    let remainingBytes = budgetBytes
    let hasDamage = false
    let hasRead = false
    const read = (receipt: Receipt): ResultAsync<void, Failure> =>
      readReplica(autopilot, target, destination, receipt, 'routine').map((damage) => {
        hasRead = true
        hasDamage ||= damage !== undefined
      })

    for (const {receipt} of urgent) {
      if (receipt.sizeBytes > remainingBytes) continue
      if (destination.isPooled && unfinishedCopyBytes(autopilot, target) > budgetBytes) break

      remainingBytes -= receipt.sizeBytes
      yield* read(receipt)
    }

    if (destination.isPooled) {
      // A restic repository's own daily check limits how much data is read, so no byte limit is needed here.
      const today = replicas.filter((replica) => isRecent(replica) && timing.now() - replica.receipt.time > DAILY_MS)
      const count = Math.max(0, Math.ceil(replicas.length * dailyShare(undefined, 0)) - today.length)
      for (const {receipt} of oldest.slice(0, count)) yield* read(receipt)
    } else if (oldest.length > 0) {
      const receipts = oldest.map(({receipt}) => receipt)
      yield* rereadWithinBudget(autopilot, target, receipts, read)
    }

    // Damage in a repository can affect several backups. Rescan the destination to record all affected ones.
    // A read also advances the check of a repository's earlier data, which only a scan records.
    if (hasDamage || (hasRead && catalog.scan(target)?.unread !== undefined)) yield* scanTarget(autopilot, target)
    // Holds are otherwise set and released after a backup run, which such a guest does not get.
    if (hasJob && budgetBytes === Infinity && !autopilot.state.isTemporary) {
      yield* protectHeld(autopilot, target, destination)
      // The job prunes now, so no later run would close this warning.
      reportFindings(autopilot, scopeOf(target, ['prune-failed']), [])
    }

    return ok()
  })
}

/**
 * Returns the size of the running or failed copies of all services to a destination. Services share the packs of a
 * repository, so verifying even a small copy may read back that much.
 */
function unfinishedCopyBytes({catalog, settings, state}: Autopilot, {destination}: BackupTarget): number {
  let bytes = 0
  for (const {name, service} of copyTargets({copies: [destination]}, settings.services)) {
    const last = state.lastStep(name, 'copy')
    if (last === undefined || last.outcome === 'ok') continue

    const [original] = catalog.replicas(primaryTarget(settings, service))
    bytes += original?.receipt.sizeBytes ?? 0
  }

  return bytes
}

/**
 * Verifies older backups again, at the rate that the `read_back` setting allows. Each backup is read in full, and the
 * pause before the next one is proportional to its size.
 */
function rereadWithinBudget(
  {catalog, settings, state, timing}: Autopilot,
  target: BackupTarget,
  receipts: readonly Receipt[],
  read: (receipt: Receipt) => ResultAsync<void, Failure>,
): ResultAsync<void, Failure> {
  const {readBack} = target.destination.backup
  const bytesOf = (stored: BackupTarget): number =>
    catalog
      .replicas(stored)
      .reduce((sum, replica) => sum + (assess(replica).condition === 'missing' ? 0 : replica.receipt.sizeBytes), 0)
  // The `read_back` setting says how much backup data to verify. A fixed size, such as 50 GB, is the total for all
  // services at the destination.
  const sharing = readBack !== undefined && 'bytes' in readBack ? settings.services : []
  const totalBytes = sharing.reduce((sum, service) => sum + bytesOf({...target, service}), 0)
  const cycleMs = DAY_MS / dailyShare(readBack, totalBytes)
  const targetBytes = Math.max(1, bytesOf(target))
  // Track verification separately for each disk, because rotated disks are mounted at the same path.
  const {address, medium} = catalog.scan(target) ?? {}
  const key = JSON.stringify([target.name, address, medium])

  return safeTry(async function* () {
    if (cycleMs === Infinity) return ok()

    const now = timing.now()
    const recorded = READ_BACK_DUE.get(state, key) ?? now
    // If the next verification is implausibly far in the future, run it now. This happens after the clock is corrected
    // or the `read_back` setting is raised.
    let dueAt = recorded > now + cycleMs ? now : Math.max(recorded, now - MAX_CATCH_UP_DAYS * DAY_MS)
    for (const receipt of receipts) {
      if (dueAt > now) break

      yield* read(receipt)
      dueAt += Math.floor((cycleMs * receipt.sizeBytes) / targetBytes)
      READ_BACK_DUE.set(state, key, dueAt)
    }

    return ok()
  })
}

/**
 * Verifies a stored backup and records the result. Returns a description of the damage, or undefined if there is none.
 * Passes on the failures of `Destination.verify`.
 */
export function readReplica(
  autopilot: Autopilot,
  target: BackupTarget,
  destination: Destination,
  receipt: Receipt,
  depth: 'full' | 'routine',
): ResultAsync<string | undefined, Failure> {
  const {catalog, timing} = autopilot
  const label = {name: target.name, action: 'verifying', expectedBytes: receipt.sizeBytes}
  const known = catalog.replicas(target).find((replica) => replica.receipt.id === receipt.id)
  const isUnproven = known?.observations.every(({kind}) => kind !== 'read')
  const read = autopilot.part(Transfers).track(label, () => destination.verify(receipt, depth, isUnproven))
  return read.map((result) => {
    const observation = {...result, at: timing.now()}
    catalog.observe(target, receipt.id, observation)
    reviewTarget(autopilot, target)
    // A backup made by another homelab installation has no check history here. Judge it by this one result.
    const replica = catalog.replicas(target).find((recorded) => recorded.receipt.id === receipt.id)
    const {condition, reason} = assess(replica ?? {receipt, observations: [observation]})
    return condition === 'damaged' ? reason : undefined
  })
}

/**
 * Fully verifies a service's newest backup at a destination, or every backup if `all` is set. If this installation has
 * no backups there, verifies those that other installations made. Fails with `check-failed` if a backup is damaged,
 * missing or unsigned, or has a flaw that `flawFinder` knows.
 */
export function verifyTarget(
  autopilot: Autopilot,
  target: BackupTarget,
  all: boolean,
): ResultAsync<{readonly checked: readonly string[]}, Failure> {
  const hint = repairHint(target) ?? prose`To store the data again: ${storeCommand(target)}`
  return safeTry(async function* () {
    const {destination} = yield* scanTarget(autopilot, target)
    const own = autopilot.catalog.replicas(target).map((replica) => ({...replica.receipt, ...assess(replica)}))
    const foreign = own.length > 0 ? [] : (yield* scanTarget(autopilot, target, {withOthers: true})).foreign
    const candidates: readonly (Backup | (typeof own)[number])[] =
      own.length > 0 ? own : foreign.toSorted((a, b) => b.time - a.time)
    const chosen = candidates.slice(0, all ? undefined : 1)
    if (chosen.length === 0) {
      const message = target.destination.isPrimary ? 'no backup found' : `${target.destination.name} has no copy`
      return fail('check-failed', message, {hint: formerAddressHint(autopilot, target) ?? hint})
    }

    const flawOf = flawFinder(autopilot, target.service, foreign)
    const listed = [...knownBackups(autopilot, target), ...foreign]
    const problems: string[] = []
    const flaws: string[] = []
    for (const backup of chosen) {
      const isGone = 'condition' in backup && backup.condition === 'missing'
      const damage = isGone ? backup.reason : yield* readReplica(autopilot, target, destination, backup, 'full')
      const stored = listed.find(({id}) => id === backup.id)
      const flaw = stored && flawOf(stored)
      if (damage !== undefined) problems.push(damage)
      else if (flaw !== undefined) flaws.push(`backup ${backup.id} has a problem: ${flaw}`)
      else if ('isUnsigned' in backup) problems.push(`backup ${backup.id} can be read, but ${UNSIGNED}`)
    }

    if (autopilot.catalog.scan(target)?.unread !== undefined) yield* scanTarget(autopilot, target)
    if (problems.length + flaws.length === 0) return ok({checked: chosen.map(({id}) => id)})

    const {name} = target.service
    const details = {service: name, damaged: problems.length + flaws.length, checked: chosen.length}
    if (problems.length === 0) {
      const retry = prose`Fix the cause, then back up again: ${homelab`autopilot backup run ${name}`}`
      return fail('check-failed', flaws.join('; '), {hint: retry, details})
    }

    // Damage in a repository can affect several backups. Rescan the destination to record all affected ones.
    ignoreFailure(await scanTarget(autopilot, target), 'the scan records its own failure')
    return fail('check-failed', [...new Set([...problems, ...flaws])].join('; '), {hint, details})
  })
}

/**
 * Sets Proxmox's protected flag on the backups that are kept because of possible data loss or by the user, so that the
 * storage's own retention does not delete them.
 */
export function protectHeld(
  autopilot: Autopilot,
  target: BackupTarget,
  destination: Destination,
): ResultAsync<void, Failure> {
  const {catalog} = autopilot
  const kept = protectedRuns(autopilot, target.service)
  const replicas = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
  const held = new Set(catalog.holds(target.service.name).flatMap((hold) => heldReplicas(replicas, hold)))
  return safeTry(async function* () {
    if (destination.setProtected === undefined) return ok()

    for (const replica of replicas) {
      const byHold = held.has(replica) ? 'hold' : undefined
      const protection = kept.has(replica.receipt.run) ? 'user' : byHold
      if (replica.protection === 'user' || replica.protection === protection) continue

      yield* destination.setProtected(replica.receipt, protection !== undefined)
      catalog.save(target, {...replica, protection})
    }

    return ok()
  })
}
