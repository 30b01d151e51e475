import {memoize} from '../../../domain/memoize.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {isGone, type Loss} from './compare.js'
import {parentOf} from './paths.js'

/**
 * The minimum numbers of deleted and of overwritten files for a data loss alert. Anything less counts as everyday
 * cleanup and editing.
 */
const MIN_GONE_FILES = 5
const MIN_OVERWRITTEN_FILES = 8
/**
 * A directory normally triggers a data loss alert when it loses a third of its files. If it loses at least this many
 * files, a quarter is enough.
 */
const MANY_FILES = 25
/** If more than this many subdirectories have lost many files, their parent directory is reported instead. */
const MAX_SEPARATE_TREES = 2

export interface Tally {
  total: number
  /** Number of files that were deleted, truncated or overwritten. */
  lost: number
  /** Number of files that were deleted or truncated. */
  gone: number
}

/**
 * A directory in a backup, with counts of its total and lost files, including subdirectories. A critical file, such as
 * a database, is counted separately as if it were a directory.
 */
export interface Tree extends Tally {
  readonly name: string
  readonly parent: Tree | undefined
  readonly children: Map<string, Tree>
  /** The file counts of this directory alone, without its subdirectories. */
  readonly own: Tally
  isVital: boolean
}

/**
 * Counts the total and lost files at every directory level. Avoids recursion, because paths may be very deep.
 * @param vital critical paths, such as databases, whose loss is reported even if it is only one file
 * @returns the directories, children before their parents; the last one is the root
 */
export function tallyTrees(files: Iterable<FileEntry>, losses: Iterable<Loss>, vital: ReadonlySet<string>): Tree[] {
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
  const tallyOf = ({path}: FileEntry): Tally => treeAt(vital.has(path) ? path : parentOf(path)).own
  for (const path of vital) treeAt(path).isVital = true
  for (const file of files) tallyOf(file).total++
  for (const loss of losses) add(tallyOf(loss.file), {total: 0, lost: 1, gone: isGone(loss) ? 1 : 0})
  trees.reverse()
  for (const tree of trees) {
    add(tree, tree.own)
    if (tree.parent !== undefined) add(tree.parent, tree)
  }
  return trees
}

/**
 * Returns the directories to report as having lost many files. The list is kept short, and no directory in it contains
 * another.
 */
export function damagedTrees(trees: readonly Tree[]): string[] {
  const reports = new Map<Tree, Tree[]>()
  let reported: Tree[] = []
  for (const tree of trees) {
    const below = [...tree.children.values()].flatMap((child) => reports.get(child) ?? [])
    reported = explainsLoss(tree, below) ? [tree] : below
    if (reported.length > 0) reports.set(tree, reported)
  }
  return reported.map((tree) => pathOf(tree))
}

function explainsLoss(tree: Tree, below: readonly Tree[]): boolean {
  if (below.length > MAX_SEPARATE_TREES || isLargeLoss(tree.own)) return true
  const rest = {total: tree.total, lost: tree.lost, gone: tree.gone}
  for (const {total, lost, gone} of below) add(rest, {total: -total, lost: -lost, gone: -gone})
  if (below.length === 0) return tree.isVital || isLargeLoss(rest)
  if (rest.total === 0) return below.length > 1
  // If files are also disappearing from the rest of this folder, report the whole folder now. Otherwise, each subfolder
  // would soon trigger its own alert.
  const isSpreading = rest.lost >= MIN_GONE_FILES && rest.lost * 10 >= rest.total
  return isSpreading || rest.gone * 2 > rest.total
}

function isLargeLoss({total, lost, gone}: Tally): boolean {
  if (gone < MIN_GONE_FILES && lost < MIN_OVERWRITTEN_FILES) return false
  return lost * (lost >= MANY_FILES ? 4 : 3) >= total
}

function pathOf(tree: Tree): string {
  const names: string[] = []
  for (let at = tree; at.parent !== undefined; at = at.parent) names.push(at.name)
  return `/${names.reverse().join('/')}`
}

function emptyTree(name: string, parent: Tree | undefined): Tree {
  const own = {total: 0, lost: 0, gone: 0}
  return {name, parent, children: new Map(), own, total: 0, lost: 0, gone: 0, isVital: false}
}

function add(sum: Tally, {total, lost, gone}: Tally): void {
  sum.total += total
  sum.lost += lost
  sum.gone += gone
}
