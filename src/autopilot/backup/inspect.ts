import {ok, okAsync, Result, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {isInFuture} from '../../domain/time/clock.js'
import type {Autopilot} from '../core/autopilot.js'
import type {FileQuery, WrittenData} from '../core/drivers/destination.js'
import type {Captured} from '../core/drivers/source.js'
import {collecting, pacedCollection} from '../core/programs/garbage.js'
import {isExternalRun} from '../core/settings/run.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, targetsOf} from '../core/settings/target.js'
import {
  FINDING_CODES,
  type FileEntry,
  type FindingCode,
  type Hold,
  type Label,
  type Receipt,
  type Backup,
} from '../core/state/catalog-records.js'
import {restoredInstead} from './bypassed.js'
import type {Restore} from './changes/context.js'
import {changesBetween, totalsOf, type ChangeCounts} from './changes/diff.js'
import {FileStore} from './changes/file-store.js'
import {FileTable} from './changes/file-table.js'
import type {InspectionInput} from './changes/input.js'
import {backupsToCompare, inspect, type Inspection} from './changes/inspection.js'
import {REPLICA_FINDINGS} from './findings.js'
import type {UnstoredFiles} from './full-destination.js'
import {knownBackups, readFileList} from './lookup.js'

/** The kinds of problems that are found by comparing a new backup with earlier ones. */
export const CONTENT_FINDINGS = FINDING_CODES.filter(
  (kind) =>
    ![
      ...REPLICA_FINDINGS,
      'access-missing',
      'audit',
      'bundle-missing',
      'data-uncovered',
      'dump-not-loadable',
      'exclude-pattern',
      'guest-disk-full',
      'hold-expired',
      'installation-cloned',
      'job-setting',
      'low-space',
      'not-immutable',
      'not-restorable',
      'owners-not-restorable',
      'part-unsaved',
      'prune-failed',
      'shared-disk',
      'slow-read-back',
      'storage-setting',
      'taken-over',
      'test-unconfirmed',
    ].includes(kind),
)

/** True for a problem that keeps a new backup from bringing its service back. */
export function endangersRestore(code: FindingCode, severity: string): boolean {
  return severity === 'problem' && (CONTENT_FINDINGS.includes(code) || code === 'owners-not-restorable')
}

/**
 * How many earlier backups or copies to try when looking for a readable file list. Each attempt might read a whole
 * archive.
 */
const MAX_ATTEMPTS = 4
/** How many of the latest restores are checked for one that ends a notice. */
const MAX_RESTORES = 50

type TableReader = (backup: Backup) => ResultAsync<FileTable, Failure>

/**
 * Returns the backups of a service at all destinations, newest first. Each backup at the primary destination
 * comes before its copies.
 */
export function earlierBackups(autopilot: Autopilot, service: ServiceSettings): Backup[] {
  const backups = targetsOf(autopilot.settings, service).flatMap((target) => knownBackups(autopilot, target))
  const runs = new Set(backups.map(({run}) => run))
  const byRun = [...runs].map((run) => backups.filter((backup) => backup.run === run))
  const now = autopilot.timing.now()
  // Sort backups with a date in the future last. They were made before the clock was set back, so they are not the
  // latest.
  const order = ([backup]: readonly Backup[]): number => (isInFuture(backup!.time, now) ? 0 : backup!.time)
  return byRun.sort((a, b) => order(b) - order(a)).flat()
}

/**
 * Compares a new backup with earlier ones, after loading their file lists. `fileCounts` has the changes since the last
 * backup, if both have a readable list. Fails only if the file list of the new backup cannot be read.
 */
export function inspectBackup(
  autopilot: Autopilot,
  service: ServiceSettings,
  {run, time}: Label,
  {components, remedies = new Map(), retired, value: written, warnings}: Captured<UnstoredFiles | WrittenData>,
): ResultAsync<Inspection & {readonly fileCounts: ChangeCounts | undefined}, Failure> {
  const {catalog} = autopilot
  // Someone else's backup has no list of components, and its size depends on another compression.
  const earlier = earlierBackups(autopilot, service).filter(
    (backup) => backup.run !== run && !isExternalRun(backup.run),
  )
  return safeTry(async function* () {
    const stored = written.files === undefined ? undefined : yield* readTable(written.files, new FileStore())
    const files = 'listing' in written ? written.listing : stored
    const readFiles = files && tableReader(autopilot, service, files, written.sameAs)
    const restores = recentRestores(autopilot, service, earlier)
    // The user has chosen to go back to a backup that was restored as a whole, so the new one is compared with it.
    const restored = restores[0]?.path === '/' ? earlier.filter((backup) => backup.run === restores[0]!.run) : []
    const previous = await previousBackup([...restored, ...earlier], readFiles)
    const isHere = previous?.files !== undefined && previous.receipt.place === undefined
    const diff = isHere && previous.files !== files ? await written.modifiedSince?.(previous.receipt) : undefined
    const current = {
      run,
      time,
      components,
      sizeBytes: written.sizeBytes,
      warnings: [...warnings, ...written.warnings],
      remedies: new Map([...remedies, ...(written.remedies ?? [])]),
    }
    // Warn if file contents could not be compared with the previous backup. Comparing only sizes and modification times
    // can miss ransomware.
    if (diff?.isErr() === true) {
      current.warnings.push(`file contents were not compared with the previous backup: ${diff.error.message}`)
    }

    const findings = catalog.findings(service.name).filter(({code}) => CONTENT_FINDINGS.includes(code))
    const history = catalog.history(service.name)
    const earlierFiles = readFiles && (await heldFileLists(earlier, backupsToCompare(history, findings), readFiles))
    const others = earlier.filter((backup) => backup.run !== previous?.receipt.run)
    const modified = await modifiedSinceHeld(written, others, earlierFiles)
    if (previous !== undefined && diff?.isOk() === true) modified.set(previous.receipt.run, diff.value)
    if (written.sameAs !== undefined) modified.set(written.sameAs.run, new Set())

    const fileCounts = readFiles && (await countChanges(earlier, {files, modified}, readFiles))
    // A backup that has all files of the last one has lost nothing more. Sizes and times suffice for these comparisons.
    const mayHaveLost = fileCounts === undefined || fileCounts.changed + fileCounts.deleted > 0
    if (earlierFiles !== undefined && mayHaveLost) {
      const lists = await heldFileLists(earlier, history?.references ?? [], readFiles!)
      for (const [reference, list] of lists) earlierFiles.set(reference, list)
    }

    const input = {
      service,
      isAudited: isInCluster(service),
      current: {...current, modified, ...defined({files, retired})},
      findings,
      earlier,
      restores,
      refilled: refilledFolders(autopilot, service, earlier),
      ...defined({previous, history, earlierFiles}),
    }
    const inspection = Result.fromThrowable(inspect)(input).unwrapOr(undefined) ?? withoutComparison(input)
    return ok({...inspection, fileCounts})
  })
}

/** Counts the changes since the newest backup that is not damaged. In a first backup, all files count as added. */
async function countChanges(
  earlier: readonly Backup[],
  {files, modified}: {readonly files: FileTable; readonly modified: ReadonlyMap<string, ReadonlySet<string>>},
  readFiles: TableReader,
): Promise<ChangeCounts | undefined> {
  const last = earlier.find(({state}) => state !== 'damaged')
  const before = last === undefined ? new FileTable() : await readFiles(last).unwrapOr(undefined)
  if (before === undefined) return undefined

  const {added, changed, deleted} = totalsOf(collecting(changesBetween(before, files, last && modified.get(last.run))))
  return {added, changed, deleted}
}

/** Returns the restores in place since the newest backup, latest first. An undone or failed restore ends the list. */
function recentRestores(autopilot: Autopilot, {name}: ServiceSettings, earlier: readonly Backup[]): Restore[] {
  const {state, timing} = autopilot
  const steps = state.stepsOf(name, MAX_RESTORES, ['restore'])
  // The state database may have been lost since a recovery.
  const recovered = earlier[0] && restoredInstead(autopilot, earlier[0])
  if (steps.length === 0 && recovered !== undefined) return [{run: recovered, path: '/'}]

  const restores: Restore[] = []
  for (const {outcome, result, run, startedAt = 0} of steps) {
    if (isInFuture(startedAt, timing.now())) continue

    const {backup: id, kept, path = '/', target, undone} = result ?? {}
    if (run <= (earlier[0]?.run ?? '') || outcome !== 'ok' || undone !== undefined) break

    const backup = earlier.find((candidate) => candidate.id === id)
    if (backup !== undefined && target === path) restores.push({run: backup.run, path, kept})
  }

  return restores
}

/** Returns the folders into which missing files were put back since the newest backup. */
function refilledFolders({state}: Autopilot, {name}: ServiceSettings, [newest]: readonly Backup[]): string[] {
  const steps = state.stepsOf(name, MAX_RESTORES, ['restore']).filter(({run}) => run > (newest?.run ?? ''))
  const results = compact(steps.map(({result}) => result?.missing))
  return results.flatMap((missing) => ('folders' in missing ? missing.folders : [])).map(({path}) => path)
}

/**
 * Returns a fallback result if the comparison with the previous backup crashes, so that the new backup still succeeds.
 * The previous backup is protected from pruning, so that the next run can retry the comparison.
 */
function withoutComparison({current, findings, history, previous}: InspectionInput): Inspection {
  const recorded = Array.isArray(history?.baselines) ? history.baselines : []
  const unchecked = previous === undefined ? [] : [{run: previous.receipt.run, time: previous.receipt.time}]
  return {components: current.components, findings, history: {baselines: [...recorded, ...unchecked]}}
}

/** Reads a backup's file list into a compact `FileTable`, without keeping an object per file in memory. */
export function readTable(
  read: (query: FileQuery) => ResultAsync<readonly FileEntry[], Failure>,
  store: FileStore,
): ResultAsync<FileTable, Failure> {
  const collect = pacedCollection()
  let table = new FileTable(store)
  const query: FileQuery = {
    onStart: () => (table = new FileTable(store)),
    select(file) {
      collect()
      table.addListed(file)
      return undefined
    },
  }
  return read(query).map((unselected) => {
    for (const file of unselected) table.addListed(file)
    return table.finish()
  })
}

/**
 * Returns a function that reads the file list of an earlier backup. The result is cached, and shared by all copies of
 * that backup.
 */
function tableReader(
  autopilot: Autopilot,
  service: ServiceSettings,
  current: FileTable,
  sameAs: Receipt | undefined,
): TableReader {
  const tables = new Map<string, FileTable>(sameAs === undefined ? [] : [[sameAs.run, current]])
  return (backup) => {
    const known = tables.get(backup.run)
    if (known !== undefined) return okAsync(known)

    const read = readTable((query) => readFileList(autopilot, service, backup, query), current.store)
    return read.andTee((table) => tables.set(backup.run, table))
  }
}

/**
 * When files go missing, a backup that still has them is protected from pruning. Returns the file list of each such
 * backup, by run ID. If one copy of a backup is unreadable, the next is tried.
 */
async function heldFileLists(
  earlier: readonly Backup[],
  holds: readonly Hold[],
  readFiles: TableReader,
): Promise<Map<string, FileTable>> {
  const lists = new Map<string, FileTable>()
  // Try damaged backups last, but do not skip them. Their file lists are often still readable.
  const ordered = earlier.toSorted((a, b) => Number(a.state === 'damaged') - Number(b.state === 'damaged'))
  for (const backup of ordered) {
    if (lists.has(backup.run) || !holds.some(({run}) => run === backup.run)) continue

    const files = await readFiles(backup)
    if (files.isOk()) lists.set(backup.run, files.value)
  }

  return lists
}

/**
 * Returns the paths whose contents differ from each held backup, by run ID. Leaves out the backups that the destination
 * cannot compare with the new one.
 */
async function modifiedSinceHeld(
  {modifiedSince}: WrittenData,
  earlier: readonly Backup[],
  heldFiles: ReadonlyMap<string, FileTable> | undefined,
): Promise<Map<string, ReadonlySet<string>>> {
  const modified = new Map<string, ReadonlySet<string>>()
  if (modifiedSince === undefined) return modified

  for (const backup of earlier) {
    const files = heldFiles?.get(backup.run)
    if (files === undefined || backup.place !== undefined) continue
    // A list with checksums belongs to a tar archive. restic cannot look into that, and would report no changes.
    if (files.values().some(({sha256}) => sha256 !== undefined)) continue

    const diff = await modifiedSince(backup)
    if (diff.isOk()) modified.set(backup.run, diff.value)
  }

  return modified
}

/**
 * Returns the backup that a new one is compared with. If the previous backup is damaged, its copies and then older
 * backups are tried, so that lost files are still detected.
 */
async function previousBackup(
  earlier: readonly Backup[],
  readFiles: TableReader | undefined,
): Promise<{readonly receipt: Backup & Receipt; readonly files?: FileTable} | undefined> {
  const needsFiles = readFiles !== undefined
  const readable = earlier.filter(({state}) => state !== 'damaged').slice(0, MAX_ATTEMPTS)
  for (const receipt of readable) {
    const files = await readFiles?.(receipt)
    if (files?.isOk() === true) return {receipt, files: files.value}
  }

  // Prefer to compare with a backup that was itself checked for data loss. If a killed run skipped that check, both
  // backups could lack the same data without anyone noticing.
  const receipt = earlier.find(({findings}) => needsFiles || findings !== undefined) ?? earlier[0]
  return receipt && {receipt}
}
