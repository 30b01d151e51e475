import {DAY_MS} from '../../../domain/time/duration.js'
import type {Hold} from '../../core/state/catalog-records.js'
import {type Comparison, type IndexedBackup, isGone, type Loss} from './compare.js'
import {shortHash} from './paths.js'
import type {RowSelection} from './selection.js'
import {tallyTrees} from './trees.js'
import {holdOf} from './wording.js'

/**
 * To detect gradual file loss, a few old backups are kept for comparison. This is the limit per service, because each
 * takes space at every destination.
 */
const MAX_BASELINES = 2
/**
 * How long an old backup is kept for comparison when files seem to be disappearing gradually. If the loss is still too
 * small for an alert by then, it is considered normal.
 */
const MAX_AGE_MS = 60 * DAY_MS
/**
 * If no more files disappear for this long, a suspected gradual data loss is considered over. Must exceed a week,
 * because a weekly job could be deleting the files.
 */
const MAX_PAUSE_MS = 10 * DAY_MS
const MIN_EDITS = 3
const MAX_REMEMBERED_EDITS = 100

export interface BaselineHistory {
  /**
   * Older backups that are kept from deletion as a precaution, because files may be disappearing gradually. No alert
   * has been sent about them.
   */
  readonly baselines: readonly Hold[]
  /**
   * Tracks gradual file loss. Each entry names an older backup (`run`), how much has been lost since that backup, and
   * when the loss last grew.
   */
  readonly progress?: readonly {readonly run: string; readonly lost: number; readonly grewAt: number}[]
  /**
   * Hashed paths of recently edited files. They are remembered so that a file that is edited daily does not look like
   * gradual data loss.
   */
  readonly edited?: readonly string[]
  /**
   * A running total of overwritten files across backups. It resets to 0 when a backup finds no newly overwritten files.
   */
  readonly editStreak?: number
}

interface BaselineInput {
  readonly history: BaselineHistory
  readonly now: number
  readonly previous: Hold | undefined
  /**
   * The file losses that might need an alert, keyed by the run ID of the earlier backup that had the files. Excludes
   * ignored, routine and already reported losses.
   */
  readonly unexplained: ReadonlyMap<string, Comparison>
}

/**
 * Chooses the old backups that future backups are compared with, to detect gradual file loss. When files start to
 * disappear, the last backup before that is added. It is dropped again when the losses stop.
 */
export function nextBaselines({history, now, previous, unexplained}: BaselineInput): BaselineHistory {
  const kept = history.baselines.flatMap((baseline) => {
    const lost = unexplained.get(baseline.run)?.losses.length
    return continuedBaseline(history, baseline, lost, now) ?? []
  })

  const latest = previous && unexplained.get(previous.run)
  const edited = new Set(history.edited)
  const losses = latest?.losses.filter(
    (loss) => isGone(loss) || edited.size === 0 || !edited.has(shortHash(loss.file.path)),
  )
  const edits = losses?.filter((loss) => !isGone(loss))
  const editCount = edits?.length ?? 0
  const editStreak = history.editStreak ?? 0

  // Gradual file loss is detected by comparing with an older backup, which is used for up to 60 days. A new loss may
  // take weeks to show, so rely only on backups that have at least 30 of those days left.
  const young = kept.filter(({time}) => now - time < MAX_AGE_MS / 2)
  const covering = young.flatMap(({run}) => unexplained.get(run)?.earlier ?? [])
  const uncovered = losses?.filter(({file}) => !covering.some(({files}) => files.has(file.path)))
  // If the previous backup's file list was unreadable, the check for lost files could not run. Keep that backup, so
  // that the check can be retried.
  const isNeeded =
    latest === undefined || uncovered === undefined || mayBeSlowLoss(latest.earlier, uncovered, MIN_EDITS - editStreak)
  const hasSlot = kept.length < MAX_BASELINES || young.length === 0
  if (previous !== undefined && isNeeded && hasSlot && !kept.some(({run}) => run === previous.run)) {
    kept.push({...holdOf(previous), lost: latest?.losses.length ?? 0, grewAt: now})
  }

  const newEdits = (edits?.take(MAX_REMEMBERED_EDITS) ?? []).map(({file}) => shortHash(file.path))
  return {
    baselines: kept.map((baseline) => holdOf(baseline)),
    progress: kept.map(({run, lost, grewAt}) => ({run, lost, grewAt})),
    edited: [...newEdits, ...edited].slice(0, MAX_REMEMBERED_EDITS),
    editStreak: editCount > 0 || latest === undefined ? editStreak + editCount : 0,
  }
}

/**
 * Updates the record of how much data has been lost since an older backup, `baseline`. Returns undefined when tracking
 * should end: the data is back, the loss has stopped growing, or that backup is too old.
 * @param measured the number of lost files or bytes, or undefined if unknown
 */
export function continuedBaseline(
  {progress}: BaselineHistory,
  baseline: Hold,
  measured: number | undefined,
  now: number,
): (Hold & {readonly lost: number; readonly grewAt: number}) | undefined {
  const before = progress?.find(({run}) => run === baseline.run) ?? {lost: 0, grewAt: now}
  const lost = measured ?? before.lost
  const grewAt = lost > before.lost ? now : before.grewAt
  const isOver = measured === 0 || now - grewAt > MAX_PAUSE_MS || now - baseline.time > MAX_AGE_MS
  return isOver ? undefined : {...holdOf(baseline), lost, grewAt}
}

/**
 * True if a directory has lost about 1% or more of its files since the previous backup. Repeated daily, such small
 * losses add up to a large one.
 */
function mayBeSlowLoss(previous: IndexedBackup, losses: RowSelection<Loss>, minEdits: number): boolean {
  if (losses.length === 0) return false
  return tallyTrees(previous.files.values(), losses, new Set()).some(({total, lost, gone}) => {
    if (lost === 0 || lost * 100 < total) return false
    return gone > 1 || lost >= minEdits || (gone === 1 && total >= 5 && total <= 50)
  })
}
