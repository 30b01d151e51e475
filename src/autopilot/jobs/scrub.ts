import {ok, safeTry} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {fanOut} from '../../services/operation/fan-out.js'
import type {Autopilot} from '../autopilot.js'
import type {Destination} from '../catalog/destination.js'
import type {Async} from '../catalog/payload.js'
import {dailyShare, MAX_CATCH_UP_DAYS} from '../catalog/read-back.js'
import type {Receipt} from '../catalog/records.js'
import {UNSIGNED, type Backup} from '../catalog/selection.js'
import {assess} from '../catalog/verdict.js'
import {Transfers} from '../runs/transfers.js'
import type {Target} from '../settings/target.js'
import {formerAddressHint} from './backups.js'
import {serverRepairHint, reviewAll, reviewTarget, storeCommand, targetsOnSameDevice} from './findings.js'
import {probeTargets} from './immutability.js'
import {ScanBatch, scanTarget} from './scan.js'

/** A little less than a day, so that a nightly run that starts a minute early does not skip its reads. */
const DAILY_MS = 22 * 3_600_000
const PARALLEL_SCANS = 4
/** The most data that `status` verifies while the user waits: about two minutes of reading on a hard disk. */
export const INTERACTIVE_BYTES = 2e10

/**
 * Scans targets, verifies the replicas that are due, and updates the findings. Failures are recorded in the catalog.
 * @param budgetBytes the most to read in total. With a budget, the daily rereads are left to the next backup or the
 * daemon.
 */
export async function refreshTargets(
  autopilot: Autopilot,
  targets: readonly Target[],
  budgetBytes = Infinity,
): Promise<void> {
  const {catalog, signal, state} = autopilot
  const batch = new ScanBatch(autopilot, targets)
  const refresh = (target: Target) =>
    scanTarget(autopilot, target, {batch}).andThen(({destination}) =>
      // Skip targets that a run is working on. It may be deleting replicas, which a read would mistake for damage.
      state.isRunning(target.name) ? ok() : scrubTarget(autopilot, target, destination, budgetBytes / targets.length),
    )
  // The primary destination comes first, because a copy's destination is compared with it.
  for (const isPrimary of [true, undefined]) {
    const group = targets.filter(({destination}) => destination.isPrimary === isPrimary)
    await catalog.batchScans(() => fanOut(group, ({name}) => name, refresh, {parallel: PARALLEL_SCANS, signal}))
  }

  const unconfirmed = targetsOnSameDevice(autopilot).filter(({name}) => !targets.some((target) => target.name === name))
  for (const target of unconfirmed) await scanTarget(autopilot, target)
  await probeTargets(autopilot, targets, budgetBytes < Infinity)
  if (!signal.aborted) reviewAll(autopilot)
}

/**
 * Verifies changed replicas, the newest replica if it was never read, and then the least recently read ones within the
 * `read_back` budget. Damage is recorded in the catalog. Fails with the destination's failure if a read or scan cannot
 * be done.
 */
export function scrubTarget(
  autopilot: Autopilot,
  target: Target,
  destination: Destination,
  budgetBytes = Infinity,
): Async<void> {
  const {catalog, timing} = autopilot
  const replicas = catalog
    .replicas(target)
    .map((replica) => ({...replica, ...assess(replica)}))
    .filter(({condition}) => condition !== 'missing')
  const urgent = replicas.filter(
    ({condition, needsRead}, index) => needsRead && (condition !== 'unread' || index === 0),
  )

  const isRecent = ({readAt}: {readonly readAt: number}): boolean => Math.abs(timing.now() - readAt) < DAILY_MS
  const mayReread = budgetBytes === Infinity
  const oldest = replicas
    .filter((replica) => mayReread && !isRecent(replica) && !urgent.includes(replica))
    .sort((a, b) => a.readAt - b.readAt)

  return safeTry(async function* () {
    let remainingBytes = budgetBytes
    let hasDamage = false
    const read = (receipt: Receipt): Async<void> =>
      readReplica(autopilot, target, destination, receipt, 'routine').map((damage) => {
        hasDamage ||= damage !== undefined
      })

    for (const {receipt} of urgent) {
      if (receipt.sizeBytes > remainingBytes) continue
      remainingBytes -= receipt.sizeBytes
      yield* read(receipt)
    }

    if (destination.isPooled) {
      // A repository manages its own read budget, and any routine read triggers its daily check.
      const today = replicas.filter((replica) => isRecent(replica) && timing.now() - replica.receipt.time > DAILY_MS)
      const count = Math.max(0, Math.ceil(replicas.length * dailyShare(undefined, 0)) - today.length)
      for (const {receipt} of oldest.slice(0, count)) yield* read(receipt)
    } else if (oldest.length > 0) {
      const receipts = oldest.map(({receipt}) => receipt)
      yield* rereadWithinBudget(autopilot, target, receipts, read)
    }

    // Damage in a repository may affect other replicas, which only a new listing shows.
    if (hasDamage) yield* scanTarget(autopilot, target)
    return ok()
  })
}

/**
 * Rereads replicas within the budget. A replica can only be read completely, so each read delays the next one in
 * proportion to its size.
 */
function rereadWithinBudget(
  {catalog, settings, state, timing}: Autopilot,
  target: Target,
  receipts: readonly Receipt[],
  read: (receipt: Receipt) => Async<void>,
): Async<void> {
  const {readBack} = target.destination.backup
  const bytesOf = (stored: Target): number =>
    catalog
      .replicas(stored)
      .reduce((sum, replica) => sum + (assess(replica).condition === 'missing' ? 0 : replica.receipt.sizeBytes), 0)
  // If the read budget is given in bytes, all services at a destination share it.
  const sharing = readBack !== undefined && 'bytes' in readBack ? settings.services : []
  const totalBytes = sharing.reduce((sum, service) => sum + bytesOf({...target, service}), 0)
  const cycleMs = DAY_MS / dailyShare(readBack, totalBytes)
  const targetBytes = Math.max(1, bytesOf(target))
  // Rotated disks that are mounted at the same path each have their own read budget.
  const {address, medium} = catalog.scan(target) ?? {}
  const key = `read-back ${JSON.stringify([target.name, address, medium])}`

  return safeTry(async function* () {
    if (cycleMs === Infinity) return ok()
    const now = timing.now()
    const recorded = state.lastTime(key) ?? now
    // Reset a due time that is more than one cycle ahead. It comes from an earlier, smaller budget or from a wrong
    // clock.
    let dueAt = recorded > now + cycleMs ? now : Math.max(recorded, now - MAX_CATCH_UP_DAYS * DAY_MS)
    for (const receipt of receipts) {
      if (dueAt > now) break
      yield* read(receipt)
      dueAt += Math.floor((cycleMs * receipt.sizeBytes) / targetBytes)
      state.setLastTime(key, dueAt)
    }

    return ok()
  })
}

/**
 * Verifies a replica and records the result. Returns a description of the damage, or undefined if there is none. Fails
 * like `Destination.verify`.
 */
export function readReplica(
  autopilot: Autopilot,
  target: Target,
  destination: Destination,
  receipt: Receipt,
  depth: 'full' | 'routine',
): Async<string | undefined> {
  const {catalog, timing} = autopilot
  const label = {name: target.name, action: 'verifying', expectedBytes: receipt.sizeBytes}
  const read = autopilot.part(Transfers).track(label, () => destination.verify(receipt, depth))
  return read.map((result) => {
    const observation = {...result, at: timing.now()}
    catalog.observe(target, receipt.id, observation)
    reviewTarget(autopilot, target)
    // A foreign backup is not in the catalog, so its condition depends on this read alone.
    const replica = catalog.replicas(target).find((recorded) => recorded.receipt.id === receipt.id)
    const {condition, reason} = assess(replica ?? {receipt, observations: [observation]})
    return condition === 'damaged' ? reason : undefined
  })
}

/**
 * Reads every byte of the newest replica of a target, or of all of them. On a new machine, which has no backups of its own, it reads
 * the foreign ones. Fails with `check-failed` if one is damaged, missing or unsigned.
 */
export function verifyTarget(
  autopilot: Autopilot,
  target: Target,
  all: boolean,
): Async<{readonly checked: readonly string[]}> {
  const hint = serverRepairHint(target) ?? `To store the data again: ${storeCommand(target)}`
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

    const problems: string[] = []
    for (const backup of chosen) {
      const isGone = 'condition' in backup && backup.condition === 'missing'
      const damage = isGone ? backup.reason : yield* readReplica(autopilot, target, destination, backup, 'full')
      if (damage !== undefined) problems.push(damage)
      else if ('isUnsigned' in backup) problems.push(`${backup.id} can be read, but ${UNSIGNED}`)
    }

    if (problems.length === 0) return ok({checked: chosen.map(({id}) => id)})
    // Damage in a repository may affect other replicas, which only a new listing shows.
    await scanTarget(autopilot, target)
    const details = {service: target.service.name, damaged: problems.length, checked: chosen.length}
    return fail('check-failed', [...new Set(problems)].join('; '), {hint, details})
  })
}
