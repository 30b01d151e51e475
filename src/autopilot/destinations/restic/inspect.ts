import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../../domain/failure.js'
import {parseJson, resticReports} from '../../core/programs/restic-messages.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {packBytes} from './login.js'
import type {CheckHistory} from './memory.js'
import type {CheckCache} from './read-back/cache.js'
import type {DataPortion} from './read-back/slices.js'
import type {Repository} from './repository.js'
import {COMPLETE, hasTags} from './snapshots.js'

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
  data: DataPortion,
  options: readonly string[],
  isUrgent = false,
): ResultAsync<Report, Failure> {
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
    if (!resticReports(stderr, 'found-damage')) return err(failed)

    yield* repository.confirmPresent()
    return ok({cause: failed.message, stdout, stderr})
  })
}

/**
 * Returns the size of a repository, in bytes. Fails with `task-failed` after a filesystem error. Also returns the
 * failures of `Restic.attempt`.
 */
export function storedBytes({cache, memory, repository}: CheckedRepository): ResultAsync<number, Failure> {
  const {folder, restic} = repository
  if (folder !== undefined) {
    return folder.scan().asyncMap(async (files) => files.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0))
  }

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
export function completeness({cache, repository}: CheckedRepository, id: string): ResultAsync<Completeness, Failure> {
  return safeTry(async function* () {
    const options = repository.folder === undefined ? [cache.option] : []
    const args = ['stats', '--json', '--mode', 'raw-data', ...options, id]
    const {failure: failed, stdout} = yield* repository.restic.attempt(args)
    // `restic stats` reports a size of 0 for a snapshot that does not exist. An existing snapshot is never that small,
    // because it has at least a root directory.
    if (failed === undefined) {
      return ok<Completeness>(parseJson(stdout, statsSchema)?.total_size === 0 ? 'deleted' : 'complete')
    }

    const isFromRestic = failed.kind === 'task-failed' || failed.kind === 'unreachable'
    const lacksData = resticReports(failed, 'file-gone') || resticReports(failed, 'unreadable')
    if (!isFromRestic || !lacksData || resticReports(failed, 'unreadable-index')) return err(failed)

    yield* repository.confirmPresent()
    return ok<Completeness>('incomplete')
  })
}

/** Returns the IDs of the backups that cannot be read completely. Fails like `Restic.run`. */
export function incompleteSnapshots(checked: CheckedRepository): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const incomplete: string[] = []
    for (const snapshot of yield* checked.repository.snapshots()) {
      if (hasTags(snapshot, COMPLETE) && (yield* completeness(checked, snapshot.id)) !== 'complete') {
        incomplete.push(snapshot.id)
      }
    }

    return ok(incomplete)
  })
}
