import {compact} from '../../../domain/compact.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import type {FileEntry, StoredFinding, FindingDraft, Hold, StoredHistory} from '../../core/state/catalog-records.js'
import {FileAges, type Rewrite} from './ages.js'
import {type Comparison, contains, hasContents} from './compare.js'
import {componentOf, holdsData, pathsOf} from './components.js'
import type {InspectionContext} from './context.js'
import {corruptionNotice, treeNotice, vitalNotice} from './file-notices.js'
import {endedNotices, repairTest} from './files-back.js'
import {isTransient, MIN_AGE_MS, suffixedPaths} from './housekeeping.js'
import type {IndexedBackup} from './loss.js'
import {isWithinAny, parentOf} from './paths.js'
import type {RowSelection} from './selection.js'
import {compacted, MAX_BASELINE_AGE_MS, nextBaselines, type SmallLoss} from './small-losses.js'
import {
  damagedTrees,
  isMostlyChanged,
  mayBeSlowLoss,
  MIN_FILES,
  pathOf,
  tallyTrees,
  thinnedTrees,
  type Tree,
} from './trees.js'
import {vitalLosses, withoutRotated} from './vital.js'
import {holdOf, pathOfSubject} from './wording.js'

const WEEK_MS = 7 * DAY_MS

export interface FileHistory extends StoredHistory {
  readonly rewrites?: readonly Rewrite[]
  readonly smallLosses?: readonly SmallLoss[]
  /**
   * The runs of the baselines whose losses are counted in `smallLosses`. Any other baseline has yet to be compared: its
   * file list was unreadable, or the state database was lost.
   */
  readonly compared?: readonly string[]
  /** How many files each backup of the last week deleted or overwrote without a notice, if it was 10 or more. */
  readonly quietChanges?: readonly {readonly at: number; readonly count: number}[]
}

/** The result of checking the changes since one earlier backup. */
interface Verdict {
  readonly notices: readonly FindingDraft[]
  /** All unreported losses of the last 30 days, including those of this comparison. */
  readonly smallLosses: readonly SmallLoss[]
  /** The number of changed files that no notice covers. */
  readonly quiet: number
  readonly isSuspicious: boolean
}

/** Returns the baselines that no backup has been compared with. */
export function uncomparedBaselines({baselines, compared = []}: FileHistory): Hold[] {
  return baselines.filter(({run}) => !compared.includes(run))
}

/**
 * Reports the files that were lost or corrupted since the previous backup. The rules are in docs/reference/findings.md.
 * Earlier notices have no influence on them.
 * @param componentFindings the current findings about whole disks and paths, whose files need no separate notice
 * @returns the new notices, and the open ones whose files are not back
 */
export function inspectFiles(
  context: InspectionContext,
  history: FileHistory,
  componentFindings: readonly FindingDraft[],
): {findings: FindingDraft[]; history: FileHistory} {
  const {comparisonWith, now, previous} = context
  const ages = new FileAges(history.rewrites ?? [], now)
  const recorded = context.open.filter((finding) => isAboutFiles(finding))
  const resolved = endedNotices(recorded, context)
  const findings: FindingDraft[] = recorded.filter((notice) => !resolved.includes(notice))
  const references = [...uncomparedBaselines(history), ...(previous === undefined ? [] : [previous])]

  let smallLosses: readonly SmallLoss[] = (history.smallLosses ?? []).filter(({at}) => now - at < MIN_AGE_MS)
  let quiet = 0
  let isSuspicious = false
  for (const changes of changesToCheck(references, componentFindings, resolved, context)) {
    const verdict = judge(withoutRotated(changes), smallLosses, ages, context)
    for (const notice of verdict.notices) addNotice(findings, notice)

    smallLosses = verdict.smallLosses
    quiet += verdict.quiet
    isSuspicious ||= verdict.isSuspicious
  }

  // A backup whose file list is unreadable is held, so that the next backup can try again.
  const unread = references.filter((hold) => !comparisonWith(hold) && now - hold.time <= MAX_BASELINE_AGE_MS)
  const counted = history.baselines.filter((baseline) => !unread.includes(baseline))
  const baselines = nextBaselines(counted, isSuspicious ? previous : undefined, smallLosses, now)
  const quietChanges = [...(history.quietChanges ?? []), {at: now, count: quiet}]
  return {
    findings,
    history: {
      baselines: [...baselines, ...unread.slice(0, 2).map((hold) => holdOf(hold))],
      compared: baselines.map(({run}) => run),
      rewrites: ages.after((previous && comparisonWith(previous)?.lossesWithTidied) ?? []),
      smallLosses: compacted(smallLosses),
      quietChanges: quietChanges.filter(({at, count}) => count >= MIN_FILES && now - at < WEEK_MS),
    },
  }
}

/** Adds a notice, or updates the one that a failed backup has opened for the same loss. */
function addNotice(findings: FindingDraft[], notice: FindingDraft): void {
  const known = findings.find(({code, subject}) => code === notice.code && subject === notice.subject)
  if (known === undefined) {
    findings.push(notice)
  } else {
    findings[findings.indexOf(known)] = {...notice, holds: known.holds ?? []}
  }
}

function isAboutFiles({code}: StoredFinding): boolean {
  return code === 'files-lost' || code === 'files-corrupted'
}

/** Compares the new backup with earlier ones, such that each change is in only one of the results. */
function changesToCheck(
  references: readonly Hold[],
  componentFindings: readonly FindingDraft[],
  resolved: readonly StoredFinding[],
  context: InspectionContext,
): Comparison[] {
  const {comparisonWith, open} = context
  const comparisonsOf = (holds: readonly Hold[] = []) => compact(holds.map((hold) => comparisonWith(hold)))
  const covered = componentFindings
    .filter((draft) => holdsData(draft))
    .flatMap((draft) => pathsOfFinding(draft, context))

  // While a disk was missing, its backups said nothing about its files. Once it is back, compare it with the last backup
  // from before.
  const ended = open
    .filter((finding) => holdsData(finding) && componentOf(finding) !== undefined)
    .filter(({code, subject}) => !componentFindings.some((draft) => draft.code === code && draft.subject === subject))
    .map((finding) => ({paths: pathsOfFinding(finding, context), comparisons: comparisonsOf(finding.holds)}))
    .filter(({comparisons}) => comparisons.length > 0)
  const returned = ended.flatMap(({comparisons, paths}) =>
    comparisons.map((comparison) =>
      only(comparison, (path) => isWithinAny(path, paths) && !isWithinAny(path, covered)),
    ),
  )

  const excluded = [...covered, ...ended.flatMap(({paths}) => paths)]
  const repairTests = open
    .filter((finding) => isAboutFiles(finding))
    .map((notice) => repairTest(notice, resolved.includes(notice), context))
  const isRepaired = (path: string) => repairTests.some((test) => test(path))
  const unresolved = open.filter((finding) => !resolved.includes(finding))
  const ordered = [...new Set(comparisonsOf(references))].sort((a, b) => a.earlier.time - b.earlier.time)
  const regular = ordered.map((comparison, index) => {
    // A failed backup may have reported a loss since the newest backup. That loss can have grown, so judge it again.
    const isNewest = comparison.earlier.run === context.earlier[0]?.run
    const reported = isNewest ? [] : reportedSince(comparison.earlier, unresolved)
    const skipped = [...excluded, ...reported]
    const {losses} = only(comparison, (path) => !isWithinAny(path, skipped) && !isRepaired(path))
    const next = ordered[index + 1]?.earlier
    return {...comparison, losses: next === undefined ? losses : losses.filter(({file}) => !contains(next, file))}
  })
  return [...returned, ...regular]
    .map((comparison) => only(comparison, (path) => !context.isExcluded(path)))
    .filter(({losses}) => losses.length > 0)
}

/** Returns the paths whose changes after this backup already have a notice. */
function reportedSince(backup: IndexedBackup, open: readonly StoredFinding[]): string[] {
  return open
    .filter(({code}) => code === 'files-lost')
    .filter(({holds = []}) => holds.some(({run, time}) => run === backup.run || time > backup.time))
    .map(({subject}) => pathOfSubject(subject))
}

function judge(changes: Comparison, before: readonly SmallLoss[], ages: FileAges, context: InspectionContext): Verdict {
  const {earlier, losses} = changes
  const files = earlier.files.filter(
    (file) => hasContents(file) && !context.isSkipped(file.path) && !context.isExcluded(file.path),
  )
  const trees = tallyTrees(files, losses, before, ages)
  const root = trees.at(-1)!
  const damaged = damagedTrees(trees)
  const reported = new Map(
    [...damaged, ...thinnedTrees(root, context.roots, damaged)].map((tree) => [pathOf(tree), tree]),
  )
  const paths = outermost([...reported.keys()])
  // The notice about a thinned tree covers only this backup, so its earlier losses stay unreported.
  const withEarlier = paths.filter((path) => damaged.includes(reported.get(path)!))

  const rest = only(changes, (path) => !isWithinAny(path, paths))
  const corrupted = rest.losses.filter((loss) => ages.isCorrupted(loss))
  const drafts = [
    ...paths.map((path) => {
      const earlierLosses = withEarlier.includes(path) ? before.filter(({directory}) => isWithin(directory, path)) : []
      return treeNotice(reported.get(path)!, changes, earlierLosses, context)
    }),
    ...vitalLosses(rest, files, ages, context).map((vital) => vitalNotice(vital, earlier, context)),
    ...(corrupted.length === 0 ? [] : [corruptionNotice(corrupted, earlier, context)]),
  ]

  const isReported = (path: string) => isWithinAny(path, paths)
  const isCritical = isMostlyChanged(root) && affectsLastingFiles(changes, files, context)
  const unreported = lossesByDirectory(trees, changes, ages, context.now)
  return {
    notices: isCritical ? drafts.map((draft) => ({...draft, isCritical: true})) : drafts,
    smallLosses: [
      ...before.filter(({directory}) => !isWithinAny(directory, withEarlier)),
      ...unreported.filter(({directory}) => !isReported(directory)),
    ],
    quiet: rest.losses.length,
    isSuspicious: trees.some((tree) => mayBeSlowLoss(tree) && !isReported(pathOf(tree))),
  }
}

/**
 * True if half of the files have changed, also without the transient files in the mounts of containers. An application
 * may replace or expire all of those, which is no reason for a recovery to go back in time.
 */
function affectsLastingFiles(
  {arrivals, earlier, losses}: Comparison,
  files: RowSelection<FileEntry>,
  {now, written}: InspectionContext,
): boolean {
  if (written.length === 0) return true

  const suffixed = suffixedPaths(arrivals, earlier)
  const isLasting = (file: FileEntry): boolean =>
    !isTransient(file, now) || !isWithinAny(file.path, written) || suffixed.has(file.path)
  return isMostlyChanged({
    changed: losses.filter(({file}) => isLasting(file)).length,
    files: files.filter(isLasting).length,
  })
}

function lossesByDirectory(
  trees: readonly Tree[],
  {arrivals, earlier}: Comparison,
  ages: FileAges,
  at: number,
): SmallLoss[] {
  const losses = trees
    .filter(({own}) => own.lost > 0)
    .map((tree) => ({directory: pathOf(tree), count: tree.own.lost, replaced: 0, before: earlier.time, at}))
  const byDirectory = new Map(losses.map((loss) => [loss.directory, loss]))
  for (const file of arrivals) {
    const loss = byDirectory.get(parentOf(file.path))
    if (loss === undefined || loss.replaced === loss.count) continue
    if (ages.isOld(file) && !earlier.files.has(file.path)) loss.replaced++
  }

  return losses
}

function only(comparison: Comparison, isWanted: (path: string) => boolean): Comparison {
  return {...comparison, losses: comparison.losses.filter(({file}) => isWanted(file.path))}
}

function pathsOfFinding(finding: FindingDraft, {components, previous}: InspectionContext): string[] {
  const name = componentOf(finding)
  const versions = [...components, ...(previous?.components ?? [])].filter((component) => component.name === name)
  return name === undefined ? [] : [name, ...versions.flatMap((component) => pathsOf(component))]
}
