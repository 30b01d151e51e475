import {ok, okAsync, safeTry} from 'neverthrow'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import type {Async} from '../../core/drivers/payload.js'
import {dailyShare} from '../../backup/catalog/read-back.js'
import type {RepositoryFolder, StoredFile} from './folder.js'
import {checkRemote} from './read-back/remote.js'
import {creditBudget, isSelected, nextRead, type Selection} from './read-back/slices.js'
import {damagedFiles, repair, runCheck, snapshotsUsing, storedBytes, type CheckedRepository} from './repair.js'

/**
 * The maximum number of bytes of changed repository files to verify while the user waits for a list of backups. A hard
 * disk reads this much in about two minutes.
 */
const MAX_LISTING_BYTES = 2e10

/**
 * The event that starts a checksum check of a local restic repository's changed files: listing backups, pruning, or a
 * routine check.
 */
type ReadTrigger = 'listing' | 'pruned' | 'routine'

/**
 * Runs `restic check` once a day, or on every call if the repository is damaged. Each day's check covers the
 * repository's structure and the next portion of its data. Returns the failures of `check`.
 * @param today in days since 1970
 */
export function checkSlices(checked: CheckedRepository, today: number): Async<void> {
  return safeTry(async function* () {
    const {memory, repository} = checked
    const isIntact = (): boolean => memory.damage === 'no'
    if (memory.checkDay === today && isIntact()) return ok()

    const rotation = creditBudget(memory.rotation, yield* shareOf(checked), today)
    memory.rotation = rotation
    let due = nextRead(rotation)
    const readsAll = !isIntact() && repository.folder !== undefined
    do {
      yield* check(checked, readsAll ? 'all' : (due?.selection ?? 'none'))
      if (due === undefined) break
      memory.rotation = due.after
      due = nextRead(due.after)
    } while (due !== undefined && !readsAll && isIntact())

    memory.checkDay = today
    return ok()
  })
}

/** Returns the share of the repository's data to verify per day. */
function shareOf(checked: CheckedRepository): Async<number> {
  const {readBack} = checked.destination.backup
  if (readBack === undefined || 'share' in readBack) return okAsync(dailyShare(readBack, 0))
  return storedBytes(checked).map((bytes) => dailyShare(readBack, bytes))
}

/** Runs `restic check`, and repairs the damage that it finds. Fails like `runCheck` and `repair`. */
export function check(checked: CheckedRepository, data: Selection, isUrgent = false): Async<void> {
  const {memory, repository} = checked
  const {folder} = repository
  if (folder === undefined) return checkRemote(checked, data)
  return safeTry(async function* () {
    const isRead = ({id, kind}: StoredFile): boolean => data === 'all' || (kind === 'data' && isSelected(data, id))
    await folder.dropCache((yield* folder.scan()).filter((file) => isRead(file)))
    const {cause, stderr} = yield* runCheck(checked, data, [], isUrgent)
    const hadDamage = memory.damage !== 'no'
    if (cause === undefined) {
      if (data !== 'all') return ok()
      if (folder.damagedSnapshots().size > 0) folder.setDamagedSnapshots([])
      memory.damage = 'no'
      return ok()
    }

    memory.recordDamage(cause)
    // If the repository was already known to be damaged, verify all of its files. The latest `restic check` read only
    // part of the data, so it might have missed the known damage.
    const earlier = hadDamage && data !== 'all' ? yield* folder.findDamaged(yield* folder.scan()) : []
    yield* repair(checked, folder, [...earlier, ...(yield* damagedFiles(folder, stderr))])
    memory.damage = 'no'
    return ok()
  })
}

/**
 * Verifies the files of a local repository whose ctime has changed since the last call, and returns the damaged ones.
 * The first call only records the current state. Fails with `task-failed` after a filesystem error. Also returns the
 * failures of `repair`.
 */
export function readChanged(checked: CheckedRepository, occasion: ReadTrigger): Async<readonly StoredFile[]> {
  const {memory, repository} = checked
  const {folder} = repository
  if (folder === undefined) return okAsync([])
  return safeTry(async function* () {
    const isListing = occasion === 'listing'
    const {fileCount, readUntil} = memory.lastScan
    const files = yield* folder.scan()
    // If pack files have changed in a damaged repository, check it again. The user may have replaced the damaged files
    // with intact copies.
    const mayBeRestored =
      isListing &&
      folder.damagedSnapshots().size > 0 &&
      files.some(({changedAt, kind}) => kind === 'data' && changedAt > readUntil)
    const readsAll = memory.damage === 'yes' || (memory.damage === 'located' && (!isListing || mayBeRestored))
    const changed = files.filter(({changedAt}) => readsAll || changedAt > readUntil)
    const bytes = changed.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
    if (isListing && bytes > MAX_LISTING_BYTES) {
      checked.unread = `${formatSize(bytes)} of data in ${repository.name} has changed since the last check, and will be verified during the next backup`
      return ok([])
    }

    // Only a missing pack or index file is a sign of damage. Snapshot files disappear routinely, because restic
    // replaces them whenever their tags change.
    const packsAndIndexes = files.filter(({kind}) => kind !== 'snapshots')
    const damaged = yield* folder.findDamaged(changed)
    // To detect deletions, count the files that remain from the last scan. A file with a newer ctime was added since,
    // unless it is damaged: then it may be an old file that was overwritten.
    const accounted = packsAndIndexes.filter((file) => file.changedAt <= readUntil || damaged.includes(file)).length
    const areFilesGone = occasion !== 'pruned' && accounted < fileCount
    yield* repository.checkMarker()
    if (damaged.length > 0) yield* handleDamaged(checked, folder, damaged, isListing && !areFilesGone)
    else if (readsAll) yield* check(checked, 'all', isListing)
    else if (areFilesGone) yield* check(checked, 'none', isListing)
    else if (mayBeRestored) yield* repair(checked, folder, [])

    const newest = files.reduce((latest, {changedAt}) => Math.max(latest, Math.ceil(changedAt)), 0)
    // Count the repository's files again, because a repair may have removed some. Otherwise, the next scan would take
    // the lower count as a sign of damage and check the repository again.
    const remaining = (yield* folder.scan()).filter((file) => file.kind !== 'snapshots' && file.changedAt <= newest)
    memory.lastScan = {readUntil: newest, fileCount: remaining.length}
    checked.unread = undefined
    return ok(damaged)
  })
}

/**
 * Records and repairs damaged files in a local restic repository.
 * @param mayDefer allows postponing the repair until the next backup or check. Waiting can help a restore, because the
 * repair removes files that are still partly readable.
 */
function handleDamaged(
  checked: CheckedRepository,
  folder: RepositoryFolder,
  damaged: readonly StoredFile[],
  mayDefer: boolean,
): Async<void> {
  return safeTry(async function* () {
    const {memory, repository} = checked
    // Record the damage before repairing it, so that an interrupted repair is retried.
    memory.recordDamage(`checksum mismatch in ${counted(damaged.length, 'file')}`)
    const affected = mayDefer ? yield* snapshotsUsing(repository, damaged) : []
    if (affected.length > 0) {
      yield* folder.setDamagedSnapshots([...folder.damagedSnapshots(), ...affected])
      memory.damage = 'located'
      return ok()
    }

    // Verify all files before repairing, because a disk that has damaged one file may have damaged others.
    yield* repair(checked, folder, yield* folder.findDamaged(yield* folder.scan()))
    memory.damage = 'no'
    return ok()
  })
}
