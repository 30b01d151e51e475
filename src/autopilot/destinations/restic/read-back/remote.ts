import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {counted} from '../../../../domain/text/lines.js'
import {fanOut} from '../../../../services/operation/fan-out.js'
import type {Async} from '../../../catalog/payload.js'
import {startMeter} from '../../../programs/progress.js'
import {packBytes} from '../login.js'
import type {DamagedPack} from '../memory.js'
import {BROKEN_FILE, BROKEN_INDEX, forgedPacks, shortId, shortIdsIn, UNREADABLE} from '../messages.js'
import {canSalvage, incompleteSnapshots, runCheck, salvage, type CheckedRepository} from '../repair.js'
import type {Selection} from './slices.js'

/** Limits parallel downloads, because each restic process holds a complete pack in memory. */
const PARALLEL_DOWNLOADS = 2
/** The number of partly filled packs that an upload is expected to end with. */
const PARTIAL_PACKS = 4
/**
 * The most packs to repair automatically, because `repair packs` keeps a local copy of each. With more damage, the user
 * should inspect the server.
 */
const MAX_SALVAGED_PACKS = 20
/**
 * Matches the packs that `check --verbose` reports as not indexed. Backups never use them, and the next prune deletes
 * them.
 */
const ORPHAN = /^pack ([\da-f]{8})[\da-f]*: not referenced in any index/gm

/** The result of checking a remote repository. */
interface CheckReport {
  /** The error output of restic; empty if it found no errors. */
  readonly errors: string
  readonly damaged: readonly DamagedPack[]
  readonly hasNewDamage: boolean
}

/** Returns the IDs of all packs in a repository. Fails like `Restic.run`. */
export function listPacks({repository}: CheckedRepository): Async<string[]> {
  return repository.restic.run(['list', '--no-lock', 'packs']).map((text) => text.match(/^[\da-f]{64}$/gm) ?? [])
}

/**
 * Checks a remote repository, and repairs it if the server allows that. Damage is recorded, not returned. Fails like
 * `runCheck`.
 */
export function checkRemote(checked: CheckedRepository, wanted: Selection): Async<void> {
  return safeTry(async function* () {
    const {memory} = checked
    let selection = memory.damagedPacks === undefined ? 'all' : wanted
    let found = yield* checkAndConfirmDamage(checked, selection)
    // Newly found damage suggests that the server has damaged other packs too, so read everything. Known damage does
    // not trigger this download.
    if (found.hasNewDamage && typeof selection !== 'string') {
      memory.recordDamage(memory.cause)
      selection = 'all'
      found = yield* checkAndConfirmDamage(checked, selection)
    }

    if (found.errors !== '' || found.damaged.length > 0) {
      if (!(await repair(checked, found))) return ok()
      // restic reads no data while an index is damaged.
      found = yield* checkAndConfirmDamage(checked, BROKEN_INDEX.test(found.errors) ? selection : 'none')
      if (found.damaged.length > 0 || BROKEN_FILE.test(found.errors)) return ok()
    }

    memory.setDamagedSnapshots(found.errors === '' ? [] : yield* incompleteSnapshots(checked))
    memory.damage = 'no'
    return ok()
  })
}

/**
 * Downloads the packs that were never read back, including those of interrupted uploads and of a prune. Fails like
 * `checkRemote`.
 */
export function readNewPacks(checked: CheckedRepository, occasion: 'pruned' | 'written'): Async<void> {
  return safeTry(async function* () {
    const {memory} = checked
    const packs = yield* listPacks(checked)
    const unread = memory.unreadPacks(packs)
    const known = memory.damagedPacks ?? []
    const knownIds = new Set(known.map(({id}) => id))
    const added = unread.filter((id) => !knownIds.has(id))
    // If most packs are new, read the whole repository in one process. That downloads at most twice as much as reading
    // each new pack.
    if (added.length > 0 && packs.length - added.length <= Math.max(0, added.length - PARTIAL_PACKS)) {
      yield* checkRemote(checked, 'all')
      memory.setReadPacks(packs)
      return ok()
    }

    const isAnyGone = memory.readPackCount > packs.length - unread.length
    const damaged = yield* readBackPacks(checked, packs, added)
    if (damaged.length > 0) {
      const cause = `checksum mismatch in ${counted(damaged.length, 'new pack')}`
      memory.recordDamagedPacks(cause, [...known, ...damaged.map((id) => ({id}))])
    }

    // Check the repository again if someone has deleted packs since today's check, because the new backup may refer to
    // them.
    const needsCheck = damaged.length > 0 || (isAnyGone && occasion !== 'pruned')
    return needsCheck ? checkRemote(checked, 'none') : ok()
  })
}

/**
 * Checks the structure after a write, and returns true if every snapshot is complete. Only a check notices a pack that
 * the server has accepted but not kept, because no listing shows it. Fails like `runCheck`.
 */
export function checkWritten(checked: CheckedRepository): Async<boolean> {
  // Check without a lock, which would wait for the uploads of other machines. Their prunes can then cause false errors,
  // so confirm any errors.
  return runCheck(checked, 'none', ['--no-lock', ...checked.cache.checkOptions]).andThen(({cause, stderr}) => {
    if (cause === undefined) return ok(true)
    return BROKEN_FILE.test(stderr) ? checkRemote(checked, 'none').map(() => false) : ok(false)
  })
}

/** Runs `restic check`, confirms the packs that it complains about, and records them. */
function checkAndConfirmDamage(checked: CheckedRepository, selection: Selection): Async<CheckReport> {
  return safeTry(async function* () {
    const {cache, memory} = checked
    cache.evict(memory.damage === 'no' ? selection : 'all')
    const {cause, stderr, stdout} = yield* runCheck(checked, selection, ['--verbose', ...cache.checkOptions])
    const errors = cause === undefined ? '' : stderr
    const known = memory.damagedPacks ?? []
    if (cause === undefined && known.length === 0) return ok({errors, damaged: [], hasNewDamage: false})

    // Record the damage first, so that it is not forgotten if the connection fails now.
    if (cause !== undefined && selection === 'all') memory.recordDamage(cause)
    else if (cause !== undefined) memory.recordDamagedPacks(cause, known)
    const orphans = new Set([...stdout.matchAll(ORPHAN)].map(([, id]) => id))
    const packs = (yield* listPacks(checked)).filter((id) => !orphans.has(shortId(id)))
    const remaining = new Set(packs)
    const earlier = yield* stillDamaged(
      checked,
      known.filter(({id}) => remaining.has(id)),
    )

    // Confirm the reported packs. restic also reports a pack after a network error, and a repair would then discard
    // intact data.
    const [mentioned, forged] = [shortIdsIn(errors), forgedPacks(errors)]
    const suspects = packs.filter((id) => mentioned.has(shortId(id)) && !earlier.some((pack) => pack.id === id))
    const mismatched = new Set(yield* findDamaged(checked, suspects))
    const added = suspects
      .filter((id) => mismatched.has(id) || forged.has(shortId(id)))
      .map((id): DamagedPack => (mismatched.has(id) ? {id} : {id, isForged: true}))
    const damaged = [...earlier, ...added]
    memory.damagedPacks = damaged
    return ok({errors, damaged, hasNewDamage: added.length > 0})
  })
}

/**
 * Returns the recorded packs that are still damaged, since someone may have restored them. Stops at the first damaged
 * one, so that this costs one download a day.
 */
function stillDamaged(checked: CheckedRepository, packs: readonly DamagedPack[]): Async<readonly DamagedPack[]> {
  return safeTry(async function* () {
    for (const [index, {id, isForged}] of packs.entries()) {
      if (isForged || (yield* findDamaged(checked, [id])).length > 0) return ok(packs.slice(index))
    }

    return ok([])
  })
}

/**
 * Repairs a remote repository. Returns false if that is not possible, for example with a read-only login; the damage
 * then stays recorded.
 */
async function repair(checked: CheckedRepository, {damaged, errors}: CheckReport): Promise<boolean> {
  const {cache, destination, repository} = checked
  // Do not try to repair on an append-only server, where each attempt would only add files.
  if (!destination.prune) return false
  const salvages = damaged.length > 0 && damaged.length <= MAX_SALVAGED_PACKS && (await canSalvage(repository))
  const folder = salvages ? cache.emptyRepairFolder() : undefined
  if (errors === '' && folder === undefined) return false
  const repaired = await safeTry(async function* () {
    // Rebuild the index first only if it is broken, since `repair packs` needs it. A rebuild drops truncated packs,
    // whose intact data could otherwise be salvaged.
    if (BROKEN_INDEX.test(errors)) yield* repository.rebuildIndex(['--no-cache'])
    if (folder !== undefined) yield* salvage(repository, damaged, folder)
    yield* repository.rebuildIndex(['--no-cache'])
    if (folder === undefined) return ok([])
    const packs = yield* listPacks(checked)
    return readBackPacks(checked, packs, checked.memory.unreadPacks(packs))
  })
  if (repaired.isErr()) return false
  checked.memory.damagedPacks = [...damaged, ...repaired.value.map((id) => ({id}))]
  return true
}

/**
 * Reads new packs, remembers the intact ones even after a failure, and returns the damaged ones.
 * @param packs all packs of the repository
 */
function readBackPacks(
  checked: CheckedRepository,
  packs: readonly string[],
  added: readonly string[],
): Async<string[]> {
  const unread = new Set(added)
  const remember = (): void => checked.memory.setReadPacks(packs.filter((id) => !unread.has(id)))
  return findDamaged(checked, added, (id) => unread.delete(id))
    .andTee(remember)
    .orTee(remember)
}

/**
 * Downloads packs, and returns those whose checksum does not match their name. restic reads only one pack per process.
 */
function findDamaged(
  {repository}: CheckedRepository,
  ids: readonly string[],
  onIntact?: (id: string) => void,
): Async<string[]> {
  const bytesPerPack = packBytes(repository.restic.login)
  const meter = startMeter({action: 'verifying', totalBytes: ids.length * bytesPerPack, isEstimate: true})
  let readPacks = 0
  const isDamaged = (id: string): Async<boolean> => {
    const hash = createHash('sha256')
    const download = repository.restic.pipe(['cat', '--no-lock', '--no-cache', 'pack', id], async (bytes) => {
      for await (const chunk of bytes) hash.update(chunk)
    })
    return download.andThen(({failure: failed}) => {
      meter.set(++readPacks * bytesPerPack)
      if (failed !== undefined)
        return UNREADABLE.test(failed.message) ? repository.confirmPresent().map(() => true) : err(failed)
      if (hash.digest('hex') !== id) return ok(true)
      onIntact?.(id)
      return ok(false)
    })
  }

  const downloads = fanOut(ids, (id) => id, isDamaged, {parallel: PARALLEL_DOWNLOADS, failFast: true})
  return ResultAsync.fromSafePromise(downloads.finally(meter.end)).andThen((results) => {
    const failed = results.find((result) => !result.ok)
    if (failed !== undefined) return err(failed.error)
    return ok(results.filter((result) => result.ok && result.value).map(({target}) => target))
  })
}
