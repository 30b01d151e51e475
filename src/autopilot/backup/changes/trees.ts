import {compact} from '../../../domain/compact.js'
import {memoize} from '../../../domain/memoize.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import type {FileAges} from './ages.js'
import type {Loss} from './loss.js'
import {parentOf} from './paths.js'
import type {SmallLoss} from './small-losses.js'

/** Fewer files count as everyday cleanup and editing. */
export const MIN_FILES = 10
/** If more than this many directories in a tree have lost files, the tree is reported instead. */
const MAX_SEPARATE_TREES = 5
/** One backup must lose this many files, and this share of a source directory, for a notice about scattered losses. */
const MIN_SCATTERED_FILES = 1000
const MIN_SCATTERED_SHARE = 1 / 20

const COUNTS = ['files', 'changed', 'deleted', 'old', 'lost', 'lostEarlier'] as const

/**
 * File counts of a directory:
 * - `files`: all files in the earlier backup
 * - `changed`: those that the new backup deleted or overwrote, of any age
 * - `deleted`: those that it deleted
 * - `old` and `lost`: like `files` and `changed`, but only the files that are old enough to count as lost
 * - `lostEarlier`: the unreported losses of the last 30 days
 */
type Counts = Record<(typeof COUNTS)[number], number>

/** A directory in a backup. Its counts include its subdirectories. */
export interface Tree extends Counts {
  readonly name: string
  readonly parent: Tree | undefined
  readonly children: Map<string, Tree>
  /** The counts without the subdirectories. */
  readonly own: Counts
  /** One of the changed files, if possible a lost one. */
  example: Loss | undefined
}

/**
 * Counts the files and their changes at every directory level. Avoids recursion, because paths may be very deep.
 * @returns the directories, children before their parents; the last one is the root
 */
export function tallyTrees(
  files: Iterable<FileEntry>,
  changes: Iterable<Loss>,
  earlier: readonly SmallLoss[],
  ages: FileAges,
): Tree[] {
  const root = emptyTree('', undefined)
  const trees = [root]
  const treeAt = memoize((path: string) => {
    let tree = root
    for (const name of path.split('/').filter(Boolean)) {
      let child = tree.children.get(name)
      if (child === undefined) {
        child = emptyTree(name, tree)
        tree.children.set(name, child)
        trees.push(child)
      }

      tree = child
    }

    return tree
  })
  for (const file of files) {
    const {own} = treeAt(parentOf(file.path))
    own.files++
    if (ages.isOld(file)) own.old++
  }

  for (const change of changes) {
    const tree = treeAt(parentOf(change.file.path))
    tree.example ??= change
    tree.own.changed++
    if (change.kind === 'deleted') tree.own.deleted++
    if (!ages.isLost(change)) continue
    if (tree.own.lost++ === 0) tree.example = change
    if (!ages.isOld(change.file)) tree.own.old++
  }

  for (const {count, directory, replaced = 0} of earlier) {
    const {own} = treeAt(directory)
    own.lostEarlier += count
    // Replacements only look old. Counting them as survivors would keep a slow loss below the threshold forever.
    own.old -= replaced
  }

  trees.reverse()
  for (const tree of trees) {
    add(tree, tree.own)
    if (tree.parent === undefined) continue
    if (tree.lost > 0 && tree.parent.own.lost === 0) tree.parent.example = tree.example

    tree.parent.example ??= tree.example
    add(tree.parent, tree)
  }

  return trees
}

/** True if one backup deleted or overwrote at least 10 files and half of all files, of any age. */
export function isMostlyChanged({changed, files}: Pick<Counts, 'changed' | 'files'>): boolean {
  return changed >= MIN_FILES && changed * 2 >= files
}

/**
 * Returns the directories to report: those that have lost at least 10 files and a third of their old files. If half of
 * the service has changed, files of any age count. No directory in the result contains another.
 * @param trees the result of `tallyTrees`
 */
export function damagedTrees(trees: readonly Tree[]): Tree[] {
  const countsAnyAge = isMostlyChanged(trees.at(-1)!)
  const isDamaged = (counts: Counts) => hasLostAThird(counts) || (countsAnyAge && isMostlyChanged(counts))
  const reports = new Map<Tree, Tree[]>()
  let reported: Tree[] = []
  for (const tree of trees) {
    const below = [...tree.children.values()].flatMap((child) => reports.get(child) ?? [])
    const rest = emptyCounts()
    add(rest, tree)
    for (const other of below) add(rest, other, -1)

    const standsForAll = below.length > MAX_SEPARATE_TREES || (below.length > 1 && rest.changed === rest.files)
    reported = standsForAll || isDamaged(rest) || isDamaged(tree.own) ? [tree] : below
    if (reported.length > 0) reports.set(tree, reported)
  }

  return reported
}

/**
 * Returns the directories in which one backup has lost many scattered files, as when one disk of a pool dies. Earlier
 * losses do not count, because a camera deletes as many files within days.
 * @param root the last result of `tallyTrees`
 * @param sources the paths of the source directories
 * @param damaged the result of `damagedTrees`. Losses that it covers need no other notice.
 */
export function thinnedTrees(root: Tree, sources: readonly string[], damaged: readonly Tree[]): Tree[] {
  function isUnreported(tree: Tree): boolean {
    const path = pathOf(tree)
    if (damaged.some((other) => isWithin(path, pathOf(other)))) return false

    const below = damaged.filter((other) => isWithin(pathOf(other), path))
    return tree.lost - below.reduce((sum, {lost}) => sum + lost, 0) >= MIN_FILES
  }

  return compact(sources.map((source) => findTree(root, source)))
    .filter(({files, lost}) => lost >= MIN_SCATTERED_FILES && lost >= files * MIN_SCATTERED_SHARE)
    .map((source) => deepestWithLosses(source))
    .filter((tree) => isUnreported(tree))
}

function findTree(root: Tree, path: string): Tree | undefined {
  let tree: Tree | undefined = root
  for (const name of path.split('/').filter(Boolean)) tree = tree?.children.get(name)
  return tree
}

/** Narrows a loss down to its folder. Otherwise, files that change beside a library would keep its notice open. */
function deepestWithLosses(source: Tree): Tree {
  for (let tree = source; ;) {
    const child = [...tree.children.values()].find(({lost}) => source.lost - lost < MIN_FILES)
    if (child === undefined) return tree

    tree = child
  }
}

/** True if a directory would be reported within 30 days, if it lost as many files every day as it did in this backup. */
export function mayBeSlowLoss({deleted, lost, lostEarlier, old}: Counts): boolean {
  const isOneEdit = deleted === 0 && lost + lostEarlier === 1
  return !isOneEdit && old >= MIN_FILES && lost * 100 >= old
}

export function pathOf(tree: Tree): string {
  const names: string[] = []
  for (let at = tree; at.parent !== undefined; at = at.parent) names.push(at.name)
  return `/${names.reverse().join('/')}`
}

function hasLostAThird({lost, lostEarlier, old}: Counts): boolean {
  const total = lost + lostEarlier
  return lost > 0 && total >= MIN_FILES && total * 3 >= old
}

function emptyTree(name: string, parent: Tree | undefined): Tree {
  return {name, parent, children: new Map(), own: emptyCounts(), example: undefined, ...emptyCounts()}
}

function emptyCounts(): Counts {
  return {files: 0, changed: 0, deleted: 0, old: 0, lost: 0, lostEarlier: 0}
}

function add(sum: Counts, counts: Counts, factor = 1): void {
  for (const key of COUNTS) sum[key] += counts[key] * factor
}
