import {prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {DatabaseSummary, RowTotals} from '../../core/settings/database.js'
import type {StoredFinding, FindingDraft, Receipt} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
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
 * Reports databases that were dropped or emptied, or have lost most of their rows. File sizes do not reveal such a loss.
 * @param reported the paths of the volumes that were replaced as a whole. Their databases need no separate notice.
 * @returns the new notices, and the open ones whose database was not restored
 */
export function inspectRows(context: InspectionContext, reported: readonly string[]): FindingDraft[] {
  const {components, earlier, isSkipped, previous} = context
  const open = context.open.filter((finding) => finding.code === 'rows-lost' && !wasRestored(finding, context))
  const opened = components.flatMap((component): FindingDraft[] => {
    const {database, name} = component
    if (isSkipped(name) || isStoredIn(component, reported)) return []

    // The previous backup has no row counts if its dump failed.
    const candidates = [...(previous === undefined ? [] : [previous]), ...earlier]
    const reference = candidates.find((receipt) => countsOf(name, receipt.components) !== undefined)
    const loss = reference && lossOf(name, reference.components, components)
    if (reference === undefined || loss === undefined) return []
    return [
      {
        code: 'rows-lost',
        subject: subjectSince(name, reference),
        severity: 'notice',
        message: `${quotedPath(name)} ${loss}`,
        advice: prose`Restore the database in place, or load the lost rows and acknowledge this notice. To get the rows, run: ${heldRestoreCommand(context, reference)}`,
        holds: [holdOf(reference)],
        ...(database?.engine === 'sqlite' && {ignore: {setting: 'volatile', subject: name}}),
      },
    ]
  })
  return [...open.filter(({subject}) => !opened.some((draft) => draft.subject === subject)), ...opened]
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
  const [before, now] = [countsOf(name, earlier), countsOf(name, later)]
  if (before === undefined || now === undefined) return undefined
  if (before.databases === undefined || now.databases === undefined) {
    const loss = rowLoss(before, now)
    return loss && `has ${loss}`
  }

  const losses: string[] = []
  for (const was of before.databases) {
    const is = now.databases.find((database) => database.name === was.name)
    const label = `database ${quotedPath(was.name)}`
    if (is !== undefined) {
      const loss = rowLoss(was, is)
      if (loss !== undefined) losses.push(`${label} has ${loss}`)
    } else if (was.rows !== 0) {
      losses.push(`${label} is gone, with its ${counted(was.rows, 'row')}`)
    }
  }

  const more = losses.length > MAX_LISTED ? `; and ${losses.length - MAX_LISTED} more` : ''
  return losses.length === 0 ? undefined : `lost data (${losses.slice(0, MAX_LISTED).join('; ')}${more})`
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
