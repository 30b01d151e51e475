/**
 * A loss that is spread over a day looks small to each hourly backup. So a service with several backups a day holds a
 * few of them as references, and compares each new backup with those too.
 */

import {DAY_MS} from '../../../domain/time/duration.js'
import type {DayReference, FindingDraft, Hold, Receipt, StoredHistory} from '../../core/state/catalog-records.js'
import {hasContents} from './compare.js'
import type {InspectionContext} from './context.js'
import {MIN_FILES} from './trees.js'
import {holdOf} from './wording.js'

const HOUR_MS = 3_600_000
/** Backups that are closer together belong to one day. Nightly backups are further apart, even if one starts late. */
export const SAME_DAY_MS = 20 * HOUR_MS
/** Each reference takes space at every destination, and time in every backup that has deleted or changed a file. */
const MAX_REFERENCES = 4
/** A reference stands for the later backups until this share of the service differs from it. */
const MAX_DRIFT = 0.05

/** A loss that has had its notice, which may have been acknowledged since. */
export interface ReportedLoss {
  /** A folder or file, or the key of a database. */
  readonly path: string
  /** The time of the backup that found it, in ms since 1970. */
  readonly at: number
  readonly isCritical?: true | undefined
}

/** The result of checking the files of a new backup, or the size of a guest. */
export interface ContentInspection<History> {
  readonly findings: FindingDraft[]
  readonly history: History
  /** The losses that this backup has found. */
  readonly reported: ReportedLoss[]
  /** True if the references must be dropped, because they would mistake a repair or a known loss for a new one. */
  readonly startsAfresh: boolean
}

export interface DayHistory extends StoredHistory {
  /** Keeps the references from reporting a loss again. */
  readonly reported?: readonly ReportedLoss[]
}

/**
 * Returns the references for the next backup, oldest first. A service that does not change needs none.
 * @param sizeBytes the size of the new backup
 */
export function nextReferences(
  references: readonly DayReference[],
  context: InspectionContext,
  sizeBytes: number,
): DayReference[] {
  const {now, previous} = context
  if (previous === undefined) return []

  const next = [...references]
  const last = next.at(-1)
  const step = driftSince(previous, context, sizeBytes) ?? 0
  if (step > 0) {
    const drift = last && (driftSince(last, context, sizeBytes) ?? last.drift + step)
    if (last === undefined || drift! >= MAX_DRIFT || previous.time - last.time >= DAY_MS) {
      next.push({...holdOf(previous), until: previous.time, drift: step})
    } else {
      next[next.length - 1] = {...last, until: previous.time, drift: drift!}
    }
  }

  // A reference is of use if the next backup comes within about a day of the last one that it stands for.
  const nextAt = now + Math.min(now - previous.time, 2 * HOUR_MS)
  return thinned(next.filter(({until}) => until <= now && nextAt - until < DAY_MS + HOUR_MS))
}

/** Drops the reference that differs least from the one before it, if there are too many. */
function thinned(references: DayReference[]): DayReference[] {
  if (references.length <= MAX_REFERENCES) return references

  // The newest one may be the last backup before a loss.
  const drifts = references.slice(0, -2).map(({drift}) => drift)
  const index = drifts.indexOf(Math.min(...drifts))
  const [kept, dropped] = [references[index]!, references[index + 1]!]
  return references.toSpliced(index, 2, {...kept, until: dropped.until, drift: kept.drift + dropped.drift})
}

/**
 * Returns the largest share of the files, of a database's rows or of a guest's size that has changed since a backup.
 * Undefined if its file list was not loaded.
 */
function driftSince(hold: Hold, context: InspectionContext, sizeBytes: number): number | undefined {
  const receipt = context.earlier.find(({run}) => run === hold.run)
  if (receipt === undefined) return undefined
  if (context.files === undefined) return Math.max(0, 1 - sizeBytes / receipt.sizeBytes) || 0

  const files = fileDrift(hold, context)
  return files === undefined ? undefined : Math.max(files, ...rowDrifts(receipt, context))
}

function fileDrift(hold: Hold, {comparisonWith, files, isSkipped}: InspectionContext): number | undefined {
  const comparison = comparisonWith(hold)
  if (comparison === undefined) return undefined

  const {arrivals, earlier, lossesWithTidied: losses} = comparison
  if (arrivals.length + losses.length === 0) return 0

  const count = earlier.files.filter((file) => hasContents(file) && !isSkipped(file.path)).length
  // In a service with few files, no rule counts the edits and additions.
  const hasShrunk = losses.some(({file}) => (files!.get(file.path)?.sizeBytes ?? 0) < (file.sizeBytes ?? 0))
  if (count < MIN_FILES && !hasShrunk) return 0

  // New files count too, because a loss looks smaller beside them, and the reference does not have them.
  const added = arrivals.filter(({path}) => !earlier.files.has(path)).length
  return (losses.length + added) / Math.max(1, count)
}

function rowDrifts({components: before = []}: Receipt, {components}: InspectionContext): number[] {
  const share = (was = 0, is = 0): number => Math.abs(was - is) / Math.max(1, was)
  return before.flatMap(({database: was, name}) => {
    const is = components.find((component) => component.name === name)?.database
    if (was?.rows === undefined || is?.rows === undefined) return []

    const rowsOf = (database: string) => is.databases?.find((other) => other.name === database)?.rows
    const each = (was.databases ?? []).map((database) => share(database.rows, rowsOf(database.name)))
    return [share(was.rows, is.rows), share(was.filledTables, is.filledTables), ...each]
  })
}

/** Returns the reported losses that a reference could find again, or that may go on today. */
export function stillReported(losses: readonly ReportedLoss[], references: readonly Hold[], now: number) {
  const since = Math.min(now - SAME_DAY_MS, ...references.map(({time}) => time))
  const latest = new Map(losses.map((loss) => [`${loss.isCritical} ${loss.path}`, loss]))
  return [...latest.values()].filter(({at}) => at > since && at <= now)
}
