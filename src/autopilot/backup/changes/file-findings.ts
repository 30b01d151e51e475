import {counted} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry, FindingDraft, Hold} from '../../core/state/catalog-records.js'
import {type Comparison, contains, hasContents, isGone, type Loss} from './compare.js'
import {commonTree, parentOf, withoutNumbers} from './paths.js'
import type {RowSelection} from './selection.js'
import {damagedTrees, tallyTrees} from './trees.js'
import {criticalFileLosses} from './vital.js'
import {holdOf, pathOfSubject, quotedPath, restoreCommand, subjectSince} from './wording.js'

/**
 * The maximum number of backups that one "lost files" alert can protect from pruning. If more need protection, a new
 * alert is opened.
 */
const MAX_HOLDS = 4

export interface FileContext {
  readonly service: string
  /** The backed-up paths of the service that are expected to contain files. */
  readonly roots: readonly string[]
  readonly comparisonWith: (hold: Hold) => Comparison | undefined
  /** True if a file should be ignored when the new backup is compared with the backup `earlier`. */
  readonly isIgnored: (path: string, earlier: Hold) => boolean
  readonly isRoutine: (loss: Loss) => boolean
}

/**
 * Returns the lost files that still need to be reported. Omits files that are ignored, routinely deleted, or covered by
 * an earlier alert.
 */
export function unexplainedLosses(
  comparison: Comparison,
  findings: readonly FindingDraft[],
  {comparisonWith, isIgnored, isRoutine}: FileContext,
): Comparison {
  const held = findings.map(({subject, holds = []}) => ({
    tree: pathOfSubject(subject),
    backups: holds.flatMap((hold) => comparisonWith(hold)?.earlier ?? []),
  }))
  const isHeld = ({file}: Loss) =>
    held.some(({tree, backups}) => isWithin(file.path, tree) && backups.some((backup) => contains(backup, file)))
  const losses = comparison.losses.filter(
    (loss) =>
      loss.kind !== 'corrupted' && !isIgnored(loss.file.path, comparison.earlier) && !isRoutine(loss) && !isHeld(loss),
  )
  return {...comparison, losses}
}

/**
 * Reports each directory that has lost many files, by adding it to the list of open problems.
 * @param comparisons the results of comparing the new backup with older backups, newest first
 */
export function withLosses(
  open: readonly FindingDraft[],
  comparisons: readonly Comparison[],
  context: FileContext,
): FindingDraft[] {
  let findings = [...open]
  for (const comparison of comparisons) {
    for (const damaged of treesWithLargeLoss(comparison, findings, context)) {
      const tree = areSiblingsDisappearing(damaged, comparison, findings) ? parentOf(damaged) : damaged
      findings = withFinding(findings, lossFinding(tree, comparison, context))
      // If the files disappeared over several days, no single backup may have them all. Protect every backup that is
      // needed to restore them from pruning.
      for (const other of comparisons) {
        const {losses} = unexplainedLosses(other, findings, context)
        const isNeeded = losses.some(
          (loss) => isWithin(loss.file.path, tree) && !isRepeatedEdit(loss, other, comparison),
        )
        if (isNeeded) findings = withFinding(findings, lossFinding(tree, other, context))
      }
    }
  }
  return findings.map((finding) => withRecountedLoss(finding, context))
}

/**
 * Reports possible corruption: files whose contents changed since the previous backup, although their size and
 * modification time did not.
 */
export function withCorruption(
  open: readonly FindingDraft[],
  paths: readonly string[],
  previous: Hold,
  {service, comparisonWith}: FileContext,
): FindingDraft[] {
  const versionOf = (path: string) => comparisonWith(previous)?.earlier.files.get(path)
  const isHeld = (path: string) =>
    open.some(({kind, subject, holds = []}) => {
      const file = versionOf(path)
      if (kind !== 'files-corrupted' || file === undefined || !isWithin(path, pathOfSubject(subject))) return false
      return holds.flatMap((hold) => comparisonWith(hold)?.earlier ?? []).some((backup) => contains(backup, file))
    })
  const [example] = paths
  if (example === undefined || paths.every((path) => isHeld(path))) return [...open]
  // Extend the existing corruption report when more files are affected, so that the user does not get a new alert every
  // night.
  const earlierTrees = open.filter(({kind}) => kind === 'files-corrupted').map(({subject}) => pathOfSubject(subject))
  const tree = commonTree([...paths, ...earlierTrees])
  const files =
    paths.length === 1 ? quotedPath(example) : `${counted(paths.length, 'file')}, such as ${quotedPath(example)},`
  return withFinding(open, {
    kind: 'files-corrupted',
    subject: subjectSince(tree, previous),
    severity: 'notice',
    message: `The contents of ${files} changed, but the size and modification time did not. The disk may be failing`,
    nextStep: `Check the disk. To restore the earlier contents, run: ${restoreCommand(service, previous)}`,
    holds: [holdOf(previous)],
  })
}

function treesWithLargeLoss(comparison: Comparison, findings: readonly FindingDraft[], context: FileContext): string[] {
  const unexplained = unexplainedLosses(comparison, findings, context)
  if (unexplained.losses.length === 0) return []
  const {earlier} = comparison
  const isJudged = (file: FileEntry) => hasContents(file) && !context.isIgnored(file.path, earlier)
  const all = earlier.files.filter(isJudged)
  // Leave routine and already reported deletions out of the total file count. They do not count as lost, so including
  // them would make the percentage of lost files too low.
  const explained = comparison.losses.without(unexplained.losses)
  const files = earlier.files.values().without(explained).filter(isJudged)
  return damagedTrees(tallyTrees(files, unexplained.losses, criticalFileLosses(unexplained, all, context.roots)))
}

/**
 * True if directories with the same parent, such as daily folders, are disappearing one by one. The user then gets one
 * alert for the parent instead of one per directory.
 */
function areSiblingsDisappearing(
  tree: string,
  {earlier, arrivals}: Comparison,
  findings: readonly FindingDraft[],
): boolean {
  if (earlier.files.has(tree)) return false
  const parent = parentOf(tree)
  const series = withoutNumbers(tree)
  const reported = findings.filter(({kind}) => kind === 'files-lost').map(({subject}) => pathOfSubject(subject))
  if (reported.includes(tree)) return false
  const siblings = reported.filter((path) => parentOf(path) === parent)
  if (siblings.length > 1 || siblings.some((path) => withoutNumbers(path) === series)) return true

  const newDirectories = new Set<string>()
  for (const {path} of arrivals) newDirectories.add(parentOf(path))
  for (const {path} of earlier.files.values()) newDirectories.delete(parentOf(path))
  return [...newDirectories].some((path) => parentOf(path) === parent && withoutNumbers(path) === series)
}

/**
 * True if an older backup (`held`) already preserves an overwritten file. The newer backup (`other`) then need not be
 * kept for that file.
 */
function isRepeatedEdit(loss: Loss, other: Comparison, held: Comparison): boolean {
  return !isGone(loss) && other.earlier.time > held.earlier.time && held.earlier.files.has(loss.file.path)
}

/**
 * Adds a report of lost files to the unresolved problems. If the same directory was already reported, the two reports
 * are merged.
 */
function withFinding(findings: readonly FindingDraft[], draft: FindingDraft): FindingDraft[] {
  const {kind, subject, holds: added = []} = draft
  const related = findings.filter(
    (finding) => finding.kind === kind && isWithin(pathOfSubject(subject), pathOfSubject(finding.subject)),
  )
  const isHeld = related.some(({holds = []}) => holds.some(({run}) => run === added[0]?.run))
  if (isHeld) return [...findings]
  const extended = related.find(({holds = []}) => holds.length < MAX_HOLDS)
  if (extended === undefined) return [...findings, draft]
  return findings.map((finding) =>
    finding === extended ? {...finding, holds: [...(finding.holds ?? []), ...added]} : finding,
  )
}

/**
 * Updates the file count in a report of lost files. It counts against whichever older backup has the most of those
 * files, and lists that backup first.
 */
function withRecountedLoss(finding: FindingDraft, context: FileContext): FindingDraft {
  if (finding.kind !== 'files-lost') return finding
  const tree = pathOfSubject(finding.subject)
  const {holds = []} = finding
  const [best] = holds
    .flatMap((hold) => context.comparisonWith(hold) ?? [])
    .map((comparison) => ({comparison, lost: lossesIn(tree, comparison, context).length}))
    .sort((a, b) => b.lost - a.lost)
  if (best === undefined || best.lost === 0) return finding
  const {message, nextStep} = lossFinding(tree, best.comparison, context)
  const {earlier} = best.comparison
  return {...finding, message, nextStep, holds: [holdOf(earlier), ...holds.filter(({run}) => run !== earlier.run)]}
}

function lossesIn(tree: string, {losses, earlier}: Comparison, {isIgnored}: FileContext): RowSelection<Loss> {
  return losses.filter(({file}) => isWithin(file.path, tree) && !isIgnored(file.path, earlier))
}

function lossFinding(tree: string, comparison: Comparison, context: FileContext): FindingDraft {
  const {earlier} = comparison
  const total = earlier.files.filter((file) => hasContents(file) && isWithin(file.path, tree)).length
  return {
    kind: 'files-lost',
    subject: subjectSince(tree, earlier),
    severity: 'notice',
    message: lossMessage(tree, lossesIn(tree, comparison, context), total),
    nextStep: `To get the files back, run: ${restoreCommand(context.service, earlier)}`,
    holds: [holdOf(earlier)],
  }
}

function lossMessage(tree: string, losses: RowSelection<Loss>, total: number): string {
  const deleted = losses.filter(({kind}) => kind === 'deleted').length
  const example = losses.find((loss) => isGone(loss)) ?? losses.take(1)[0]
  if (example === undefined || example.file.path === tree) {
    return `${quotedPath(tree)} ${deleted > 0 ? 'was deleted' : 'lost most of its contents'}`
  }
  const share = `${losses.length} of ${counted(total, 'file')}`
  const name = quotedPath(example.file.path.slice(tree.length).replace(/^\//, ''))
  if (deleted === losses.length) return `${quotedPath(tree)} lost ${share}, such as ${name}`
  const change = deleted === 0 ? 'overwritten' : 'deleted or overwritten'
  return `${share} in ${quotedPath(tree)} ${losses.length === 1 ? 'was' : 'were'} ${change}, such as ${name}`
}
