import type {Component} from '../../core/settings/component.js'
import {compare, type Comparison} from './compare.js'
import {type ComponentContext, inspectComponents, withCounts} from './components.js'
import {FileTable} from './file-table.js'
import {type FileHistory, inspectFiles, isAboutFiles} from './files.js'
import {inspectIdentity, inspectSize} from './guests.js'
import {isWithinAny, parentOf, volatileTest} from './paths.js'
import {grouping, routineTest} from './routine.js'
import {inspectRows, pathsCheckedByRows} from './rows.js'
import {inspectWarnings, type SeenWarning} from './warnings.js'
import {isOpen, unchangedDraft} from './wording.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {FileEntry, Finding, FindingDraft, Hold, Receipt, StoredHistory} from '../../core/state/catalog-records.js'

/**
 * Data about a service's earlier backups, used to spot unusual changes in a new one. Stored as JSON in the state
 * database.
 */
export interface History extends FileHistory, StoredHistory {
  readonly warnings?: readonly SeenWarning[]
  /** The service's `backup_paths` setting at the time of the previous backup. */
  readonly configuredPaths?: readonly string[]
}

/**
 * The input for comparing a new backup with earlier ones. For speed, large file lists should be `FileTable`s from the
 * same `FileStore`.
 */
export interface InspectionInput {
  readonly service: string
  readonly current: Hold & {
    readonly sizeBytes: number
    readonly components: readonly Component[]
    readonly warnings: readonly string[]
    /** The file list of the new backup. Absent for guests. */
    readonly files?: Iterable<FileEntry>
    /**
     * The paths of the files that were modified since the previous backup. Needed only if the file lists have no
     * checksums to compare.
     */
    readonly modified?: ReadonlySet<string>
  }
  /**
   * The previous backup and its file list. The list is absent for guests, or if it could not be read from any
   * destination.
   */
  readonly previous?: {readonly receipt: Receipt; readonly files?: Iterable<FileEntry>}
  /** The metadata of all earlier backups. Their sizes are used to detect that a guest is gradually losing data. */
  readonly earlier?: readonly Receipt[]
  /** The file lists of the earlier backups to compare with, by run ID. Lists that could not be read are left out. */
  readonly earlierFiles?: ReadonlyMap<string, Iterable<FileEntry>>
  /**
   * Statistics from the service's earlier backups, such as the folders in which files are often deleted. Absent before
   * the first backup, and after the state database was lost.
   */
  readonly history?: History
  /**
   * The problems and notices already reported for the service, even if the user has acknowledged them. Excludes
   * problems with backup destinations.
   */
  readonly findings: readonly Finding[]
  /** The `backup_paths` setting of the service. Empty if its paths are discovered automatically. */
  readonly configuredPaths: readonly string[]
  /**
   * The `volatile` setting from the config file. It lists absolute paths or name patterns where files are routinely
   * deleted.
   */
  readonly volatile: readonly string[]
}

export interface Inspection {
  /** The disks, volumes, paths and databases in the backup, with their file counts and sizes. */
  readonly components: readonly Component[]
  /**
   * The complete list of the service's current problems and notices. Saving it updates those that were already
   * recorded, and resolves any that are no longer listed.
   */
  readonly findings: readonly FindingDraft[]
  readonly history: History
}

/**
 * Returns the earlier backups to compare a new backup with. These comparisons reveal files that disappear gradually,
 * and lost files that have come back.
 */
export function backupsToCompare(history: History | undefined, findings: readonly Finding[]): Hold[] {
  const held = findings.filter((finding) => isOpen(finding)).flatMap(({holds = []}) => holds)
  return [...new Map([...(history?.baselines ?? []), ...held].map((hold) => [hold.run, hold])).values()]
}

/**
 * Compares a new backup with the service's earlier backups to detect lost data. The rules are in
 * docs/concepts/backups.md. Has no side effects.
 */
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
 * Returns a memoized function that compares the files of an earlier backup with those of the new one. The function
 * returns undefined if either backup has no file list.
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
