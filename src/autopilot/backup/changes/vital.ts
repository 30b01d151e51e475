import {counted} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry, FindingDraft} from '../../core/state/catalog-records.js'
import type {FileAges} from './ages.js'
import {type Comparison, isLossOfFile} from './compare.js'
import {pathsOf} from './components.js'
import type {InspectionContext} from './context.js'
import type {Loss} from './loss.js'
import {isWithinAny, baseNameOf, parentOf, typeOf, withoutNumbers} from './paths.js'
import {MIN_EMPTIED_ROWS} from './rows.js'
import type {RowSelection} from './selection.js'

const DATABASE = /(?:^|\.)(?:db3?|sqlite3?|kdbx|mdb|sql|dump)(?:\.(?:gz|xz|zst|bz2))?$/i
const KEPT_IN_SERIES = /\.(?:sql|dump|bak|tar|tgz|log)(?:\.(?:gz|xz|zst|bz2))?$/i
const MIN_DATABASE_BYTES = 1024
/**
 * A backed-up folder with at most this many files counts as small. In a small folder, even one lost file triggers an
 * alert if it held most of the data.
 */
const MAX_SMALL_COMPONENT_FILES = 10
/** In a small folder, fewer overwritten old files count as editing. */
const MIN_OVERWRITTEN_FILES = 3
/** One backup gets at most this many notices about single files. All of them hold the same backup. */
const MAX_SINGLE_FILES = 5

export interface VitalLoss {
  readonly path: string
  /** What happened to the path, such as `was deleted`. */
  readonly what: string
  readonly loss?: FindingDraft['loss']
}

/**
 * Returns the losses that deserve a notice even if few files are affected:
 * - a database's main file
 * - a small source directory that lost most of its files, or one of any size that is now empty
 * - a file that made up most of a small source directory's size
 * @param files the earlier backup's files
 */
export function vitalLosses(
  changes: Comparison,
  files: RowSelection<FileEntry>,
  ages: FileAges,
  {components, earlier, previous, roots}: InspectionContext,
): VitalLoss[] {
  const {losses} = changes
  const isLost = (loss: Loss) => isLossOfFile(loss) || ages.isLost(loss)
  if (!losses.some(isLost)) return []

  const known = (previous?.components ?? []).filter(({database}) => (database?.rows ?? 0) >= MIN_EMPTIED_ROWS)
  const isKnownDatabase = ({path}: FileEntry) => known.some(({name}) => name === path)
  const emptied = components.flatMap((component) => (component.files === 0 ? pathsOf(component) : []))
  const smallRoots = roots
    .map((root) => ({root, all: files.filter(({path}) => isWithin(path, root))}))
    .filter(({all, root}) => all.length <= MAX_SMALL_COMPONENT_FILES || emptied.includes(root))
  // Searching for a deleted file's replacement is slow, so do it only for databases and for files in small folders.
  const isCandidate = (file: FileEntry) =>
    isDatabase(file) || isKnownDatabase(file) || smallRoots.some(({root}) => isWithin(file.path, root))
  // A database that has only shrunk is judged by its rows, if they were counted.
  const hasRows = ({path}: FileEntry) =>
    components.some(({database, name}) => name === path && database?.rows !== undefined)
  const candidates = losses.filter((loss) => isLossOfFile(loss) && isCandidate(loss.file) && !hasRows(loss.file))
  const gone = withoutReplaced([...candidates], changes)

  let largestDatabase = 0
  for (const file of gone.length === 0 ? [] : files) {
    if (isDatabase(file)) largestDatabase = Math.max(largestDatabase, sizeOf(file))
  }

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
    const overwritten = losses.filter(
      (loss) => !isLossOfFile(loss) && isLost(loss) && isWithin(loss.file.path, root),
    ).length
    const lost = goneHere.length + (overwritten >= MIN_OVERWRITTEN_FILES ? overwritten : 0)
    const deleted = goneHere.filter(({kind}) => kind === 'deleted').length
    const bytes = [...all].reduce((sum, file) => sum + sizeOf(file), 0)
    const mainFile = goneHere.find(({file}) => sizeOf(file) >= MIN_DATABASE_BYTES && sizeOf(file) * 2 > bytes)
    if (lost * 2 > all.length && all.length > 1) {
      folders.push({
        path: root,
        what: `lost ${lost} of ${counted(all.length, 'file')}`,
        loss: {files: lost, how: deleted === lost ? 'lost' : 'deleted or overwritten'},
      })
    } else if (lost * 2 > all.length) {
      vital.add(goneHere[0]!)
    } else if (mainFile !== undefined) {
      vital.add(mainFile)
    }
  }

  const reported = folders.map(({path}) => path)
  const singles = [...vital].filter(({file}) => !isWithinAny(file.path, reported)).map((loss) => singleLoss(loss))
  return [...folders, ...singles.slice(0, MAX_SINGLE_FILES)]
}

function singleLoss({file, kind}: Loss): VitalLoss {
  if (kind !== 'deleted') return {path: file.path, what: 'lost most of its contents'}

  // A database does not come back as a missing file.
  return {path: file.path, what: 'was deleted', loss: isDatabase(file) ? undefined : {files: 1, how: 'lost'}}
}

/** Leaves out the dumps, archives and logs that were replaced by a new one. That is no loss at any age. */
export function withoutRotated(changes: Comparison): Comparison {
  const {losses} = changes
  const candidates = [...losses.filter(({file, kind}) => kind === 'deleted' && KEPT_IN_SERIES.test(file.path))]
  const rotated = new Set(candidates.map(({file}) => file.path))
  for (const {file} of withoutReplaced(candidates, changes)) rotated.delete(file.path)
  return rotated.size === 0 ? changes : {...changes, losses: losses.filter(({file}) => !rotated.has(file.path))}
}

/**
 * Filters out deleted files that have a replacement, such as yesterday's database dump. A replacement is a new file of
 * the same type and at least half the size, in the same or a similar folder. It replaces only one file.
 */
function withoutReplaced(gone: readonly Loss[], {arrivals, earlier}: Comparison): Loss[] {
  if (gone.length === 0) return []

  const seriesOf = ({path}: FileEntry) => `${withoutNumbers(parentOf(path))}/${typeOf(path)}`
  const sizes = new Map(gone.map(({file}): [string, number[]] => [seriesOf(file), []]))
  for (const file of arrivals) if (!earlier.files.has(file.path)) sizes.get(seriesOf(file))?.push(sizeOf(file))
  return gone.filter(({file, kind}) => {
    const unused = sizes.get(seriesOf(file))!
    const index = kind === 'deleted' ? unused.findIndex((size) => size * 2 >= sizeOf(file)) : -1
    if (index !== -1) unused.splice(index, 1)
    return index === -1
  })
}

function isDatabase(file: FileEntry): boolean {
  const name = baseNameOf(file.path)
  return sizeOf(file) >= MIN_DATABASE_BYTES && DATABASE.test(name) && name !== 'Thumbs.db'
}

function sizeOf(file: FileEntry): number {
  return file.sizeBytes ?? 0
}
