import {compact} from '../../../domain/compact.js'
import {mayBeWithin} from '../../core/programs/file-names.js'
import {overlaps} from '../../core/programs/paths.js'
import type {FileEntry, StoredFinding} from '../../core/state/catalog-records.js'
import {compareBackups, type Comparison, contains, hasContents, isLossOfFile} from './compare.js'
import type {InspectionContext} from './context.js'
import {MIN_AGE_MS} from './housekeeping.js'
import type {IndexedBackup, Loss} from './loss.js'
import {withoutSuffix} from './paths.js'
import {MIN_FILES} from './trees.js'
import {pathOfSubject} from './wording.js'

/** Returns the notices about files that the new backup ends. */
export function endedNotices(notices: readonly StoredFinding[], context: InspectionContext): StoredFinding[] {
  const ended: StoredFinding[] = []
  for (const notice of notices.toSorted((a, b) => a.openedAt - b.openedAt)) {
    if (areFilesBack(notice, context) || holdsOnlyDamage(notice, ended, context)) ended.push(notice)
  }

  return ended
}

/**
 * True if a notice is about the damaged versions from earlier losses that have ended, as after an attack on two nights.
 * Left open, it would make restores choose those versions. Other losses, such as a ransom note, must be too few for a
 * notice of their own.
 */
function holdsOnlyDamage(notice: StoredFinding, ended: readonly StoredFinding[], context: InspectionContext): boolean {
  const {holds = [], subject} = notice
  if (holds.length === 0 || ended.length === 0) return false

  const tree = pathOfSubject(subject)
  return holds.every((hold) => {
    const held = context.comparisonWith(hold)
    if (held === undefined) return false

    const damageTests = ended.map((earlier) => damageTest(earlier, held.earlier, context))
    const losses = held.losses.filter(({file}) => mayBeWithin(file.path, tree))
    const others = losses.filter(({file}) => !damageTests.some((isDamaged) => isDamaged(file)))
    return others.length < MIN_FILES && others.length * 3 < losses.length
  })
}

/** Returns a predicate for the files of a later backup that took the place of those that a notice reported as lost. */
function damageTest(
  {holds = [], openedAt, subject}: StoredFinding,
  later: IndexedBackup,
  {comparisonWith}: InspectionContext,
): (file: FileEntry) => boolean {
  const tree = pathOfSubject(subject)
  const backups = compact(holds.filter(({time}) => time < later.time).map((hold) => comparisonWith(hold)?.earlier))
  return ({modifiedAt = 0, path}) => {
    // A version that was written after the report may be the user's work.
    if (!mayBeWithin(path, tree) || modifiedAt * 1000 > openedAt) return false

    const unsuffixed = withoutSuffix(path)
    return backups.some(({files}) => files.has(path) || (files.has(unsuffixed) && !later.files.has(unsuffixed)))
  }
}

/** True if the new backup has the files again that the backups held by a notice have in its folder. */
function areFilesBack(notice: StoredFinding, context: InspectionContext): boolean {
  const {holds = [], subject} = notice
  const tree = pathOfSubject(subject)
  // If the folder has become volatile, the comparison says nothing about it.
  if (holds.length === 0 || context.isSkipped(tree)) return false
  return holds.every((hold) => {
    const comparison = context.comparisonWith(hold)
    return comparison !== undefined && hasFilesOf(comparison, notice, context)
  })
}

function hasFilesOf(held: Comparison, {code, subject}: StoredFinding, context: InspectionContext): boolean {
  const {isRestored, isSkipped, previous} = context
  const tree = pathOfSubject(subject)
  const files = held.earlier.files.filter(
    (file) => mayBeWithin(file.path, tree) && hasContents(file) && !isSkipped(file.path),
  )
  const losses = held.losses.filter(({file}) => mayBeWithin(file.path, tree))
  const isSmallShare = (count: number) => count === 0 || count * 3 < files.length

  // The restore brought everything back, and the usual rules judge what has changed since. But they excuse repeated
  // corruption, and a folder that is emptied repeatedly.
  if (isRestored && previous?.run === held.earlier.run) {
    return !losses.some(({kind}) => kind === 'corrupted') && isSmallShare(losses.filter(isLossOfFile).length)
  }

  if (hasOnlyRegrown(held, tree, context)) return false
  // Writing to a corrupted file does not repair it.
  if (code === 'files-corrupted' && losses.length > 0) return false
  if (losses.length >= MIN_FILES || !isSmallShare(losses.length)) return false
  if (!losses.every((loss) => isInUse(loss, held.earlier, context))) return false

  const inUse = new Set(losses.map(({file}) => file.path))
  const isSettled = (file: FileEntry) => inUse.has(file.path) || held.hasSameContents(file)
  const hasChecksum = (file: FileEntry) => file.sha256 !== undefined
  if (files.every(isSettled) || (files.every(hasChecksum) && context.files!.filter(hasContents).every(hasChecksum))) {
    return true
  }

  // The other files may only look restored, because some damage keeps a file's size and time. Count them as restored
  // only if the previous backup still showed a loss.
  const latest = previousFiles(context)
  if (latest === undefined || code === 'files-corrupted') return false

  const before = compareBackups(held.earlier, latest, {isSkipped, written: context.written})
  return before.losses.some(({file}) => mayBeWithin(file.path, tree) && !inUse.has(file.path))
}

/** True if a store in a folder lacks files of a held backup, and none came back. Its new files do not replace them. */
function hasOnlyRegrown(held: Comparison, tree: string, context: InspectionContext): boolean {
  const isHere = ({file}: Loss) => mayBeWithin(file.path, tree)
  if (held.lossesWithTidied.filter(isHere).length === held.losses.filter(isHere).length) return false
  if (context.restores.some(({path}) => overlaps(tree, path))) return false

  const latest = previousFiles(context)
  const isBack = (file: FileEntry) => latest !== undefined && !contains(latest, file) && held.hasSameContents(file)
  return !held.earlier.files.values().some((file) => mayBeWithin(file.path, tree) && hasContents(file) && isBack(file))
}

/**
 * True for a file such as a log, which will never equal its held version again: it was in use before the loss, has not
 * shrunk, and has changed again since the previous backup.
 */
function isInUse({file, kind}: Loss, held: IndexedBackup, context: InspectionContext): boolean {
  const {modifiedAt = 0, path, sizeBytes = 0} = file
  const current = context.files?.get(path)
  const latest = previousFiles(context)
  if (kind !== 'overwritten' || current === undefined || latest === undefined || latest.time <= held.time) return false

  const wasInUse = held.time - modifiedAt * 1000 < MIN_AGE_MS
  return wasInUse && (current.sizeBytes ?? 0) >= sizeBytes && !contains(latest, current)
}

/**
 * Returns a predicate for the paths whose damaged version has given way to the one that a notice holds, which is no
 * loss. The damaged version may have had a suffix, as in `x.jpg.locked`.
 * @param isResolved true if all files of the notice are back
 */
export function repairTest(
  {holds = [], subject}: StoredFinding,
  isResolved: boolean,
  context: InspectionContext,
): (path: string) => boolean {
  const tree = pathOfSubject(subject)
  const latest = previousFiles(context)
  // A comparison with the held backup itself involves no damaged versions.
  const comparisons = compact(holds.filter(({run}) => run !== latest?.run).map((hold) => context.comparisonWith(hold)))
  const isRepaired = (path: string, {earlier, hasSameContents}: Comparison): boolean => {
    const original = earlier.files.get(path) ?? earlier.files.get(withoutSuffix(path))
    if (original === undefined) return false

    const tookItsPlace = original.path === path || latest?.files.has(original.path) === false
    return isResolved || (tookItsPlace && hasSameContents(original))
  }

  return (path) => mayBeWithin(path, tree) && comparisons.some((comparison) => isRepaired(path, comparison))
}

function previousFiles({comparisonWith, previous}: InspectionContext): IndexedBackup | undefined {
  return previous && comparisonWith(previous)?.earlier
}
