import {err, ok, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {fail} from '../../../domain/failure.js'
import type {Async} from '../../core/drivers/payload.js'
import {GONE} from '../../core/programs/stall.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import type {RepositoryFolder, StoredFile} from './folder.js'
import {packBytes} from './login.js'
import type {CheckHistory} from './memory.js'
import {forgedPacks, FOUND_DAMAGE, parseJson, shortId, shortIdsIn, UNREADABLE} from './messages.js'
import type {CheckCache} from './read-back/cache.js'
import type {Selection} from './read-back/slices.js'
import type {Repository} from './repository.js'
import {COMPLETE, hasTags} from './snapshots.js'

/**
 * The maximum number of damaged packs to look up with `restic find`. With more, the search would take longer than
 * repairing the repository.
 */
const MAX_SEARCHED_PACKS = 100
/**
 * Runs `restic check` with Go's default garbage collection instead of the low `GOGC` used for other commands. The check
 * allocates a lot, so this saves a quarter of its CPU time.
 */
const CHECK_VARIABLES = {GOGC: '100'}
const statsSchema = z.object({total_size: z.number()})

/** A restic repository, together with the results of its integrity checks. */
export interface CheckedRepository {
  readonly repository: Repository
  readonly destination: DestinationSettings
  readonly memory: CheckHistory
  /** The restic cache to use when checking a remote repository. */
  readonly cache: CheckCache
  /**
   * Set if too much of the repository has changed to verify while the user waits. Holds a message saying that the next
   * backup will verify it.
   */
  unread?: string | undefined
  /** True if this process has checked the repository, and the latest check found that all snapshots are complete. */
  isComplete?: boolean
}

interface Report {
  /** The error message, if restic found damage. */
  readonly cause?: string
  readonly stdout: string
  readonly stderr: string
}

type Completeness = 'complete' | 'deleted' | 'incomplete'

/** Runs `restic check`. Fails only if restic could not check the repository. */
export function runCheck(
  checked: CheckedRepository,
  data: Selection,
  options: readonly string[],
  isUrgent = false,
): Async<Report> {
  return safeTry(async function* () {
    const {repository} = checked
    const args = ['check', ...options]
    if (data === 'all') args.push('--read-data')
    else if (data !== 'none') args.push(`--read-data-subset=${data.index + 1}/${data.count}`)
    const {
      failure: failed,
      stderr,
      stdout,
    } = yield* repository.restic.attempt(args, {isUrgent, variables: CHECK_VARIABLES})
    checked.isComplete = failed === undefined
    if (failed === undefined) return ok({stdout, stderr})
    if (!FOUND_DAMAGE.test(stderr)) return err(failed)
    yield* repository.confirmPresent()
    return ok({cause: failed.message, stdout, stderr})
  })
}

/**
 * Returns the size of a repository, in bytes. Fails with `task-failed` after a filesystem error. Also returns the
 * failures of `Restic.attempt`.
 */
export function storedBytes({cache, memory, repository}: CheckedRepository): Async<number> {
  const {folder, restic} = repository
  if (folder !== undefined)
    return folder.scan().asyncMap(async (files) => files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0))
  // restic cannot measure a repository that has lost data. In that case, estimate the size from the number of packs.
  const maxBytes = memory.readPackCount * packBytes(restic.login)
  return restic
    .attempt(['stats', '--json', '--mode', 'raw-data', cache.option])
    .map(({stdout}) => parseJson(stdout, statsSchema)?.total_size ?? maxBytes)
}

/**
 * Checks whether the repository's index has all the data that a snapshot needs. This reads only the index, the snapshot
 * and its directories, not the file contents. If the check is inconclusive, returns restic's failure (see
 * `Restic.run`).
 */
export function completeness({cache, repository}: CheckedRepository, id: string): Async<Completeness> {
  return safeTry(async function* () {
    const options = repository.folder === undefined ? [cache.option] : []
    const args = ['stats', '--json', '--mode', 'raw-data', ...options, id]
    const {failure: failed, stdout} = yield* repository.restic.attempt(args)
    // `restic stats` reports a size of 0 for a snapshot that does not exist. An existing snapshot is never that small,
    // because it has at least a root directory.
    if (failed === undefined)
      return ok<Completeness>(parseJson(stdout, statsSchema)?.total_size === 0 ? 'deleted' : 'complete')
    const isFromRestic = failed.kind === 'task-failed' || failed.kind === 'unreachable'
    if (!isFromRestic || !(GONE.test(failed.message) || UNREADABLE.test(failed.message))) return err(failed)
    yield* repository.confirmPresent()
    return ok<Completeness>('incomplete')
  })
}

/**
 * Returns the damaged files of a local repository, given the error output of `restic check`. Fails with `task-failed`
 * after a filesystem error.
 */
export function damagedFiles(folder: RepositoryFolder, report: string): Async<StoredFile[]> {
  return safeTry(async function* () {
    const files = yield* folder.scan()
    const mentioned = shortIdsIn(report)
    const confirmed = yield* folder.findDamaged(files.filter(({id}) => mentioned.has(shortId(id))))
    // Once one repository file is confirmed as damaged, verify all the others, because the disk may have damaged them
    // too.
    const damaged = confirmed.length === 0 ? [] : yield* folder.findDamaged(files)
    const forged = forgedPacks(report)
    return ok([...damaged, ...files.filter(({id, kind}) => kind === 'data' && forged.has(shortId(id)))])
  })
}

/**
 * Removes damaged files from a local repository, so that later backups store that data again, and records the affected
 * snapshots. It never runs `restic repair snapshots`, which would remove the lost files from those snapshots for good.
 * Fails with `task-failed` for an immutable repository or after a filesystem error. Also returns the failures of
 * `Restic.run`.
 */
export function repair(
  checked: CheckedRepository,
  folder: RepositoryFolder,
  damaged: readonly StoredFile[],
): Async<void> {
  return safeTry(async function* () {
    const {destination, repository} = checked
    if (destination.isImmutable) return fail('task-failed', `cannot repair ${repository.name}, because it is immutable`)
    const packs = damaged.filter(({kind}) => kind === 'data')
    yield* folder.setAside(damaged.filter(({kind}) => kind !== 'data'))
    if (packs.length > 0 && (await canSalvage(repository))) {
      if (damaged.some(({kind}) => kind === 'index')) yield* repository.rebuildIndex()
      // Try to rescue the intact data from the damaged pack files. Ignore a failure, such as a full disk or a bad
      // sector, because the packs are moved out of the repository either way.
      await salvage(repository, packs, folder.damagedPath)
    }

    yield* folder.setAside(packs)
    yield* repository.rebuildIndex()
    return folder.setDamagedSnapshots(yield* incompleteSnapshots(checked))
  })
}

export function canSalvage({restic}: Repository): Promise<boolean> {
  return restic.isAtLeast(17)
}

/**
 * Runs `restic repair packs`, which saves the intact data of damaged packs and then deletes them. Passes on the
 * failures of `Restic.run`.
 * @param folder receives a copy of each pack
 */
export function salvage({restic}: Repository, packs: readonly {readonly id: string}[], folder: string): Async<unknown> {
  return restic.run(['repair', 'packs', ...packs.map(({id}) => id)], {cwd: folder})
}

/** Returns the IDs of the backups that cannot be read completely. Fails like `Restic.run`. */
export function incompleteSnapshots(checked: CheckedRepository): Async<string[]> {
  return safeTry(async function* () {
    const incomplete: string[] = []
    for (const snapshot of yield* checked.repository.snapshots()) {
      if (hasTags(snapshot, COMPLETE) && (yield* completeness(checked, snapshot.id)) !== 'complete')
        incomplete.push(snapshot.id)
    }

    return ok(incomplete)
  })
}

/**
 * Returns the IDs of the snapshots that have data in the damaged pack files. Does not change the repository. Returns an
 * empty list if restic cannot determine them. Passes on the failures of `Restic.attempt`.
 */
export function snapshotsUsing(repository: Repository, damaged: readonly StoredFile[]): Async<string[]> {
  return safeTry(async function* () {
    if (damaged.length > MAX_SEARCHED_PACKS || damaged.some(({kind}) => kind !== 'data')) return ok([])
    // restic caches directory data, which would hide damage to that data in the repository. Disable the cache, so that
    // `restic find` reports all affected snapshots.
    const find = ['find', '--json', '--no-lock', '--no-cache', '--show-pack-id', '--pack', ...damaged.map(({id}) => id)]
    const {failure: failed, stderr, stdout} = yield* repository.restic.attempt(find)
    if (failed !== undefined) return ok([])
    // If `restic find` mentions a pack file that we did not ask about, its list of snapshots is unreliable. This
    // happens when one pack was overwritten with the contents of another.
    const indexed = [...stdout.matchAll(/belongs to pack (\w+)/g)].map(([, id]) => id)
    if (indexed.some((pack) => !damaged.some(({id}) => id === pack))) return ok([])
    const mentioned = shortIdsIn(`${stdout}\n${stderr}`)
    return ok((yield* repository.snapshots()).map(({id}) => id).filter((id) => mentioned.has(shortId(id))))
  })
}
