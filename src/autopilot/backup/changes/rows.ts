import {counted} from '../../../domain/text/lines.js'
import type {Component} from '../../core/settings/component.js'
import type {DatabaseSummary} from '../../core/settings/database.js'
import type {Finding, FindingDraft, Receipt} from '../../core/state/catalog-records.js'
import type {ComponentContext} from './components.js'
import {holdOf, isOpen, pathOfSubject, quotedPath, restoreCommand, subjectSince, unchangedDraft} from './wording.js'

/**
 * Databases with fewer rows are not checked for lost rows, because sessions and queues can empty them in normal use.
 */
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
 * Reports databases that have lost most of their rows, for example because the server started with a new, empty data
 * directory. File sizes do not reveal such a loss. The report is closed when half of the rows are back.
 */
export function inspectRows(context: ComponentContext, earlier: readonly Receipt[]): FindingDraft[] {
  const {components, findings, isVolatile, service} = context
  const open = findings.filter(
    (finding) => finding.kind === 'rows-lost' && isOpen(finding) && !areRowsBack(finding, components, earlier),
  )
  const opened = components.flatMap(({database, name}): FindingDraft[] => {
    const now = countsOf(name, components)
    // Compare the database's row counts with those in the latest backup that recorded them. That is not always the
    // previous backup, because a backup without a dump has no row counts.
    const reference = earlier.find((receipt) => countsOf(name, receipt.components) !== undefined)
    if (now === undefined || reference === undefined || isVolatile(name)) return []
    const before = countsOf(name, reference.components)!
    const largest = Math.max(...(reference.components ?? []).map((component) => component.database?.rows ?? 0))
    // Applications often keep caches and logs in small SQLite files, where deleting rows is normal. So check an SQLite
    // file only if it is the service's largest database.
    const isMinor = database?.engine === 'sqlite' && before.rows < largest
    const loss = lossBetween(before, now)
    if (isMinor || loss === undefined || open.some(({subject}) => pathOfSubject(subject) === name)) return []
    return [
      {
        kind: 'rows-lost',
        subject: subjectSince(name, reference),
        severity: 'notice',
        message: `${quotedPath(name)} has ${loss}`,
        nextStep: `To restore the lost rows, run: ${restoreCommand(service, reference)}`,
        holds: [holdOf(reference)],
      },
    ]
  })
  return [...open.map((finding) => unchangedDraft(finding)), ...opened]
}

function lossBetween(before: Counts, now: Counts): string | undefined {
  if (before.rows >= MIN_ROWS && now.rows <= before.rows * (1 - LOST_SHARE))
    return `${counted(now.rows, 'row')}, down from ${before.rows}`
  // Also compare the number of non-empty tables, because a freshly reset database can have almost as many rows as a
  // used one. For example, Immich imports 200,000 place names on installation.
  const [filledBefore, filled] = [before.filledTables ?? 0, now.filledTables ?? Infinity]
  if (filledBefore >= MIN_FILLED_TABLES && filled * 2 < filledBefore)
    return `${counted(filled, 'non-empty table')}, down from ${filledBefore}`
  return undefined
}

function areRowsBack(
  {holds = [], subject}: Finding,
  components: readonly Component[],
  earlier: readonly Receipt[],
): boolean {
  const name = pathOfSubject(subject)
  const held = countsOf(name, earlier.find(({run}) => run === holds[0]?.run)?.components)
  const now = countsOf(name, components)
  return held !== undefined && now !== undefined && now.rows * 2 >= held.rows && lossBetween(held, now) === undefined
}

type Counts = DatabaseSummary & {readonly rows: number}

function countsOf(name: string, components: readonly Component[] = []): Counts | undefined {
  const database = components.find((component) => component.name === name)?.database
  return database?.rows === undefined ? undefined : {...database, rows: database.rows}
}
