import type {Component} from '../../core/settings/component.js'
import {compare, type Comparison} from './compare.js'
import {componentOf, inspectComponents, pathsOf, withCounts, withIntention} from './components.js'
import type {InspectionContext, Restore} from './context.js'
import {withoutDeparted} from './departures.js'
import {FileTable} from './file-table.js'
import {type FileHistory, inspectFiles, uncomparedBaselines} from './files.js'
import {type GuestHistory, inspectIdentity, inspectSize} from './guests.js'
import {isWithinAny, parentOf, skipTest} from './paths.js'
import {inspectRows, pathsCheckedByRows} from './rows.js'
import {inspectWarnings, type SeenWarnings} from './warnings.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {FileEntry, StoredFinding, FindingDraft, Hold, Receipt} from '../../core/state/catalog-records.js'

/** What a service's earlier backups leave for the comparison of the next one. Stored as JSON in the state database. */
export interface History extends FileHistory, GuestHistory {
  readonly seenWarnings?: SeenWarnings
  /** The service's `backup_paths` setting at the time of the previous backup. */
  readonly configuredPaths?: readonly string[]
}

/**
 * The input for comparing a new backup with earlier ones. For speed, large file lists should be `FileTable`s from the
 * same `FileStore`.
 */
export interface InspectionInput {
  readonly service: Pick<ServiceSettings, 'name' | 'notBackedUp' | 'paths' | 'pre' | 'volatile'>
  /** True for a Proxmox guest, whose left-out disks the audit judges. */
  readonly isAudited?: boolean
  readonly current: Hold & {
    readonly sizeBytes: number
    readonly components: readonly Component[]
    /** See `Captured.retired`. */
    readonly retired?: readonly string[]
    readonly warnings: readonly string[]
    /** The file list of the new backup. Absent for guests. */
    readonly files?: Iterable<FileEntry>
    /**
     * The paths of the files that were modified since an earlier backup, by its run ID. Needed only if the file lists
     * have no checksums to compare.
     */
    readonly modified?: ReadonlyMap<string, ReadonlySet<string>>
  }
  /**
   * The previous backup and its file list. The list is absent for guests, or if it could not be read from any
   * destination.
   */
  readonly previous?: {readonly receipt: Receipt; readonly files?: Iterable<FileEntry>}
  /** The restores since the last backup, latest first. */
  readonly restores?: readonly Restore[]
  /** The metadata of all earlier backups, newest first. */
  readonly earlier: readonly Receipt[]
  /** The file lists of the earlier backups to compare with, by run ID. Lists that could not be read are left out. */
  readonly earlierFiles?: ReadonlyMap<string, Iterable<FileEntry>>
  /** Absent before the first backup, and after the state database was lost. */
  readonly history?: History
  /**
   * The problems and notices already reported for the service, even if the user has acknowledged them. Excludes
   * problems with backup destinations.
   */
  readonly findings: readonly StoredFinding[]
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

/** Returns the backups whose file lists `inspect` needs, apart from the previous one. */
export function backupsToCompare(history: History | undefined, findings: readonly StoredFinding[]): Hold[] {
  const held = findings.filter((finding) => isOpen(finding)).flatMap(({holds = []}) => holds)
  return [...uncomparedBaselines(history ?? {baselines: []}), ...held]
}

/**
 * Compares a new backup with the service's earlier backups to detect lost data. The rules are in
 * docs/concepts/backups.md. Has no side effects.
 */
export function inspect(input: InspectionInput): Inspection {
  const {service, current, findings} = input
  const history: History = input.history ?? {baselines: []}
  const captured = contextOf(input)
  const context = {...captured, components: withoutDeparted(captured)}
  const {components, files, now, open, previous} = context

  const wasConfigured = (path: string) =>
    history.configuredPaths === undefined ? service.paths.length > 0 : isWithinAny(path, history.configuredPaths)
  const componentFindings = inspectComponents({
    ...context,
    wasRemoved: (path) => wasConfigured(path) && !isWithinAny(path, service.paths),
    notBackedUp: service.notBackedUp ?? [],
    isAudited: input.isAudited === true,
    hasPreHook: service.pre !== undefined,
  })
  const replaced = componentFindings.flatMap((draft) => (draft.code === 'component-empty' ? componentOf(draft)! : []))
  const contents =
    files === undefined
      ? inspectSize(context, history, current.sizeBytes)
      : inspectFiles(context, history, componentFindings)
  const seen = history.seenWarnings ?? {}
  const warnings = inspectWarnings({service: service.name, now, warnings: current.warnings, findings, seen})

  // Nothing in a guest's backup can show that lost data is back.
  const guestNotices = open.filter(({code}) => code === 'guest-replaced' || code === 'size-dropped')
  const gap = history.gap ?? {after: previous?.components === undefined ? 0 : previous.time, before: now}
  return {
    components,
    findings: [
      ...componentFindings,
      ...guestNotices,
      ...(files === undefined ? inspectIdentity(context) : []),
      ...contents.findings,
      ...inspectRows(context, replaced),
      ...warnings.findings,
    ],
    history: {...contents.history, seenWarnings: warnings.seen, configuredPaths: service.paths, gap},
  }
}

function contextOf(input: InspectionInput): InspectionContext {
  const {current, earlier, previous, restores = [], service} = input
  const files = current.files && FileTable.from(current.files)
  const previousFiles = files && previous?.files && FileTable.from(previous.files, files.store)
  const components = current.components
    .map((component) => withIntention(component, service.notBackedUp ?? []))
    .map((component) => (files ? withCounts(component, files) : component))
  // An SQLite database that was found automatically is just one of the files in its folder.
  const sources = [...components, ...(previous?.receipt.components ?? [])].filter(
    ({database, leftOut, mayBeEmpty}) => leftOut === undefined && (database === undefined || !mayBeEmpty),
  )
  const roots = [...new Set(sources.flatMap((component) => pathsOf(component)))]
  const isVolatile = skipTest(service.volatile ?? [], roots, previousFiles ?? files)
  const intended = components.flatMap(({isIntended, name}) =>
    isIntended && service.notBackedUp?.includes(name) ? name : [],
  )
  const unchecked = [...pathsCheckedByRows(components, earlier), ...intended]
  const isSkipped = (path: string) =>
    isVolatile(path) || isWithinAny(path, unchecked) || parentOf(path) === METADATA_FOLDER

  const comparisons = new Map<string, Comparison>()
  function comparisonWith({run, time}: Hold): Comparison | undefined {
    const isPrevious = run === previous?.receipt.run
    const list = (isPrevious ? previousFiles : undefined) ?? input.earlierFiles?.get(run)
    if (files === undefined || list === undefined || comparisons.has(run)) return comparisons.get(run)
    const before = {run, time, files: FileTable.from(list, files.store)}
    const options = {isSkipped, modified: current.modified?.get(run)}
    comparisons.set(run, compare(before, {run: current.run, time: current.time, files}, options))
    return comparisons.get(run)
  }

  return {
    service: service.name,
    now: current.time,
    components,
    files,
    roots,
    retired: current.retired ?? [],
    previous: previous?.receipt,
    isRestored: restores[0]?.path === '/' && restores[0].run === previous?.receipt.run,
    restores,
    earlier,
    open: input.findings.filter((finding) => isOpen(finding)),
    comparisonWith,
    isSkipped,
  }
}

function isOpen({acknowledgedAt}: StoredFinding): boolean {
  return acknowledgedAt === undefined
}
