import {DAY_MS} from '../../../domain/time/duration.js'
import type {Hold} from '../records.js'
import {type Comparison, type IndexedBackup, isGone, type Loss} from './compare.js'
import {shortHash} from './paths.js'
import type {RowSelection} from './selection.js'
import {tallyTrees} from './trees.js'
import {holdOf} from './wording.js'

/**
 * Maximum number of old backups that a service keeps as references for detecting gradual file loss. Each one takes
 * extra space at every destination.
 */
const MAX_BASELINES = 2
/**
 * Maximum age of a backup that is kept as a reference for detecting gradual file loss. A loss that is still too small
 * for an alert after this time counts as normal use.
 */
const MAX_AGE_MS = 60 * DAY_MS
/**
 * Gradual file loss counts as stopped if no more files have disappeared for this long. This must be longer than a week,
 * because some cleanup jobs run weekly.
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
   * Tracks gradual file loss. For each older backup that is kept for comparison, it records how many files have been
   * lost since, and when that number last grew.
   */
  readonly progress?: readonly {readonly run: string; readonly lost: number; readonly grewAt: number}[]
  /** Hashed paths of recently overwritten files. Further edits of these files do not count as data loss. */
  readonly edited?: readonly string[]
  /**
   * The number of distinct files that were overwritten over a series of consecutive backups. A backup without
   * overwritten files resets the count.
   */
  readonly editStreak?: number
}

interface BaselineInput {
  readonly history: BaselineHistory
  readonly now: number
  readonly previous: Hold | undefined
  /**
   * The unexplained differences between the new backup and each earlier backup, keyed by the earlier backup's run ID.
   * Lost files count as explained if they are ignored, routinely deleted or already reported.
   */
  readonly unexplained: ReadonlyMap<string, Comparison>
}

/**
 * Updates the list of reference backups that are kept to detect gradual file loss. A backup is dropped from the list
 * once files have stopped disappearing. The previous backup is added if files may have started to disappear.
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

  // Older backups are kept for a limited time as references for detecting gradual file loss. For a new loss, rely only
  // on those with over half of that time left. The others might expire before the loss is large enough for an alert.
  const young = kept.filter(({time}) => now - time < MAX_AGE_MS / 2)
  const covering = young.flatMap(({run}) => unexplained.get(run)?.earlier ?? [])
  const uncovered = losses?.filter(({file}) => !covering.some(({files}) => files.has(file.path)))
  // If the file list of the previous backup is unreadable, keep that backup so that the comparison can be retried.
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
 * Updates the record of how much data has been lost since a reference backup was made. Returns undefined once that
 * backup is no longer needed: the data is back, the loss has stopped growing, or the backup is too old.
 * @param measured the number of lost files or bytes; undefined if the backups could not be compared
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
 * True if a directory might be losing files gradually: it has lost at least about 1% of them since the previous backup.
 * If that happened with every daily backup, the loss would be large within 60 days.
 */
function mayBeSlowLoss(previous: IndexedBackup, losses: RowSelection<Loss>, minEdits: number): boolean {
  if (losses.length === 0) return false
  return tallyTrees(previous.files.values(), losses, new Set()).some(({total, lost, gone}) => {
    if (lost === 0 || lost * 100 < total) return false
    return gone > 1 || lost >= minEdits || (gone === 1 && total >= 5 && total <= 50)
  })
}
