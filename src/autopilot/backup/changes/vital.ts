import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {type Comparison, isGone} from './compare.js'
import {nameOf, withoutNumbers} from './paths.js'
import type {RowSelection} from './selection.js'

const DATABASE = /(?:^|\.)(?:db3?|sqlite3?|kdbx|mdb|sql|dump)(?:\.(?:gz|xz|zst|bz2))?$/i
const MIN_DATABASE_BYTES = 1024
/**
 * A backed-up folder with at most this many files counts as small. In a small folder, even one lost file triggers an
 * alert if it held most of the data.
 */
const MAX_SMALL_COMPONENT_FILES = 10

/**
 * Returns the paths whose loss deserves an alert even if few files are affected:
 * - a database's main file
 * - a small folder that lost most of its files
 * - a file that made up most of a small folder's size
 * @param files the earlier backup's files
 * @param roots the backed-up paths of the service
 */
export function criticalFileLosses(
  {losses, arrivals}: Comparison,
  files: RowSelection<FileEntry>,
  roots: readonly string[],
): Set<string> {
  const vital = new Set<string>()
  if (!losses.some((loss) => isGone(loss))) return vital
  // Searching for a deleted file's replacement is slow, so do it only for databases and for files in small folders.
  const smallRoots = roots
    .map((root) => ({root, all: files.filter(({path}) => isWithin(path, root))}))
    .filter(({all}) => all.length <= MAX_SMALL_COMPONENT_FILES)
  const candidates = losses
    .filter(
      (loss) => isGone(loss) && (isDatabase(loss.file) || smallRoots.some(({root}) => isWithin(loss.file.path, root))),
    )
    .map(({file}) => file)
  const gone = withoutReplaced([...candidates], arrivals)

  let largestDatabase = 0
  for (const file of files) if (isDatabase(file)) largestDatabase = Math.max(largestDatabase, sizeOf(file))
  for (const file of gone) {
    if (isDatabase(file) && sizeOf(file) * 10 >= largestDatabase) vital.add(file.path)
  }
  for (const {root, all} of smallRoots) {
    const goneHere = gone.filter(({path}) => isWithin(path, root))
    const bytes = [...all].reduce((sum, file) => sum + sizeOf(file), 0)
    const mainFile = goneHere.find((file) => sizeOf(file) >= MIN_DATABASE_BYTES && sizeOf(file) * 2 > bytes)
    if (goneHere.length * 2 > all.length) vital.add(root)
    else if (mainFile !== undefined) vital.add(mainFile.path)
  }
  return vital
}

/**
 * Filters out deleted files that have a replacement, such as yesterday's database dump. A replacement is a new file of
 * similar size whose name differs only in its numbers.
 */
function withoutReplaced(gone: readonly FileEntry[], arrivals: Iterable<FileEntry>): FileEntry[] {
  if (gone.length === 0) return []
  const largest = new Map(gone.map((file) => [withoutNumbers(file.path), -1]))
  for (const file of arrivals) {
    const series = withoutNumbers(file.path)
    const size = largest.get(series)
    if (size !== undefined) largest.set(series, Math.max(size, sizeOf(file)))
  }
  return gone.filter((file) => largest.get(withoutNumbers(file.path))! * 2 < sizeOf(file))
}

function isDatabase(file: FileEntry): boolean {
  const name = nameOf(file.path)
  return sizeOf(file) >= MIN_DATABASE_BYTES && DATABASE.test(name) && name !== 'Thumbs.db'
}

function sizeOf(file: FileEntry): number {
  return file.sizeBytes ?? 0
}
