import {counted} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import type {FileAges} from './ages.js'
import {type Comparison, isGone, type Loss} from './compare.js'
import {pathsOf} from './components.js'
import type {InspectionContext} from './context.js'
import {isWithinAny, nameOf, withoutNumbers} from './paths.js'
import {MIN_EMPTIED_ROWS} from './rows.js'
import type {RowSelection} from './selection.js'

const DATABASE = /(?:^|\.)(?:db3?|sqlite3?|kdbx|mdb|sql|dump)(?:\.(?:gz|xz|zst|bz2))?$/i
const MIN_DATABASE_BYTES = 1024
/**
 * A backed-up folder with at most this many files counts as small. In a small folder, even one lost file triggers an
 * alert if it held most of the data.
 */
const MAX_SMALL_COMPONENT_FILES = 10
/** One backup gets at most this many notices about single files. All of them hold the same backup. */
const MAX_SINGLE_FILES = 5

export interface VitalLoss {
  readonly path: string
  /** What happened to the path, such as `was deleted`. */
  readonly what: string
}

/**
 * Returns the losses that deserve a notice even if few files are affected:
 * - a database's main file
 * - a small source directory that lost most of its files
 * - a file that made up most of a small source directory's size
 * @param files the earlier backup's files
 */
export function vitalLosses(
  {losses, arrivals}: Comparison,
  files: RowSelection<FileEntry>,
  ages: FileAges,
  {components, earlier, previous, roots}: InspectionContext,
): VitalLoss[] {
  if (!losses.some((loss) => isGone(loss))) return []
  const known = (previous?.components ?? []).filter(({database}) => (database?.rows ?? 0) >= MIN_EMPTIED_ROWS)
  const isKnownDatabase = ({path}: FileEntry) => known.some(({name}) => name === path)
  const smallRoots = roots
    .map((root) => ({root, all: files.filter(({path}) => isWithin(path, root))}))
    .filter(({all}) => all.length <= MAX_SMALL_COMPONENT_FILES)
  // Searching for a deleted file's replacement is slow, so do it only for databases and for files in small folders.
  const isCandidate = (file: FileEntry) =>
    isDatabase(file) || isKnownDatabase(file) || smallRoots.some(({root}) => isWithin(file.path, root))
  // A database that has only shrunk is judged by its rows, if they were counted.
  const hasRows = ({path}: FileEntry) =>
    components.some(({database, name}) => name === path && database?.rows !== undefined)
  const candidates = losses.filter((loss) => isGone(loss) && isCandidate(loss.file) && !hasRows(loss.file))
  const gone = withoutReplaced([...candidates], arrivals)
  if (gone.length === 0) return []

  let largestDatabase = 0
  for (const file of files) if (isDatabase(file)) largestDatabase = Math.max(largestDatabase, sizeOf(file))
  const vital = new Set(
    gone.filter(({file}) => isKnownDatabase(file) || (isDatabase(file) && sizeOf(file) * 10 >= largestDatabase)),
  )
  const folders: VitalLoss[] = []
  for (const {root, all} of smallRoots) {
    // New files come and go in a folder that is empty at times, such as an inbox.
    const isInbox = earlier.some(({components = []}) =>
      components.some((component) => component.files === 0 && pathsOf(component).includes(root)),
    )
    const goneHere = gone.filter((loss) => isWithin(loss.file.path, root) && (!isInbox || ages.isLost(loss)))
    const bytes = [...all].reduce((sum, file) => sum + sizeOf(file), 0)
    const mainFile = goneHere.find(({file}) => sizeOf(file) >= MIN_DATABASE_BYTES && sizeOf(file) * 2 > bytes)
    if (goneHere.length * 2 > all.length && all.length > 1)
      folders.push({path: root, what: `lost ${goneHere.length} of ${counted(all.length, 'file')}`})
    else if (goneHere.length * 2 > all.length) vital.add(goneHere[0]!)
    else if (mainFile !== undefined) vital.add(mainFile)
  }

  const reported = folders.map(({path}) => path)
  const singles = [...vital].filter(({file}) => !isWithinAny(file.path, reported)).map((loss) => singleLoss(loss))
  return [...folders, ...singles.slice(0, MAX_SINGLE_FILES)]
}

function singleLoss({file, kind}: Loss): VitalLoss {
  return {path: file.path, what: kind === 'deleted' ? 'was deleted' : 'lost most of its contents'}
}

/**
 * Filters out deleted files that have a replacement, such as yesterday's database dump. A replacement is a new file of
 * similar size whose name differs only in its numbers.
 */
function withoutReplaced(gone: readonly Loss[], arrivals: Iterable<FileEntry>): Loss[] {
  if (gone.length === 0) return []
  const largest = new Map(gone.map(({file}) => [withoutNumbers(file.path), -1]))
  for (const file of arrivals) {
    const series = withoutNumbers(file.path)
    const size = largest.get(series)
    if (size !== undefined) largest.set(series, Math.max(size, sizeOf(file)))
  }
  return gone.filter(({file}) => largest.get(withoutNumbers(file.path))! * 2 < sizeOf(file))
}

function isDatabase(file: FileEntry): boolean {
  const name = nameOf(file.path)
  return sizeOf(file) >= MIN_DATABASE_BYTES && DATABASE.test(name) && name !== 'Thumbs.db'
}

function sizeOf(file: FileEntry): number {
  return file.sizeBytes ?? 0
}
