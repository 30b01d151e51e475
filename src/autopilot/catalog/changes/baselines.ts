import {DAY_MS} from '../../../domain/time/duration.js'
import type {Hold} from '../records.js'
import {type Comparison, type IndexedBackup, isGone, type Loss} from './compare.js'
import {shortHash} from './paths.js'
import type {RowSelection} from './selection.js'
import {tallyTrees} from './trees.js'
import {holdOf} from './wording.js'

/** Limits the baselines per service, because each one keeps a full extra backup at every destination. */
const MAX_BASELINES = 2
/** A baseline is released after this time: a loss of files that is still small by then counts as normal use. */
const MAX_AGE_MS = 60 * DAY_MS
/**
 * A slow loss counts as stopped if it has not grown for this long. The pause must be longer than a weekly cleanup
 * cycle.
 */
const MAX_PAUSE_MS = 10 * DAY_MS
const MIN_EDITS = 3
const MAX_REMEMBERED_EDITS = 100

export interface BaselineHistory {
  /** Backups to keep without an alert, because a slow loss may have begun after them. */
  readonly baselines: readonly Hold[]
  /** For each baseline: how many of its files are lost, and when that number last grew. */
  readonly progress?: readonly {readonly run: string; readonly lost: number; readonly grewAt: number}[]
  /** Hashed paths of recently overwritten files. Further edits of these files do not count as data loss. */
  readonly edited?: readonly string[]
  /** The number of distinct files overwritten during the current streak of backups with edits. */
  readonly editStreak?: number
}

interface BaselineInput {
  readonly history: BaselineHistory
  readonly now: number
  readonly previous: Hold | undefined
  /**
   * The comparisons with the baselines and the previous backup, by run ID, without ignored, routine and already
   * reported losses.
   */
  readonly unexplained: ReadonlyMap<string, Comparison>
}

/** Releases the baselines whose loss has stopped, and makes the previous backup a baseline if a loss may have begun. */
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

  // Only recent baselines protect against a new slow loss. An older one may expire before that loss is large enough to
  // report.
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
 * Returns a baseline with the progress of its loss; undefined if the loss has ended or stopped.
 * @param measured the files or bytes that are lost now; undefined if the baseline could not be compared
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
 * True if a directory is losing about 1% of its files per backup, which would add up to a large loss before a baseline
 * expires.
 */
function mayBeSlowLoss(previous: IndexedBackup, losses: RowSelection<Loss>, minEdits: number): boolean {
  if (losses.length === 0) return false
  return tallyTrees(previous.files.values(), losses, new Set()).some(({total, lost, gone}) => {
    if (lost === 0 || lost * 100 < total) return false
    return gone > 1 || lost >= minEdits || (gone === 1 && total >= 5 && total <= 50)
  })
}
