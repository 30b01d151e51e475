import {err, ok, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import type {Async} from '../../catalog/payload.js'
import {GONE} from '../../programs/standstill.js'
import type {RepositoryFolder, StoredFile} from './folder.js'
import {FORGED_PACK, parseJson, shortId, shortIdsIn, UNREADABLE} from './messages.js'
import type {Repository} from './repository.js'
import {COMPLETE, hasTags} from './snapshots.js'

/** With more damaged packs, a repair is quicker than searching the snapshots for each of them. */
const MAX_SEARCHED_PACKS = 100
const statsSchema = z.object({total_size: z.number()})

type Completeness = 'complete' | 'deleted' | 'incomplete'

/** Finds out whether the index has all the data of a snapshot. This reads only the snapshot's directories. */
export function completeness(repository: Repository, id: string): Async<Completeness> {
  return safeTry(async function* () {
    const {failure: failed, stdout} = yield* repository.restic.attempt(['stats', '--json', '--mode', 'raw-data', id])
    // restic ignores an unknown ID. An existing snapshot has at least its root directory.
    if (failed === undefined)
      return ok<Completeness>(parseJson(stdout, statsSchema)?.total_size === 0 ? 'deleted' : 'complete')
    const isFromRestic = failed.kind === 'task-failed' || failed.kind === 'unreachable'
    if (!isFromRestic || !(GONE.test(failed.message) || UNREADABLE.test(failed.message))) return err(failed)
    yield* repository.confirmPresent()
    return ok<Completeness>('incomplete')
  })
}

/** Returns the damaged files of a local repository, given the error output of `restic check`. */
export function damagedFiles(folder: RepositoryFolder, report: string): Async<StoredFile[]> {
  return safeTry(async function* () {
    const files = yield* folder.scan()
    const mentioned = shortIdsIn(report)
    const confirmed = yield* folder.findDamaged(files.filter(({id}) => mentioned.has(shortId(id))))
    // A disk that has damaged one file may have damaged others.
    const damaged = confirmed.length === 0 ? [] : yield* folder.findDamaged(files)
    const forged = new Set([...report.matchAll(FORGED_PACK)].map(([, id]) => id))
    return ok([...damaged, ...files.filter(({id, kind}) => kind === 'data' && forged.has(shortId(id)))])
  })
}

/** Removes damaged files from a local repository, so that later backups store their data again, and lists the affected snapshots. */
export function repair(repository: Repository, folder: RepositoryFolder, damaged: readonly StoredFile[]): Async<void> {
  return safeTry(async function* () {
    yield* folder.setAside(damaged)
    yield* repository.rebuildIndex()
    const incomplete: string[] = []
    for (const snapshot of yield* repository.snapshots()) {
      if (hasTags(snapshot, COMPLETE) && (yield* completeness(repository, snapshot.id)) === 'incomplete')
        incomplete.push(snapshot.id)
    }

    return folder.setDamagedSnapshots(incomplete)
  })
}

/** Returns the snapshots that use damaged packs, without changing the repository. Returns none if restic cannot tell. */
export function snapshotsUsing(repository: Repository, damaged: readonly StoredFile[]): Async<string[]> {
  return safeTry(async function* () {
    if (damaged.length > MAX_SEARCHED_PACKS || damaged.some(({kind}) => kind !== 'data')) return ok([])
    // Without the cache, restic also names the snapshots whose directories are unreadable.
    const find = ['find', '--json', '--no-lock', '--no-cache', '--show-pack-id', '--pack', ...damaged.map(({id}) => id)]
    const {failure: failed, stderr, stdout} = yield* repository.restic.attempt(find)
    if (failed !== undefined) return ok([])
    // restic takes the contents of a pack from its header. If the index disagrees, the file was overwritten with another pack.
    const indexed = [...stdout.matchAll(/belongs to pack (\w+)/g)].map(([, id]) => id)
    if (indexed.some((pack) => !damaged.some(({id}) => id === pack))) return ok([])
    const mentioned = shortIdsIn(`${stdout}\n${stderr}`)
    return ok((yield* repository.snapshots()).map(({id}) => id).filter((id) => mentioned.has(shortId(id))))
  })
}
