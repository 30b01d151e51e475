import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {counted} from '../../../../domain/text/lines.js'
import {fanOut} from '../../../../services/operation/fan-out.js'
import type {Async} from '../../../core/drivers/payload.js'
import {startMeter} from '../../../core/programs/progress.js'
import {packBytes} from '../login.js'
import type {DamagedPack} from '../memory.js'
import {BROKEN_FILE, BROKEN_INDEX, forgedPacks, shortId, shortIdsIn, UNREADABLE} from '../messages.js'
import {canSalvage, incompleteSnapshots, runCheck, salvage, type CheckedRepository} from '../repair.js'
import type {Selection} from './slices.js'

/** Limits parallel downloads, because each restic process holds a complete pack in memory. */
const PARALLEL_DOWNLOADS = 2
/**
 * Each restic backup writes about this many pack files that are only partly filled. They hold little data, so size
 * estimates leave them out.
 */
const PARTIAL_PACKS = 4
/**
 * Maximum number of damaged pack files to repair automatically, because `restic repair packs` keeps a local copy of
 * each. If more are damaged, the user should inspect the server.
 */
const MAX_SALVAGED_PACKS = 20
/**
 * Matches the output of `restic check --verbose` for a pack file that is in no index. Backups never use such packs, and
 * the next prune deletes them.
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
 * Checks a remote repository, and repairs it if the server allows that. Damage is not a failure: it is recorded in the
 * repository's check history. Returns the failures of `runCheck`.
 */
export function checkRemote(checked: CheckedRepository, wanted: Selection): Async<void> {
  return safeTry(async function* () {
    const {memory} = checked
    let selection = memory.damagedPacks === undefined ? 'all' : wanted
    let found = yield* checkAndConfirmDamage(checked, selection)
    // If the check found new damage, read the entire repository, because other packs may be damaged too. Damage that
    // was already known does not trigger this download.
    if (found.hasNewDamage && typeof selection !== 'string') {
      memory.recordDamage(memory.cause)
      selection = 'all'
      found = yield* checkAndConfirmDamage(checked, selection)
    }

    if (found.errors !== '' || found.damaged.length > 0) {
      if (!(await repair(checked, found))) return ok()
      // Check the repository again after the repair. If the index was damaged, the first check stopped before reading
      // any data, so read the data this time.
      found = yield* checkAndConfirmDamage(checked, BROKEN_INDEX.test(found.errors) ? selection : 'none')
      if (found.damaged.length > 0 || BROKEN_FILE.test(found.errors)) return ok()
    }

    memory.setDamagedSnapshots(found.errors === '' ? [] : yield* incompleteSnapshots(checked))
    memory.damage = 'no'
    return ok()
  })
}

/**
 * Downloads and verifies the pack files that have not been verified yet, including those written by interrupted uploads
 * or by a prune. Returns the failures of `checkRemote`.
 */
export function readNewPacks(checked: CheckedRepository, occasion: 'pruned' | 'written'): Async<void> {
  return safeTry(async function* () {
    const {memory} = checked
    const packs = yield* listPacks(checked)
    const unread = memory.unreadPacks(packs)
    const known = memory.damagedPacks ?? []
    const knownIds = new Set(known.map(({id}) => id))
    const added = unread.filter((id) => !knownIds.has(id))
    // If most of restic's pack files are new, verify the whole repository, which takes only one restic process. The
    // extra download is acceptable, because there are fewer old packs than new ones.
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

    // Check the repository again if a new pack file is damaged, or if packs have disappeared without a prune. The new
    // backup might depend on those packs.
    const needsCheck = damaged.length > 0 || (isAnyGone && occasion !== 'pruned')
    return needsCheck ? checkRemote(checked, 'none') : ok()
  })
}

/**
 * Runs `restic check` after an upload, to detect pack files that the server accepted but did not keep. Returns true if
 * every snapshot is complete. Passes on the failures of `runCheck`.
 */
export function checkWritten(checked: CheckedRepository): Async<boolean> {
  // Check the repository without a lock, to avoid waiting for uploads from other machines. A concurrent prune can then
  // cause false reports of damaged files, so such reports are confirmed by a second check with a lock.
  return runCheck(checked, 'none', ['--no-lock', ...checked.cache.checkOptions]).andThen(({cause, stderr}) => {
    if (cause === undefined) return ok(true)
    return BROKEN_FILE.test(stderr) ? checkRemote(checked, 'none').map(() => false) : ok(false)
  })
}

/** Runs `restic check`, downloads the packs that it reports to confirm that they are damaged, and records them. */
function checkAndConfirmDamage(checked: CheckedRepository, selection: Selection): Async<CheckReport> {
  return safeTry(async function* () {
    const {cache, memory} = checked
    cache.evict(memory.damage === 'no' ? selection : 'all')
    const {cause, stderr, stdout} = yield* runCheck(checked, selection, ['--verbose', ...cache.checkOptions])
    const errors = cause === undefined ? '' : stderr
    const known = memory.damagedPacks ?? []
    if (cause === undefined && known.length === 0) return ok({errors, damaged: [], hasNewDamage: false})

    // If the check found damage, record that now, because the following requests may fail.
    if (cause !== undefined && selection === 'all') memory.recordDamage(cause)
    else if (cause !== undefined) memory.recordDamagedPacks(cause, known)
    const orphans = new Set([...stdout.matchAll(ORPHAN)].map(([, id]) => id))
    const packs = (yield* listPacks(checked)).filter((id) => !orphans.has(shortId(id)))
    const remaining = new Set(packs)
    const earlier = yield* stillDamaged(
      checked,
      known.filter(({id}) => remaining.has(id)),
    )

    // Download each reported pack to confirm the damage. restic also reports a pack after a network error, and
    // repairing it would then discard intact data.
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
 * Rechecks the packs recorded as damaged, because someone may have replaced them with intact copies. Stops at the first
 * pack that is still damaged, which limits the cost to one download a day.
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
    // `restic repair packs` needs a readable index, so rebuild a broken one first. Do not rebuild it otherwise: that
    // drops truncated packs, whose intact data could still be saved.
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
 * Downloads and verifies new restic pack files, and returns the damaged ones. Progress is saved even if a download
 * fails.
 * @param packs all pack files of the repository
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
