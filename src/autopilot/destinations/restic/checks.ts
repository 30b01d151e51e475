import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {dailyShare} from '../../backup/catalog/read-back.js'
import type {StoredFile} from './folder.js'
import {storedBytes, type CheckedRepository} from './inspect.js'
import {check} from './read-back/packs.js'
import {creditBudget, nextRead} from './read-back/slices.js'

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
export function checkSlices(checked: CheckedRepository, today: number): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const {memory} = checked
    const isIntact = (): boolean => memory.damage === 'no'
    if (memory.checkDay === today && isIntact()) return ok()

    const rotation = creditBudget(memory.rotation, yield* shareOf(checked), today)
    memory.rotation = rotation
    let due = nextRead(rotation)
    do {
      yield* check(checked, due?.selection ?? 'none')
      if (due === undefined) break

      memory.rotation = due.after
      due = nextRead(due.after)
    } while (due !== undefined && isIntact())

    memory.checkDay = today
    return ok()
  })
}

/** Returns the share of the repository's data to verify per day. */
function shareOf(checked: CheckedRepository): ResultAsync<number, Failure> {
  const {readBack} = checked.destination.backup
  if (readBack === undefined || 'share' in readBack) return okAsync(dailyShare(readBack, 0))
  return storedBytes(checked).map((bytes) => dailyShare(readBack, bytes))
}

/**
 * Verifies the files of a local repository whose ctime has changed since the last call, and returns the damaged ones.
 * The first call only records the current state. Fails with `task-failed` after a filesystem error. Also returns the
 * failures of `check`.
 */
export function readChanged(
  checked: CheckedRepository,
  occasion: ReadTrigger,
): ResultAsync<readonly StoredFile[], Failure> {
  const {memory, repository} = checked
  const {folder} = repository
  if (folder === undefined) return okAsync([])
  return safeTry(async function* () {
    const isListing = occasion === 'listing'
    const {fileCount, readUntil} = memory.lastScan
    const files = yield* folder.scan()
    const changed = files.filter(({changedAt}) => changedAt > readUntil)
    const readsAll = memory.damagedPacks === undefined
    const bytes = (readsAll ? files : changed).reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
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
    if (damaged.length > 0) {
      const packs = damaged.filter(({kind}) => kind === 'data').map(({id}) => ({id}))
      const cause = `checksum mismatch in ${counted(damaged.length, 'file')}`
      memory.recordDamagedPacks(cause, [...(memory.damagedPacks ?? []), ...packs])
    }

    // Check a damaged repository again when its files change, because the user may have repaired it.
    const hasDamage = memory.damage !== 'no' || (isListing && memory.damagedSnapshots().size > 0)
    if (readsAll || areFilesGone || (hasDamage && changed.length > 0)) yield* check(checked, 'none', isListing)

    const newest = files.reduce((latest, {changedAt}) => Math.max(latest, Math.ceil(changedAt)), 0)
    memory.lastScan = {readUntil: newest, fileCount: packsAndIndexes.length}
    checked.unread = undefined
    return ok(damaged)
  })
}
