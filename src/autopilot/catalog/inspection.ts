import type {Component} from '../settings/component.js'
import {compare, type Comparison} from './changes/compare.js'
import {type ComponentContext, inspectComponents, withCounts} from './changes/components.js'
import {FileTable} from './changes/file-table.js'
import {type FileHistory, inspectFiles, isAboutFiles} from './changes/files.js'
import {inspectIdentity, inspectSize} from './changes/guests.js'
import {isWithinAny, parentOf, volatileTest} from './changes/paths.js'
import {grouping, routineTest} from './changes/routine.js'
import {inspectRows, pathsCheckedByRows} from './changes/rows.js'
import {inspectWarnings, type SeenWarning} from './changes/warnings.js'
import {isOpen, unchangedDraft} from './changes/wording.js'
import {METADATA_FOLDER} from './metadata.js'
import type {FileEntry, Finding, FindingDraft, Hold, Receipt} from './records.js'

/** The facts learned from the earlier backups of a service. Plain JSON, stored in the state database. */
export interface History extends FileHistory {
  readonly warnings?: readonly SeenWarning[]
  /** `backup_paths` at the time of the previous backup. */
  readonly configuredPaths?: readonly string[]
  /**
   * A period before the first recorded inspection for which no summary is known. Backups from that period may carry
   * findings.
   */
  readonly gap?: {readonly after: number; readonly before: number}
}

/**
 * The input for comparing a new backup with earlier ones. Pass large file lists as tables that share a store; other
 * lists are converted.
 */
export interface InspectionInput {
  readonly service: string
  readonly current: Hold & {
    readonly sizeBytes: number
    readonly components: readonly Component[]
    readonly warnings: readonly string[]
    /** The file list of the new backup. Absent for guests. */
    readonly files?: Iterable<FileEntry>
    /** Paths whose contents differ from `previous`, if the file lists have no checksums. */
    readonly modified?: ReadonlySet<string>
  }
  /** The backup before this one. `files` is absent for guests, and if no replica could be read. */
  readonly previous?: {readonly receipt: Receipt; readonly files?: Iterable<FileEntry>}
  /** The receipts of all earlier backups, which have the sizes of a guest's baselines. */
  readonly earlier?: readonly Receipt[]
  /** The readable file lists of the backups that `backupsToCompare` returns, by run ID. */
  readonly earlierFiles?: ReadonlyMap<string, Iterable<FileEntry>>
  /** The history from earlier inspections. Absent before the first backup, and after the state database was lost. */
  readonly history?: History
  /** The open and acknowledged findings of the service that are not about a destination. */
  readonly findings: readonly Finding[]
  /** `backup_paths` from the config file. Empty if the source finds its paths itself. */
  readonly configuredPaths: readonly string[]
  /** `volatile` from the config file: absolute paths or name patterns whose contents routinely come and go. */
  readonly volatile: readonly string[]
}

export interface Inspection {
  /** The components with their file counts and sizes. */
  readonly components: readonly Component[]
  /**
   * All findings that apply now. A draft with the kind and subject of a recorded finding updates that finding, which
   * stays open or acknowledged. Any other draft opens a finding. A recorded finding without a draft is resolved.
   */
  readonly findings: readonly FindingDraft[]
  readonly history: History
}

/**
 * Returns the baselines and held backups whose file lists `inspect` needs in order to detect slow losses and restored
 * files.
 */
export function backupsToCompare(history: History | undefined, findings: readonly Finding[]): Hold[] {
  const held = findings.filter((finding) => isOpen(finding)).flatMap(({holds = []}) => holds)
  return [...new Map([...(history?.baselines ?? []), ...held].map((hold) => [hold.run, hold])).values()]
}

/** Compares a new backup with the history of its service, as docs/concepts/backups.md describes. Pure. */
export function inspect(input: InspectionInput): Inspection {
  const {service, current, findings, configuredPaths} = input
  const {files, time: now} = current
  const history: History = input.history ?? {baselines: []}
  const previous = input.previous?.receipt
  const components = current.components.map((component) => (files ? withCounts(component, files) : component))

  const comparisonWith = comparer(input)
  const latest = previous && comparisonWith(previous)
  const isDeclaredVolatile = volatileTest(input.volatile, input.previous?.files ?? files ?? [])
  const serverPaths = pathsCheckedByRows(components, input.earlier ?? [])
  const isVolatile = (path: string) =>
    isDeclaredVolatile(path) || isWithinAny(path, serverPaths) || isMetadataFile(path)
  const isRoutine = routineTest(history.turnovers ?? [], grouping(history.reportedTrees ?? []), latest)
  const wasConfigured = (path: string) =>
    history.configuredPaths === undefined ? configuredPaths.length > 0 : isWithinAny(path, history.configuredPaths)
  const context: ComponentContext = {
    service,
    isGuest: files === undefined,
    components,
    previous,
    findings,
    latest: latest && {...latest, losses: latest.losses.filter(({file}) => !isVolatile(file.path))},
    comparisonWith,
    isVolatile,
    wasRemoved: (path) => wasConfigured(path) && !isWithinAny(path, configuredPaths),
  }
  const componentFindings = inspectComponents(context)
  const warnings = inspectWarnings({service, now, warnings: current.warnings, findings, seen: history.warnings})

  const contents =
    files === undefined
      ? inspectSize({...context, now, history, sizeBytes: current.sizeBytes, earlier: input.earlier ?? []})
      : inspectFiles({...context, now, history, componentFindings, isRoutine})
  const guestFindings = files === undefined ? [...inspectIdentity(context), ...openFileFindings(findings)] : []
  const rowFindings = inspectRows(context, input.earlier ?? [])
  const gap = history.gap ?? {after: previous?.components === undefined ? 0 : previous.time, before: now}
  return {
    components,
    findings: [...componentFindings, ...contents.findings, ...guestFindings, ...rowFindings, ...warnings.findings],
    history: {...contents.history, warnings: warnings.seen, configuredPaths, gap},
  }
}

/**
 * Returns a memoized function that compares an earlier backup with the new one. It returns undefined if a file list is
 * missing.
 */
function comparer({current, previous, earlierFiles}: InspectionInput): (hold: Hold) => Comparison | undefined {
  const newest = current.files && {run: current.run, time: current.time, files: FileTable.from(current.files)}
  const comparisons = new Map<string, Comparison>()
  return (hold) => {
    const isPrevious = hold.run === previous?.receipt.run
    const files = (isPrevious ? previous.files : undefined) ?? earlierFiles?.get(hold.run)
    if (newest === undefined || files === undefined) return undefined
    const comparison =
      comparisons.get(hold.run) ??
      compare(
        {run: hold.run, time: hold.time, files: FileTable.from(files, newest.files.store)},
        newest,
        isPrevious ? current.modified : undefined,
      )
    comparisons.set(hold.run, comparison)
    return comparison
  }
}

function isMetadataFile(path: string): boolean {
  return parentOf(path) === METADATA_FOLDER
}

function openFileFindings(findings: readonly Finding[]): FindingDraft[] {
  return findings
    .filter((finding) => isAboutFiles(finding) && isOpen(finding))
    .map((finding) => unchangedDraft(finding))
}
