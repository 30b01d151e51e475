import {ok, safeTry} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import type {Destination, Listed, Upload, UploadOptions} from '../catalog/destination.js'
import {withCleanup, type Async} from '../catalog/payload.js'
import type {FindingDraft, Label, Receipt, Replica} from '../catalog/records.js'
import {expiredReplicas, heldReplicas} from '../catalog/retention.js'
import {assess} from '../catalog/verdict.js'
import type {Target} from '../settings/target.js'
import {reportFindings, reviewTarget, scopeOf} from './findings.js'
import {isManaged, measurementOf, scanTarget} from './scan.js'
import {scrubTarget} from './scrub.js'

/** What happened at a destination after a replica was stored. */
export interface Maintenance {
  /** IDs of the replicas that retention has deleted. */
  readonly deleted: readonly string[]
  readonly warnings: readonly string[]
}

/**
 * Stores one replica, for a backup or a copy, and records its receipt. If the destination is full, this deletes what retention
 * allows and tries once more.
 * @param send writes and commits the data
 */
export function storeReplica<T extends {readonly stored: Listed}>(
  autopilot: Autopilot,
  target: Target,
  request: {readonly label: Label; readonly options: Omit<UploadOptions, 'parent'>},
  send: (upload: Upload) => Async<T>,
): Async<T> {
  const {catalog, drivers} = autopilot
  return safeTry(async function* () {
    const destination = yield* drivers.destination(target)
    const parent = catalog.replicas(target).find((replica) => assess(replica).condition === 'intact')?.receipt
    const attempt = () =>
      destination
        .begin(request.label, {...request.options, ...(parent && {parent})})
        .andThen((upload) => withCleanup(send(upload), () => upload.close()))

    let sent = await attempt()
    if (sent.isErr() && sent.error.kind === 'no-capacity' && parent !== undefined) {
      const freed = await prune(autopilot, target, destination, parent.time)
      if (freed.unwrapOr([]).length > 0) sent = await attempt()
    }

    // A failed upload may have revealed damage in the repository.
    if (sent.isErr() && sent.error.kind === 'check-failed') await scanTarget(autopilot, target)
    return sent
  })
}

/** Records a replica that was just stored and read back. It takes the place of any other replica of the same backup. */
export function recordStored({catalog, timing}: Autopilot, target: Target, stored: Listed): void {
  const {objectId, receipt} = stored
  for (const replica of catalog.replicas(target)) {
    const isReplaced = replica.receipt.run === receipt.run && assess(replica).condition === 'missing'
    if (isReplaced) catalog.forget(target, replica.receipt.id)
  }

  catalog.save(target, {receipt, objectId, observations: [{kind: 'read', at: timing.now(), ...measurementOf(stored)}]})
}

/**
 * Scans, scrubs and prunes a target after a replica was stored there. Nothing is deleted unless the scan and the reads succeed,
 * so that a damaged replica never displaces an intact one. A failure here does not fail the backup; it opens a notice.
 */
export async function maintain(autopilot: Autopilot, target: Target, stored: Receipt): Promise<Maintenance> {
  const pruned = await safeTry(async function* () {
    const {destination} = yield* scanTarget(autopilot, target)
    yield* scrubTarget(autopilot, target, destination)
    return prune(autopilot, target, destination, stored.time)
  })
  if (pruned.isErr() && autopilot.signal.aborted) return {deleted: [], warnings: []}

  const noun = target.destination.isPrimary ? 'backups' : `copies in ${target.destination.name}`
  const warnings = pruned.isErr() ? [`old ${noun} were kept: ${pruned.error.message}`] : []
  const drafts = warnings.map((message): FindingDraft => {
    const nextStep =
      'The destination fills up until old backups can be deleted again. Check its permissions and free space'
    return {kind: 'prune-failed', subject: '', severity: 'notice', message, nextStep}
  })
  reportFindings(autopilot, scopeOf(target, ['prune-failed']), drafts)
  reviewTarget(autopilot, target)
  return {deleted: pruned.unwrapOr([]), warnings}
}

/**
 * Returns the replicas that retention would delete now.
 * @param until time of the newest replica, in ms since 1970
 * @param planned replicas that are about to be stored, for a dry run
 */
export function expiredAt(
  autopilot: Autopilot,
  target: Target,
  until: number,
  planned: readonly Replica[] = [],
): Receipt[] {
  const {catalog, settings} = autopilot
  const {destination, service} = target
  if (!destination.prune) return []
  const managed = catalog.replicas(target).filter(({receipt}) => isManaged(autopilot, receipt))
  const rules = {retention: destination.backup.retention, timeZone: settings.timeZone, until}
  return expiredReplicas([...planned, ...managed], {...rules, holds: catalog.holds(service.name)}).map(
    ({receipt}) => receipt,
  )
}

function prune(autopilot: Autopilot, target: Target, destination: Destination, until: number): Async<string[]> {
  const {catalog, state} = autopilot
  return safeTry(async function* () {
    // Holds that were recorded while the state database was unavailable could be missing.
    if (state.isTemporary) return fail('refused', 'nothing can be recorded')
    yield* protectHeld(autopilot, target, destination)
    const expired = expiredAt(autopilot, target, until)
    if (expired.length > 0) yield* destination.delete(expired)
    for (const {id} of expired) catalog.forget(target, id)
    return ok(expired.map(({id}) => id))
  })
}

/** A Proxmox storage has its own retention, which respects only its own flag. */
function protectHeld({catalog}: Autopilot, target: Target, destination: Destination): Async<void> {
  const replicas = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
  const held = new Set(catalog.holds(target.service.name).flatMap((hold) => heldReplicas(replicas, hold)))
  return safeTry(async function* () {
    if (destination.setProtected === undefined) return ok()
    for (const replica of replicas) {
      const isHeld = held.has(replica)
      if (replica.protection === 'user' || isHeld === (replica.protection === 'hold')) continue
      yield* destination.setProtected(replica.receipt, isHeld)
      catalog.save(target, {...replica, protection: isHeld ? 'hold' : undefined})
    }

    return ok()
  })
}
