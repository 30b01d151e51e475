import type {FileEntry} from '../../core/state/catalog-records.js'
import {findStores, storeOf, StoreSizes} from '../../core/stores.js'
import {isNumbered} from './equal-names.js'
import type {FileTable} from './file-table.js'
import {withoutHousekeeping} from './housekeeping.js'
import {type IndexedBackup, type Loss, LOSS_KINDS} from './loss.js'
import {hashOf, typeOf, withoutSuffix} from './paths.js'
import type {RowSelection} from './selection.js'

/** A file counts as truncated if it shrinks below this fraction of its size. Vacuuming a database shrinks it less. */
const TRUNCATED_SHARE = 0.25
/**
 * A file below this size counts as truncated only if it becomes empty, because small lock and state files often shrink.
 */
const MIN_TRUNCATED_BYTES = 1024
/**
 * Matches rotated logs such as `access.log.2.gz`. Rotation reuses their names, so their contents may change arbitrarily.
 */
const ROTATED = /\.\d{1,3}(?:\.(?:gz|xz|zst|bz2))?$/

export interface Comparison {
  readonly earlier: IndexedBackup
  readonly losses: RowSelection<Loss>
  /** Like `losses`, but with the files that a store or an application seems to have tidied up. */
  readonly lossesWithTidied: RowSelection<Loss>
  /** The files that were added or changed since the earlier backup. */
  readonly arrivals: RowSelection<FileEntry>
  /** True if a file of the earlier backup is known to be unchanged at its path. Its size and time do not prove that. */
  readonly hasSameContents: (file: FileEntry) => boolean
}

/** True if a file has data of its own. Empty files have none, and a hard link's data is listed under another path. */
export function hasContents(file: FileEntry): boolean {
  return file.type === 'file' && file.sizeBytes !== 0
}

export function isLossOfFile({kind}: Loss): boolean {
  return kind === 'deleted' || kind === 'truncated'
}

/** True if the backup contains this file with the same contents. */
export function contains(backup: IndexedBackup, file: FileEntry): boolean {
  const other = backup.files.get(file.path)
  return other !== undefined && isSame(file, other)
}

interface CompareOptions {
  /** The paths of changed files, for backups without checksums. By default, sizes and modification times are compared. */
  readonly modified?: Pick<ReadonlySet<string>, 'has'> | undefined
  /** Selects the paths to leave out. A file that moves to such a path, as into the trash, counts as deleted. */
  readonly isSkipped: (path: string) => boolean
  /** The mounts that containers write to. */
  readonly written: readonly string[]
}

/** Compares two backups, and lists the files that were deleted or overwritten in between. Moved and tidied files do not count. */
export function compareBackups(earlier: IndexedBackup, current: IndexedBackup, options: CompareOptions): Comparison {
  const {isSkipped, modified, written} = options
  const isKept = (before: FileEntry | undefined, after: FileEntry | undefined): boolean => {
    if (before === undefined || after === undefined) return false
    if (after.type === 'link') return true
    if (modified === undefined || haveChecksums(before, after) || isNumbered(before.path)) return isSame(before, after)
    return !modified.has(before.path) && before.sizeBytes === after.sizeBytes
  }

  const departures = earlier.files.changedFrom(
    current.files,
    modified,
    (file, after) => hasContents(file) && !isKept(file, after) && !isSkipped(file.path),
  )
  const arrivals = current.files.changedFrom(
    earlier.files,
    modified,
    (file, before) => hasContents(file) && !isKept(before, file) && !isSkipped(file.path),
  )
  const lost = withoutMoved(departures, arrivals, earlier)
  const kinds = new Uint8Array(earlier.files.store.rowCount)
  for (const {file, row} of lost.map((file, row) => ({file, row}))) {
    kinds[row] = LOSS_KINDS.indexOf(kindOfLoss(file, earlier, current))
  }

  const lossesWithTidied = lost.map((file, row) => ({file, kind: LOSS_KINDS[kinds[row]!]!}))
  const untidied = withoutTidied(lossesWithTidied, arrivals, earlier, current)
  const losses = withoutHousekeeping(untidied, {arrivals, current, earlier, written})
  const hasSameContents = (file: FileEntry): boolean => {
    const after = current.files.get(file.path)
    return after !== undefined && (modified !== undefined || haveChecksums(file, after)) && isKept(file, after)
  }

  return {earlier, losses, lossesWithTidied, arrivals, hasSameContents}
}

/**
 * Leaves out the files that were deleted inside a store which both backups have, and which has kept enough of its
 * bytes. A file that reappears with an added suffix stays a loss, because ransomware renames files that way.
 */
function withoutTidied(
  losses: RowSelection<Loss>,
  arrivals: RowSelection<FileEntry>,
  earlier: IndexedBackup,
  current: IndexedBackup,
): RowSelection<Loss> {
  const before = losses.some(({kind}) => kind === 'deleted') ? storeSizes(earlier.files) : undefined
  if (before === undefined || before.stores.size === 0) return losses

  const after = storeSizes(current.files)
  const intact = new Set([...after.stores.keys()].filter((folder) => after.hasKeptEnough(folder, before)))
  const isInStore = ({path}: FileEntry): boolean => storeOf(path, intact) !== undefined
  const renamed = new Set(arrivals.filter(isInStore).map(({path}) => withoutSuffix(path)))
  return losses.filter(({file, kind}) => kind !== 'deleted' || !isInStore(file) || renamed.has(file.path))
}

function storeSizes(files: FileTable): StoreSizes {
  const sizes = new StoreSizes(findStores(files))
  for (const {path, sizeBytes = 0} of sizes.stores.size === 0 ? [] : files.values()) sizes.add(path, sizeBytes)
  return sizes
}

function withoutMoved(
  departures: RowSelection<FileEntry>,
  arrivals: RowSelection<FileEntry>,
  earlier: IndexedBackup,
): RowSelection<FileEntry> {
  if (departures.length === 0 || arrivals.length === 0) return departures

  const useChecksums = [departures, arrivals].every((files) => files.every((file) => file.sha256 !== undefined))
  // A renamed file counts as moved, not lost, only if its extension stays the same. People keep the extension when they
  // rename a file, whereas ransomware changes it.
  const keyOf = (file: FileEntry) =>
    useChecksums ? file.sha256! : `${file.sizeBytes} ${file.modifiedAt} ${typeOf(file.path)}`
  // Moved files are recognized by their size and modification time, but ransomware can preserve both. So it does not
  // count as a move if x.jpg was overwritten or became x.jpg.locked.
  const mayBeEncrypted = (file: FileEntry): boolean => {
    const original = earlier.files.get(file.path) ?? earlier.files.get(withoutSuffix(file.path))
    return original !== undefined && hasSameMetadata(original, file)
  }

  // Detect moved files by matching new files with deleted ones. To save memory, a Bloom filter first discards new files
  // that cannot match.
  const mayHaveDeparted = bloomFilter(departures, keyOf)
  const unclaimed = new Map<string, number>()
  for (const file of arrivals) {
    const key = keyOf(file)
    if (mayHaveDeparted(key) && (useChecksums || !mayBeEncrypted(file))) {
      unclaimed.set(key, (unclaimed.get(key) ?? 0) + 1)
    }
  }

  return departures.filter((file) => {
    const key = keyOf(file)
    const count = unclaimed.get(key) ?? 0
    if (count > 0) unclaimed.set(key, count - 1)
    return count === 0
  })
}

/**
 * Returns a function that tests whether any of the files has a given key. It uses a Bloom filter, so about one in eight
 * absent keys is reported as present.
 */
function bloomFilter(files: RowSelection<FileEntry>, keyOf: (file: FileEntry) => string): (key: string) => boolean {
  const slots = new Uint8Array(files.length * 8)
  const slotOf = (key: string) => hashOf(key) % slots.length
  for (const file of files) slots[slotOf(keyOf(file))] = 1
  return (key) => slots[slotOf(key)] === 1
}

function kindOfLoss(before: FileEntry, earlier: IndexedBackup, current: IndexedBackup): Loss['kind'] {
  const after = current.files.get(before.path)
  if (after === undefined) return 'deleted'

  const {sizeBytes = 0, modifiedAt} = before
  const isRotatedLog = ROTATED.test(before.path) && current.files.has(before.path.replace(ROTATED, ''))
  const hasCollapsed = sizeBytes >= MIN_TRUNCATED_BYTES && (after.sizeBytes ?? sizeBytes) < sizeBytes * TRUNCATED_SHARE
  if (after.sizeBytes === 0 || (hasCollapsed && !isRotatedLog)) return 'truncated'
  if (isRotatedLog || modifiedAt === undefined || !hasSameMetadata(before, after)) return 'overwritten'

  // Changed contents with an unchanged modification time normally mean corruption. Files that were in use during the
  // earlier backup are an exception: two writes within one second get the same timestamp. This test relies on the
  // host's clock being correct.
  const wasInUse = modifiedAt >= Math.floor(earlier.time / 1000) && modifiedAt <= current.time / 1000
  // The backup of an SQLite database includes the changes in its write-ahead log. So its contents can change although
  // the database file's modification time stays the same.
  return wasInUse || current.files.has(`${before.path}-wal`) ? 'overwritten' : 'corrupted'
}

function isSame(a: FileEntry, b: FileEntry): boolean {
  return haveChecksums(a, b) ? a.sha256 === b.sha256 : hasSameMetadata(a, b)
}

function haveChecksums(a: FileEntry, b: FileEntry): boolean {
  return a.sha256 !== undefined && b.sha256 !== undefined
}

function hasSameMetadata(a: FileEntry, b: FileEntry): boolean {
  return a.sizeBytes === b.sizeBytes && a.modifiedAt === b.modifiedAt
}
