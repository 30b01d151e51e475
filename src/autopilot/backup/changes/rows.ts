import {compact} from '../../../domain/compact.js'
import {prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {DatabaseSummary, RowTotals} from '../../core/settings/database.js'
import type {StoredFinding, FindingDraft, Receipt} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {SAME_DAY_MS, type DayHistory, type ReportedLoss} from './day-references.js'
import {COMPLETE_SHARE, isComplete} from './moves.js'
import {isWithinAny} from './paths.js'
import {holdOf, pathOfSubject, quotedPath, heldRestoreCommand, subjectSince} from './wording.js'

/** A database with at least this many rows is reported if it loses all of them. */
export const MIN_EMPTIED_ROWS = 10
/** A smaller database is not reported for a partial loss, because sessions and queues cause that in normal use. */
const MIN_ROWS = 100
/**
 * A database that loses more than this fraction of its rows between backups is reported. Routine cleanups rarely delete
 * that much.
 */
const LOST_SHARE = 0.75
/**
 * A drop in the number of non-empty tables is reported only for databases that had at least this many. In a smaller
 * database, emptying a few tables is normal.
 */
const MIN_FILLED_TABLES = 6
const MAX_LISTED = 3
/** Limits the size of a service's history in the state database. */
const MIN_SAMPLE_MS = 30 * 60_000

/** The row counts of one backup, which may have been pruned. */
interface RowCounts {
  /** In ms since 1970. */
  readonly time: number
  readonly components: readonly Component[]
}

export interface RowHistory extends DayHistory {
  /** Those of the last day, oldest first. */
  readonly rowCounts?: readonly RowCounts[]
}

/**
 * Returns the database directories that are checked for data loss by counting the rows in their dumps. Comparing their
 * files would not work, because those change constantly.
 */
export function pathsCheckedByRows(components: readonly Component[], earlier: readonly Receipt[]): string[] {
  const lists = [components, ...earlier.map((receipt) => receipt.components)]
  return components.flatMap(({name, paths = []}) =>
    lists.some((list) => countsOf(name, list) !== undefined) ? paths : [],
  )
}

/**
 * Reports databases that were dropped or emptied, or have lost most of their rows since the previous backup or within a
 * day. File sizes do not reveal such a loss.
 * @param replaced the paths of the volumes that were replaced as a whole. Their databases need no separate notice.
 * @returns the new notices, and the open ones whose database was not restored
 */
export function inspectRows(
  context: InspectionContext,
  history: RowHistory,
  replaced: readonly string[],
): {findings: FindingDraft[]; reported: ReportedLoss[]; rowCounts: RowCounts[]} {
  const {components, isSkipped, now} = context
  const open = context.open.filter((finding) => finding.code === 'rows-lost' && !wasRestored(finding, context))
  const rowCounts = countsOfDay(history.rowCounts ?? [], context)
  const opened: FindingDraft[] = []
  const reported: ReportedLoss[] = []
  for (const component of components) {
    const {database, name} = component
    if (isSkipped(name) || isStoredIn(component, replaced)) continue

    const reference = backupBeforeLoss(name, rowCounts[0], history.reported ?? [], context)
    if (reference === undefined) continue

    const keys = lostKeys(name, reference.components, components)
    reported.push(...keys.map((path) => ({path, at: now})))
    const isToday = (time: number) => Math.abs(now - time) < SAME_DAY_MS
    const hasNotice = open.some(({openedAt, subject}) => pathOfSubject(subject) === name && isToday(openedAt))
    if (hasNotice && keys.every((key) => history.reported?.some(({at, path}) => path === key && isToday(at)))) continue

    opened.push({
      code: 'rows-lost',
      subject: subjectSince(name, reference),
      severity: 'notice',
      message: `${quotedPath(name)} ${lossOf(name, reference.components, components)}`,
      advice: prose`Restore the database in place, or load the lost rows and acknowledge this notice. To get the rows, run: ${heldRestoreCommand(context, reference)}`,
      holds: [holdOf(reference)],
      ...(database?.engine === 'sqlite' && {ignore: {setting: 'volatile', subject: name}}),
    })
  }

  const lasting = open.filter(({subject}) => !opened.some((draft) => draft.subject === subject))
  const isCounted = rowCounts.length > 0 && now - rowCounts.at(-1)!.time < MIN_SAMPLE_MS
  const counts = components.filter(({database}) => database?.rows !== undefined)
  if (!isCounted && counts.length > 0) rowCounts.push({time: now, components: counts})
  return {findings: [...lasting, ...opened], reported, rowCounts}
}

/** Returns the recorded counts from those of a day ago on, oldest first. */
function countsOfDay(recorded: readonly RowCounts[], {now}: InspectionContext): RowCounts[] {
  const past = recorded.filter(({time}) => time <= now)
  const first = past.findLastIndex(({time}) => now - time > DAY_MS - MIN_SAMPLE_MS)
  return past.slice(Math.max(0, first))
}

/**
 * Returns the backup to hold if a database has lost rows: the newest that has nearly as many as any other.
 * @param dayBefore a gradual loss must show against these counts too. A queue that drains every evening does not.
 */
function backupBeforeLoss(
  name: string,
  dayBefore: RowCounts | undefined,
  reported: readonly ReportedLoss[],
  {components, earlier, previous, references}: InspectionContext,
): Receipt | undefined {
  const keysSince = (before: Receipt['components']) => lostKeys(name, before, components)
  // The previous backup has no row counts if its dump failed.
  const last = compact([previous, ...earlier]).find((receipt) => countsOf(name, receipt.components) !== undefined)
  const isSudden = last !== undefined && keysSince(last.components).length > 0
  const keys = [...keysSince(last?.components), ...keysSince(dayBefore?.components)]
  const isNews = ({components: before, time}: Receipt): boolean =>
    keysSince(before).some((key) => keys.includes(key) && !reported.some(({at, path}) => path === key && at > time))

  const backups = [...(isSudden ? [last] : []), ...references.filter((reference) => isNews(reference))]
  const rowsIn = (backup: Receipt): number => countsOf(name, backup.components)!.rows
  const most = Math.max(...backups.map(rowsIn))
  return backups.find((backup) => rowsIn(backup) >= most * COMPLETE_SHARE)
}

/** Returns a key for each database of a component that has lost much between two backups. */
function lostKeys(name: string, earlier: Receipt['components'], later: Receipt['components']): string[] {
  return lossesOf(name, earlier, later).map(({database = ''}) => JSON.stringify([name, database]))
}

/**
 * True if a database in a new directory has lost half of its rows since an earlier backup, or is incomplete. After a
 * restore it need not be complete, because the restore has counted the rows.
 */
export function hasLostRows(paths: readonly string[], before: Receipt, context: InspectionContext): boolean {
  const {components, isRestored} = context
  if (!isRestored && incompleteDatabase(paths, before.components, context) !== undefined) return true

  return components.some((component) => {
    const [was, is] = [countsOf(component.name, before.components), countsOf(component.name, components)]
    if (was === undefined || is === undefined || !isStoredIn(component, paths)) return false
    return is.rows * 2 < was.rows || lossOf(component.name, before.components, components) !== undefined
  })
}

/**
 * Returns a database in a new directory that may have been created there, or not loaded to its end. A fresh installation
 * can have most of the rows of a used one. So a server must be complete, as after a move, and the SQLite database that
 * had the most rows must have kept 95% of them.
 * @param paths the new directories
 */
export function incompleteDatabase(
  paths: readonly string[],
  before: Receipt['components'],
  {components, isVolatile}: Pick<InspectionContext, 'components' | 'isVolatile'>,
): {readonly name: string; readonly rowsBefore: number; readonly rows: number} | undefined {
  const pairs = []
  for (const component of components) {
    const {name, paths: own = [name]} = component
    const [was, is] = [countsOf(name, before), countsOf(name, components)]
    if (was && is && isStoredIn(component, paths) && !own.some(isVolatile)) pairs.push({name, was, is})
  }

  const [largest] = pairs.filter(({was}) => was.engine === 'sqlite').sort((a, b) => b.was.rows - a.was.rows)
  const server = pairs.find(({is, was}) => is.engine !== 'sqlite' && !isComplete(was, is))
  const found = server ?? (largest && largest.is.rows < largest.was.rows * COMPLETE_SHARE ? largest : undefined)
  return found && {name: found.name, rowsBefore: found.was.rows, rows: found.is.rows}
}

/** True if one of a component's paths is at or below one of the folders. */
export function isStoredIn({name, paths = [name]}: Component, folders: readonly string[]): boolean {
  return paths.some((path) => isWithinAny(path, folders))
}

/** Describes what a database, or the databases of a server, lost between two backups. Undefined if it is not much. */
function lossOf(name: string, earlier: Receipt['components'], later: Receipt['components']): string | undefined {
  const losses = lossesOf(name, earlier, later)
  if (losses[0]?.database === undefined) return losses[0]?.text

  const listed = losses.slice(0, MAX_LISTED).map(({database, text}) => `database ${quotedPath(database!)} ${text}`)
  const more = losses.length > MAX_LISTED ? `; and ${losses.length - MAX_LISTED} more` : ''
  return `lost data (${listed.join('; ')}${more})`
}

/** `database` is set for the databases of a server. */
function lossesOf(
  name: string,
  earlier: Receipt['components'],
  later: Receipt['components'],
): {database?: string; text: string}[] {
  const [before, now] = [countsOf(name, earlier), countsOf(name, later)]
  if (before === undefined || now === undefined) return []
  if (before.databases === undefined || now.databases === undefined) {
    const loss = rowLoss(before, now)
    return loss === undefined ? [] : [{text: `has ${loss}`}]
  }

  const losses = []
  for (const was of before.databases) {
    const is = now.databases.find((database) => database.name === was.name)
    if (is !== undefined) {
      const loss = rowLoss(was, is)
      if (loss !== undefined) losses.push({database: was.name, text: `has ${loss}`})
    } else if (was.rows !== 0) {
      losses.push({database: was.name, text: `is gone, with its ${counted(was.rows, 'row')}`})
    }
  }

  return losses
}

function rowLoss(before: RowTotals, now: RowTotals): string | undefined {
  const isEmptied = before.rows >= MIN_EMPTIED_ROWS && now.rows === 0
  if (isEmptied || (before.rows >= MIN_ROWS && now.rows <= before.rows * (1 - LOST_SHARE))) {
    return `${counted(now.rows, 'row')}, down from ${before.rows}`
  }

  // Also compare the number of non-empty tables, because a freshly reset database can have almost as many rows as a
  // used one. For example, Immich imports 200,000 place names on installation.
  const [filledBefore, filled] = [before.filledTables ?? 0, now.filledTables ?? Infinity]
  if (filledBefore >= MIN_FILLED_TABLES && filled * 2 < filledBefore) {
    return `${counted(filled, 'non-empty table')}, down from ${filledBefore}`
  }

  return undefined
}

/**
 * True if a notice's database was restored in place from before the loss, and still has those rows. Totals alone prove
 * nothing, because new rows can hide lost ones.
 */
function wasRestored(
  {holds = [], subject}: StoredFinding,
  {components, earlier, restores}: InspectionContext,
): boolean {
  const name = pathOfSubject(subject)
  const restore = restores.find(({path}) => path === '/' || isWithin(name, path))
  const backup = earlier.find(({run}) => run === restore?.run)
  if (backup === undefined || !holds.some(({time}) => backup.time <= time)) return false

  // A restore loads no dump of a remote server, whose only path is that of its dump.
  const isLoaded = backup.components?.some((old) => old.name === name && old.paths?.length !== 1) === true
  return isLoaded && lossOf(name, backup.components, components) === undefined
}

function countsOf(name: string, components: readonly Component[] = []): (DatabaseSummary & RowTotals) | undefined {
  const database = components.find((component) => component.name === name)?.database
  return database?.rows === undefined ? undefined : {...database, rows: database.rows}
}
