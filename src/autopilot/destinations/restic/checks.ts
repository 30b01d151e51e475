import {createHash} from 'node:crypto'
import {err, ok, okAsync, safeTry} from 'neverthrow'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import type {Async} from '../../catalog/payload.js'
import type {RepositoryFolder, StoredFile} from './folder.js'
import type {CheckMemory} from './memory.js'
import {FOUND_DAMAGE, UNREADABLE} from './messages.js'
import {damagedFiles, repair, snapshotsUsing} from './repair.js'
import type {Repository} from './repository.js'

/** The repository is read completely in this number of days, one slice per day. */
const SLICES = 28
/** How much a listing reads while a person is waiting: about two minutes on a hard disk. */
const MAX_LISTING_BYTES = 2e10
/** If a larger share of the packs is new, one check of everything is quicker than one process per pack. */
const MAX_NEW_SHARE = 0.05

/** Why the changed files of a local repository are read. */
type Occasion = 'listing' | 'pruned' | 'routine'

/** A repository with the results of its checks. */
export interface Checked {
  readonly repository: Repository
  readonly memory: CheckMemory
  /** Set while a listing has left changed files unread. */
  unread?: string | undefined
  /** The packs of a remote repository that existed before this run, or that were read back. */
  knownPacks?: ReadonlySet<string>
}

/**
 * Reads the slices that are due, or everything after damage.
 * @param today in days since 1970
 */
export function checkSlices(checked: Checked, today: number): Async<void> {
  return safeTry(async function* () {
    const {memory} = checked
    const dueDays = Math.max(1, today - (memory.sliceDay ?? today))
    if (memory.damage !== 'no' || dueDays >= SLICES) {
      yield* check(checked, 'all')
      memory.sliceDay = today
      return ok()
    }

    for (let day = today - dueDays + 1; day <= today && memory.damage === 'no'; day++) {
      yield* check(checked, day % SLICES)
      memory.sliceDay = day
    }

    return ok()
  })
}

/**
 * Runs `restic check`.
 * @param data the packs to read; a number selects a slice, counted from 0
 */
export function check({memory, repository}: Checked, data: 'all' | 'none' | number, isUrgent = false): Async<void> {
  return safeTry(async function* () {
    const {folder, restic} = repository
    // restic assigns a pack to a slice by the first byte of its ID.
    const isRead = ({id, kind}: StoredFile): boolean =>
      data === 'all' || (kind === 'data' && Number.parseInt(id.slice(0, 2), 16) % SLICES === data)
    if (folder !== undefined) await folder.dropCache((yield* folder.scan()).filter((file) => isRead(file)))

    const options = typeof data === 'number' ? [`--read-data-subset=${data + 1}/${SLICES}`] : []
    if (data === 'all') options.push('--read-data')
    const {failure: failed, stderr} = yield* restic.attempt(['check', ...options], {isUrgent})
    if (failed === undefined) {
      if (data !== 'all') return ok()
      if (folder !== undefined && folder.damagedSnapshots().size > 0) folder.setDamagedSnapshots([])
      memory.damage = 'no'
      return ok()
    }

    if (!FOUND_DAMAGE.test(stderr)) return err(failed)
    yield* repository.confirmPresent()
    const hadDamage = memory.damage !== 'no'
    memory.recordDamage(failed.message)
    if (folder === undefined) return ok()
    // Damage that was found earlier may be in packs that this check did not read.
    const earlier = hadDamage && data !== 'all' ? yield* folder.findDamaged(yield* folder.scan()) : []
    yield* repair(repository, folder, [...earlier, ...(yield* damagedFiles(folder, stderr))])
    memory.damage = 'no'
    return ok()
  })
}

/** Reads the files of a local repository whose ctime has changed, and returns the damaged ones. The first scan reads nothing. */
export function readChanged(checked: Checked, occasion: Occasion): Async<readonly StoredFile[]> {
  const {memory, repository} = checked
  const {folder} = repository
  if (folder === undefined) return okAsync([])
  return safeTry(async function* () {
    const isListing = occasion === 'listing'
    const {fileCount, readUntil} = memory.lastScan
    const files = yield* folder.scan()
    // Someone may have put intact packs back, for example from another copy of the repository.
    const mayBeRestored =
      isListing &&
      folder.damagedSnapshots().size > 0 &&
      files.some(({changedAt, kind}) => kind === 'data' && changedAt > readUntil)
    const readsAll = memory.damage === 'yes' || (memory.damage === 'located' && (!isListing || mayBeRestored))
    const changed = files.filter(({changedAt}) => readsAll || changedAt > readUntil)
    const bytes = changed.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
    if (isListing && bytes > MAX_LISTING_BYTES) {
      checked.unread = `${formatSize(bytes)} in ${repository.name} were changed; the next backup reads them`
      return ok([])
    }

    // Snapshot files are not counted, because every backup replaces one.
    const packsAndIndexes = files.filter(({kind}) => kind !== 'snapshots')
    const damaged = yield* folder.findDamaged(changed)
    // A file that was overwritten is no longer among the old ones, but it is not gone.
    const accounted = packsAndIndexes.filter((file) => file.changedAt <= readUntil || damaged.includes(file)).length
    const areFilesGone = occasion !== 'pruned' && accounted < fileCount
    yield* repository.checkMarker()
    if (damaged.length > 0) yield* handleDamaged(checked, folder, damaged, isListing && !areFilesGone)
    else if (readsAll) yield* check(checked, 'all', isListing)
    else if (areFilesGone) yield* check(checked, 'none', isListing)
    else if (mayBeRestored) yield* repair(repository, folder, [])

    const newest = files.reduce((latest, {changedAt}) => Math.max(latest, Math.ceil(changedAt)), 0)
    // A repair removes files. Counting them would start another check at the next scan.
    const remaining = (yield* folder.scan()).filter((file) => file.kind !== 'snapshots' && file.changedAt <= newest)
    memory.lastScan = {readUntil: newest, fileCount: remaining.length}
    checked.unread = undefined
    return ok(damaged)
  })
}

/** @param mayDefer leave damaged packs in place until the next backup or check, so that a restore can salvage their intact files */
function handleDamaged(
  {memory, repository}: Checked,
  folder: RepositoryFolder,
  damaged: readonly StoredFile[],
  mayDefer: boolean,
): Async<void> {
  return safeTry(async function* () {
    // Recorded first, so that an interrupted repair is repeated.
    memory.recordDamage(`checksum mismatch in ${counted(damaged.length, 'file')}`)
    const affected = mayDefer ? yield* snapshotsUsing(repository, damaged) : []
    if (affected.length > 0) {
      yield* folder.setDamagedSnapshots([...folder.damagedSnapshots(), ...affected])
      memory.damage = 'located'
      return ok()
    }

    // A disk that has damaged one file may have damaged others.
    yield* repair(repository, folder, yield* folder.findDamaged(yield* folder.scan()))
    memory.damage = 'no'
    return ok()
  })
}

export function listPacks({restic}: Repository): Async<ReadonlySet<string>> {
  return restic.run(['list', '--no-lock', 'packs']).map((text) => new Set(text.match(/^[\da-f]{64}$/gm)))
}

/** Downloads the new packs of a remote repository, and compares each with its name, which is its checksum. */
export function readNewPacks(checked: Checked): Async<void> {
  return safeTry(async function* () {
    const {knownPacks, memory, repository} = checked
    const packs = yield* listPacks(repository)
    const added = [...packs].filter((id) => knownPacks?.has(id) !== true)
    const readsAll = added.length > packs.size * MAX_NEW_SHARE
    if (readsAll) yield* check(checked, 'all')
    for (const id of readsAll ? [] : added) {
      const hash = createHash('sha256')
      // restic caches the packs with directories while it uploads them.
      const {failure: failed} = yield* repository.restic.pipe(['cat', '--no-cache', 'pack', id], async (bytes) => {
        for await (const chunk of bytes) hash.update(chunk)
      })
      if (failed !== undefined && !UNREADABLE.test(failed.message)) return err(failed)
      if (failed !== undefined || hash.digest('hex') !== id) memory.recordDamage(`pack ${id} was changed`)
    }

    checked.knownPacks = packs
    return ok()
  })
}
