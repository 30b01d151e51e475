/** Deletes one backup and its copies, at the user's request. */

import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {makePlan, type Plan, type TaskResult} from '../../services/operation/plan.js'
import type {Autopilot} from '../core/autopilot.js'
import {withCleanup} from '../core/drivers/payload.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, isActive, primaryTarget, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Backup, Receipt} from '../core/state/catalog-records.js'
import {checkNotPaused} from '../core/state/pause.js'
import {DELETION_RUN} from '../core/state/state.js'
import {isLastGood} from './catalog/retention.js'
import {matchesId} from './catalog/selection.js'
import {assess, isUsable} from './catalog/verdict.js'
import {checkDeletable, obstacleAt, replicasOfRun} from './delete-guards.js'
import {reviewTarget, storeCommand} from './findings.js'
import {prune} from './prune.js'
import {isRecentEnough, recordDeletion, requestedDeletions} from './requested-deletions.js'
import {scanTarget} from './scan.js'
import {scrubTarget} from './verify.js'

/** What `backup delete` has deleted, or would delete. */
export interface Deletion extends TaskResult {
  readonly service: string
  /** The ID that the user typed. */
  readonly id: string
  readonly run: string
  readonly createdAt: string
  readonly deleted: readonly {readonly destination: string; readonly id: string}[]
  /** The copies that stay. `id` is absent if it is unknown whether the destination has a copy. */
  readonly remaining: readonly {readonly destination: string; readonly id?: string; readonly reason: string}[]
}

type Chosen = Pick<Backup, 'id' | 'run' | 'time'>
type Remaining = Deletion['remaining'][number]

/** The backup or one of its copies, which can be deleted now. */
interface Deletable {
  readonly target: BackupTarget
  readonly receipt: Receipt
  /** True if its destination has no other good copy. */
  readonly isLast: boolean
  readonly isUsable: boolean
}

interface Survey {
  /** The original comes first. */
  readonly deletable: readonly Deletable[]
  readonly remaining: readonly Remaining[]
}

/** The reason why each destination cannot be used now, by `BackupTarget.name`. */
type Unavailable = ReadonlyMap<string, string>

/**
 * Plans to delete a backup at all destinations. Fails with `not-found`, `ambiguous-name`, `locked`, like
 * `checkDeletable`, or if the primary destination cannot be listed. Applying the plan repeats the checks, and also fails
 * with `conflict` if it would now delete more.
 * @param id the ID of the backup or of one of its copies, complete or shortened
 */
export function planDeletion(
  autopilot: Autopilot,
  service: ServiceSettings,
  id: string,
): ResultAsync<Plan<Deletion, Deletion & {readonly changed: boolean}>, Failure> {
  const {settings, state} = autopilot
  return safeTry(async function* () {
    for (const {name} of targetsOf(settings, service)) yield* state.checkUnlocked(name)

    const {foreign} = yield* scanTarget(autopilot, primaryTarget(settings, service), {isNamed: true})
    const origin = foreign.find((backup) => matchesId(backup.id, id))?.from
    if (origin !== undefined) return fail('refused', `cannot delete backup ${id}: it comes from ${origin}`)

    const unavailable = await scanCopies(autopilot, service)
    const chosen = yield* findBackup(autopilot, service, id)
    const planned = yield* survey(autopilot, service, chosen, unavailable)
    if (planned.deletable.length + planned.remaining.length === 0) return notFound(service, id)

    const apply = () =>
      withLocks(autopilot, service, () => deleteConfirmed(autopilot, service, chosen, planned)).map((done) => ({
        ...describe(service, chosen, done),
        changed: done.deletable.length > 0,
      }))
    return ok(
      makePlan({
        preview: describe(service, chosen, planned),
        changes: planned.deletable.length > 0,
        destructive: true,
        warnings: compact(planned.deletable.map((deletable) => gapWarning(autopilot, deletable))),
        apply,
      }),
    )
  })
}

async function scanCopies(autopilot: Autopilot, service: ServiceSettings): Promise<Unavailable> {
  const unavailable = new Map<string, string>()
  for (const target of copyTargets(autopilot.settings, [service])) {
    if (!isActive(target)) {
      unavailable.set(target.name, 'the destination is paused')
      continue
    }

    const scanned = await scanTarget(autopilot, target, {isNamed: true})
    if (scanned.isErr()) unavailable.set(target.name, scanned.error.message)
  }

  return unavailable
}

/** An ID means the original that has it, or had it until this command deleted it. Otherwise it means a copy. */
function findBackup(autopilot: Autopilot, service: ServiceSettings, id: string): Result<Chosen, Failure> {
  const {catalog, settings} = autopilot
  const matchesAt = (target: BackupTarget): Receipt[] =>
    catalog
      .replicas(target)
      .map(({receipt}) => receipt)
      .filter((receipt) => matchesId(receipt.id, id))
  const originals = matchesAt(primaryTarget(settings, service))
  const deleted = requestedDeletions(autopilot, service).filter(({ids}) => ids.some((known) => matchesId(known, id)))
  const copies = copyTargets(settings, [service]).flatMap((target) => matchesAt(target))

  const matches = [originals, deleted.slice(0, 1), copies].find((group) => group.length > 0) ?? []
  const [found] = matches
  if (found === undefined) return notFound(service, id)
  if (matches.some(({run}) => run !== found.run)) {
    return fail('ambiguous-name', `several backups of ${service.name} have the ID ${id}`, {
      hint: prose`To list the complete IDs: ${homelab`autopilot backup list ${service.name} --json`}`,
    })
  }

  return ok({id, run: found.run, time: found.time})
}

function notFound({name}: ServiceSettings, id: string): Result<never, Failure> {
  return fail('not-found', `backup ${id} of ${name} not found`, {
    hint: prose`To list all backups: ${homelab`autopilot backup list ${name}`}`,
  })
}

/** Sorts the backup and its copies into those that can be deleted now and those that stay. Fails like `checkDeletable`. */
function survey(
  autopilot: Autopilot,
  service: ServiceSettings,
  chosen: Chosen,
  unavailable: Unavailable,
): Result<Survey, Failure> {
  const {catalog, settings} = autopilot
  const targets = targetsOf(settings, service)
  const reached = targets.filter(({name}) => !unavailable.has(name))
  const checked = checkDeletable(autopilot, service, chosen, reached)
  if (checked.isErr()) return err(checked.error)

  const deletable: Deletable[] = []
  const remaining: Remaining[] = []
  for (const target of targets) {
    const destination = target.destination.name
    const outage = unavailable.get(target.name)
    const replicas = replicasOfRun(autopilot, target, chosen.run)
    const isLast = isLastGood(catalog.replicas(target), chosen.run)
    for (const replica of replicas) {
      const {receipt} = replica
      const reason = obstacleAt(autopilot, target, replica) ?? outage
      if (reason === undefined) deletable.push({target, receipt, isLast, isUsable: isUsable(assess(replica))})
      else remaining.push({destination, id: receipt.id, reason})
    }

    const swappedOut = catalog.replicasOnOtherDisks(target).filter(({receipt}) => receipt.run === chosen.run)
    for (const {receipt} of swappedOut) {
      remaining.push({destination, id: receipt.id, reason: 'it is on a disk that was swapped out'})
    }

    // The catalog lacks the copies from before a loss of the state database, and the latest ones of a sync job.
    const mayHaveCopy = catalog.scan(target)?.seenAt === undefined || target.destination.isSynced === true
    if (outage !== undefined && replicas.length === 0 && mayHaveCopy) remaining.push({destination, reason: outage})
  }

  return ok({deletable, remaining})
}

/** Warns if the deletion leaves a destination without a good or recent backup. */
function gapWarning(autopilot: Autopilot, {isLast, receipt, target}: Deletable): Prose | undefined {
  const {destination, service} = target
  const remedy = service.backup ? prose`; afterwards, run: ${storeCommand(target)}` : ''
  if (isLast) return prose`this deletes the last good copy of ${service.name} in ${destination.name}${remedy}`

  const [newest, next] = autopilot.catalog.replicas(target).filter((replica) => isUsable(assess(replica)))
  if (!service.backup || newest?.receipt.id !== receipt.id) return undefined

  const now = autopilot.timing.now()
  if (next === undefined || isRecentEnough(autopilot, target, next.receipt.time, now)) return undefined

  const others = destination.isPrimary ? 'backups' : `copies in ${destination.name}`
  return prose`the other ${others} are so old that ${service.name} will be overdue${remedy}`
}

/** Keeps backups, copies, restores and pruning of the service from running during `work`. */
function withLocks<T>(
  autopilot: Autopilot,
  service: ServiceSettings,
  work: () => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const {installation, settings, state, timing} = autopilot
  const locked: string[] = []
  const result = safeTry(async function* () {
    yield* checkNotPaused(installation.stateFolder, timing.now())
    for (const {name} of targetsOf(settings, service)) {
      yield* state.lock(DELETION_RUN, name)
      locked.push(name)
    }

    return work()
  })
  return withCleanup(result, async () => {
    for (const name of locked) state.unlock(DELETION_RUN, name)
  })
}

/** Returns what was deleted, and what stays. If the original cannot be deleted, this fails and leaves its copies alone. */
function deleteConfirmed(
  autopilot: Autopilot,
  service: ServiceSettings,
  chosen: Chosen,
  confirmed: Survey,
): ResultAsync<Survey, Failure> {
  const primary = primaryTarget(autopilot.settings, service)
  return safeTry(async function* () {
    // Verify first, as pruning does. Otherwise, the backups that are meant to stay could all be damaged.
    const {destination} = yield* scanTarget(autopilot, primary, {isNamed: true})
    yield* scrubTarget(autopilot, primary, destination)
    const current = yield* survey(autopilot, service, chosen, await scanCopies(autopilot, service))
    if (!current.deletable.every((deletable) => isConfirmed(deletable, confirmed))) {
      return fail('conflict', `the copies of ${service.name} have changed in the meantime, so nothing was deleted`, {
        hint: 'Run the command again',
      })
    }

    const ids = [...current.deletable.map(({receipt}) => receipt.id), ...compact(current.remaining.map(({id}) => id))]
    const usableAt = current.deletable
      .filter((deletable) => deletable.isUsable)
      .map(({target}) => target.destination.name)
    recordDeletion(autopilot, service, {...chosen, ids: [chosen.id, ...ids], usableAt})

    const deleted: Deletable[] = []
    const remaining = [...current.remaining]
    for (const deletable of current.deletable) {
      const {receipt, target} = deletable
      const pruned = await prune(autopilot, [{target, time: receipt.time}], () => [receipt])
      if (pruned.isErr() && (target.destination.isPrimary || autopilot.signal.aborted)) return err(pruned.error)

      if (pruned.isOk()) deleted.push(deletable)
      else remaining.push({destination: target.destination.name, id: receipt.id, reason: pruned.error.message})
    }

    for (const {target} of deleted) reviewTarget(autopilot, target)

    return ok({deletable: deleted, remaining})
  })
}

function isConfirmed({isLast, receipt, target}: Deletable, {deletable}: Survey): boolean {
  const shown = deletable.find((other) => other.target.name === target.name && other.receipt.id === receipt.id)
  return shown !== undefined && (shown.isLast || !isLast)
}

function describe({name}: ServiceSettings, {id, run, time}: Chosen, {deletable, remaining}: Survey): Deletion {
  const deleted = deletable.map(({receipt, target}) => ({destination: target.destination.name, id: receipt.id}))
  return {service: name, id, run, createdAt: new Date(time).toISOString(), deleted, remaining}
}
