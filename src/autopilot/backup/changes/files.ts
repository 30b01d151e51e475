import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {FileEntry, Finding, FindingDraft, Hold, Receipt} from '../../core/state/catalog-records.js'
import {type BaselineHistory, nextBaselines} from './baselines.js'
import {compare, type Comparison, hasContents, type Loss} from './compare.js'
import {componentOf, pathsOf} from './components.js'
import {type FileContext, unexplainedLosses, withCorruption, withLosses} from './file-findings.js'
import {isWithinAny, shortHash, withoutSuffix} from './paths.js'
import {grouping, recordTurnover, type ReportedTree, type Turnover, forgetTurnover} from './routine.js'
import type {RowSelection} from './selection.js'
import {isOpen, pathOfSubject, unchangedDraft} from './wording.js'

const MAX_REPORTED_TREES = 20
const MAX_REWRITTEN_FILES = 200

export interface FileHistory extends BaselineHistory {
  readonly turnovers?: readonly Turnover[]
  /**
   * The run ID of the last backup that updated the file deletion statistics. It keeps the same deletions from being
   * counted twice.
   */
  readonly learnedFrom?: string
  readonly reportedTrees?: readonly ReportedTree[]
  /**
   * Directories whose lost files the user has acknowledged. Backups from before `time` are ignored for each directory,
   * so that the same loss is not reported twice.
   */
  readonly accepted?: readonly {readonly path: string; readonly time: number}[]
  /**
   * Path hashes of files already reported as possibly corrupt, because their contents changed but their mtime did not.
   * If that happens to a file again, it counts as a normal edit.
   */
  readonly rewritten?: readonly string[]
  /**
   * Backed-up folders that have been empty before, such as an inbox. If such a folder has only a few files, their
   * deletion is not reported as data loss.
   */
  readonly onceEmpty?: readonly string[]
}

interface FileInput extends Pick<FileContext, 'comparisonWith' | 'isRoutine' | 'service'> {
  readonly isVolatile: (path: string) => boolean
  readonly now: number
  readonly previous: Receipt | undefined
  readonly components: readonly Component[]
  readonly history: FileHistory
  readonly findings: readonly Finding[]
  /**
   * Problems that affect a whole disk, volume or backed-up path. If a disk is reported as missing, for example, its
   * files need no separate alert.
   */
  readonly componentFindings: readonly FindingDraft[]
}

/** Reports the files that were lost or corrupted since earlier backups. */
export function inspectFiles(input: FileInput): {findings: FindingDraft[]; history: FileHistory} {
  const {now, previous, history, comparisonWith} = input
  const accepted = acceptedTrees(input)
  const onceEmpty = input.components
    .filter(({name, files}) => files === 0 || history.onceEmpty?.includes(name))
    .map(({name}) => name)
  const latest = previous && comparisonWith(previous)

  const recorded = input.findings.filter((finding) => isAboutFiles(finding) && isOpen(finding))
  const resolved = recorded.filter((finding) => areFilesBack(finding, latest, input))
  const open = recorded.filter((finding) => !resolved.includes(finding)).map((finding) => unchangedDraft(finding))

  // If the user has restored damaged files, they look overwritten compared with the previous backup. Do not report that
  // as a new data loss.
  const restored = resolved.flatMap((finding) => heldFiles(finding, input))
  const restoredPaths = new Set<string>()
  for (const files of restored) for (const {path} of files) restoredPaths.add(path)
  const isRestoring = ({file}: Loss) =>
    restoredPaths.size > 0 && (restoredPaths.has(file.path) || restoredPaths.has(withoutSuffix(file.path)))
  const context = fileContext({...input, isRoutine: (loss) => isRestoring(loss) || input.isRoutine(loss)}, accepted)

  const rewritten = new Set(history.rewritten)
  const ordinary = latest && withRewrites(latest, new Set(rewritten))
  const comparisons = referenceBackups(input).flatMap(
    (hold) => (hold.run === previous?.run ? ordinary : comparisonWith(hold)) ?? [],
  )
  let findings = withLosses(open, comparisons, context)

  const isCorrupted = ({kind, file}: Loss) =>
    kind === 'corrupted' &&
    !input.isVolatile(file.path) &&
    !restoredPaths.has(file.path) &&
    !rewritten.has(shortHash(file.path))
  const corrupted = Array.from(latest?.losses.filter(isCorrupted) ?? [], ({file}) => file.path)
  if (previous !== undefined) findings = withCorruption(findings, corrupted, previous, context)
  for (const path of corrupted.slice(0, MAX_REWRITTEN_FILES)) rewritten.add(shortHash(path))
  if (rewritten.size > 0) for (const path of restoredPaths) rewritten.delete(shortHash(path))

  const reportedTrees = withReportedTrees(history.reportedTrees ?? [], findings, context)
  const groupsOf = grouping(reportedTrees)
  let turnovers = history.turnovers ?? []
  if (latest !== undefined && latest.earlier.run !== history.learnedFrom) {
    turnovers = recordTurnover(turnovers, groupsOf, latest, now - latest.earlier.time)
  }

  const unexplained = new Map(
    comparisons.map((comparison) => [comparison.earlier.run, unexplainedLosses(comparison, findings, context)]),
  )
  const baselines = nextBaselines({history, now, previous, unexplained})
  return {
    findings,
    history: {
      ...baselines,
      turnovers: forgetTurnover(turnovers, groupsOf, restored),
      learnedFrom: latest?.earlier.run ?? history.learnedFrom ?? '',
      reportedTrees,
      accepted: accepted.filter(({time}) => baselines.baselines.some((baseline) => baseline.time < time)),
      rewritten: [...rewritten].slice(-MAX_REWRITTEN_FILES),
      onceEmpty,
    },
  }
}

export function isAboutFiles({kind}: FindingDraft): boolean {
  return kind === 'files-lost' || kind === 'files-corrupted'
}

/**
 * Some programs edit a file without updating its modification time, which looks like corruption. If this has happened
 * to the same file before, treats the change as an ordinary edit.
 */
function withRewrites(comparison: Comparison, rewritten: ReadonlySet<string>): Comparison {
  if (rewritten.size === 0) return comparison
  const losses = comparison.losses.map((loss): Loss =>
    loss.kind === 'corrupted' && rewritten.has(shortHash(loss.file.path))
      ? {file: loss.file, kind: 'overwritten'}
      : loss,
  )
  return {...comparison, losses}
}

function fileContext(input: FileInput, accepted: NonNullable<FileHistory['accepted']>): FileContext {
  const {service, comparisonWith, isRoutine, isVolatile, previous, history, findings} = input
  const isAcknowledged = (draft: FindingDraft) =>
    findings.some((finding) => !isOpen(finding) && finding.kind === draft.kind && finding.subject === draft.subject)
  const reportedPaths = input.componentFindings
    .filter((draft) => (draft.holds ?? []).length > 0 && !isAcknowledged(draft))
    .flatMap((draft) => pathsOfFinding(draft, input))
  const roots = (previous?.components ?? input.components)
    .filter(({name, leftOut}) => leftOut === undefined && !history.onceEmpty?.includes(name))
    // Leave auto-detected SQLite databases out of this list of backed-up paths. They are checked for loss along with
    // the other files in their folder.
    .filter(({database, mayBeEmpty}) => database === undefined || mayBeEmpty === undefined)
    .flatMap((component) => pathsOf(component))
  return {
    service,
    roots,
    comparisonWith,
    isRoutine,
    isIgnored: (path, earlier) =>
      isVolatile(path) ||
      isWithinAny(path, reportedPaths) ||
      accepted.some((tree) => earlier.time < tree.time && isWithin(path, tree.path)),
  }
}

/** Returns the earlier backups that the new backup is compared with to find lost files, newest first. */
function referenceBackups({previous, history, findings, componentFindings}: FileInput): Hold[] {
  // A disk or folder that was reported missing is back, but it may have lost files. To find out, also compare with the
  // last backup from before it went missing.
  const ending = findings
    .filter((finding) => isOpen(finding) && componentOf(finding) !== undefined)
    .filter(({kind, subject}) => !componentFindings.some((draft) => draft.kind === kind && draft.subject === subject))
    .flatMap(({holds = []}) => holds)
  const holds = [...history.baselines, ...ending, ...(previous === undefined ? [] : [previous])]
  return [...new Map(holds.map((hold) => [hold.run, hold])).values()].sort((a, b) => b.time - a.time)
}

/**
 * Returns the directories in which the user has acknowledged a loss of files. Each has a cutoff time, so that later
 * losses in the directory are still reported.
 */
function acceptedTrees(input: FileInput): NonNullable<FileHistory['accepted']> {
  const {previous, history, findings} = input
  // If the user acknowledges an alert about lost files, treat the loss as intended. Do not do so for faults such as an
  // unmounted disk, because that would hide files that were lost during the fault.
  const paths = findings
    .filter((finding) => !isOpen(finding) && finding.kind !== 'component-problem')
    .flatMap((finding) => pathsOfFinding(finding, input))
  const earlier = (history.accepted ?? []).filter(({path}) => !paths.includes(path))
  return [...earlier, ...paths.map((path) => ({path, time: previous?.time ?? 0}))]
}

function pathsOfFinding(finding: FindingDraft, {components, previous}: FileInput): readonly string[] {
  if (finding.kind === 'files-lost') return [pathOfSubject(finding.subject)]
  const name = componentOf(finding)
  if (name === undefined) return []
  const versions = [...components, ...(previous?.components ?? [])].filter((component) => component.name === name)
  return [name, ...versions.flatMap((component) => pathsOf(component))]
}

function areFilesBack(finding: Finding, latest: Comparison | undefined, input: FileInput): boolean {
  const tree = pathOfSubject(finding.subject)
  const {holds = []} = finding
  const hasLoss = ({losses}: Comparison) =>
    losses.some(({file}) => isWithin(file.path, tree) && !input.isVolatile(file.path))
  const comparisons = holds.flatMap((hold) => input.comparisonWith(hold) ?? [])
  if (holds.length === 0 || comparisons.length < holds.length || comparisons.some(hasLoss)) return false
  if (heldFiles(finding, input).every((files) => files.every(({sha256}) => sha256 !== undefined))) return true
  // Without checksums, the lost files may only look restored, because some damage keeps a file's size and time. Count
  // them as restored only if the previous backup still showed them as missing or changed.
  if (latest === undefined || finding.kind === 'files-corrupted') return false
  return comparisons.some(({earlier}) => hasLoss(compare(earlier, latest.earlier)))
}

function heldFiles({subject, holds = []}: FindingDraft, {comparisonWith}: FileInput): RowSelection<FileEntry>[] {
  const tree = pathOfSubject(subject)
  return holds
    .flatMap((hold) => comparisonWith(hold) ?? [])
    .map(({earlier}) => earlier.files.filter((file) => hasContents(file) && isWithin(file.path, tree)))
}

function withReportedTrees(
  known: readonly ReportedTree[],
  findings: readonly FindingDraft[],
  {comparisonWith}: FileContext,
): ReportedTree[] {
  const trees = [...known]
  for (const {kind, subject, holds: [hold] = []} of findings) {
    const path = pathOfSubject(subject)
    const comparison = hold && comparisonWith(hold)
    if (kind !== 'files-lost' || comparison === undefined || trees.some((tree) => tree.path === path)) continue
    const deleted = comparison.losses.filter((loss) => loss.kind === 'deleted')
    let stableUntil = 0
    for (const file of comparison.earlier.files.values().without(deleted)) {
      if (isWithin(file.path, path)) stableUntil = Math.max(stableUntil, file.modifiedAt ?? 0)
    }
    trees.push({path, stableUntil})
  }
  return trees.slice(-MAX_REPORTED_TREES)
}
