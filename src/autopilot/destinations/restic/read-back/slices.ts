import {MAX_CATCH_UP_DAYS} from '../../../backup/catalog/read-back.js'

/**
 * The maximum number of slices into which a repository is split for verification. restic assigns each pack file to a
 * slice by the first byte of its ID, which has 256 values.
 */
const MAX_SLICES = 256
/**
 * A repository is verified one slice at a time. Above this many slices, the count is rounded down to a power of two.
 * With other large counts, restic makes some slices up to twice as big as others.
 */
const MAX_UNEVEN_SLICES = 32
/**
 * A repository is split into slices that are verified one by one. If the number of slices needed changes by more than
 * this factor, verification restarts at the first slice.
 */
const RESTART_FACTOR = 2
/** Tolerance for floating-point errors, so that 28 times 1/28 counts as 1. */
const EPSILON = 1e-9

/** One of the `count` slices into which a repository is divided for verification, numbered from 0. */
interface Slice {
  readonly index: number
  readonly count: number
}

/** The portion of a repository's data that a check reads. */
export type DataPortion = 'all' | 'none' | Slice

/** The progress of verifying a repository in daily subsets, until all of its data has been read once. */
export interface Rotation {
  /** When the download budget for verifying backups (`credit`) was last topped up, in days since 1970. */
  readonly day: number
  /** The repository is verified in `count` parts, one after another. This is the index of the next part. */
  readonly index: number
  readonly count: number
  /**
   * The remaining download budget for verifying backups, e.g. 0.1 for a tenth of the repository. It is topped up daily.
   */
  readonly credit: number
}

export function isSelected(selection: DataPortion, id: string): boolean {
  if (typeof selection === 'string') return selection === 'all'
  return Number.parseInt(id.slice(0, 2), 16) % selection.count === selection.index
}

/**
 * Tops up the budget that limits how much of a repository's data is verified. One daily allowance is added for each day
 * since the last call.
 * @param share the fraction of the repository that may be verified per day
 * @param today in days since 1970
 */
export function creditBudget(rotation: Rotation | undefined, share: number, today: number): Rotation {
  const wanted = sliceCount(share)
  const {count, credit, day, index} = rotation ?? {day: today - 1, index: today % wanted, count: wanted, credit: 0}
  // The verification budget grows with each elapsed day. If the clock was set back, the number of days would be
  // negative, so use 1.
  const days = today < day ? 1 : Math.min(today - day, MAX_CATCH_UP_DAYS)
  const restarts = index === 0 || wanted > count * RESTART_FACTOR || count > wanted * RESTART_FACTOR
  const position = restarts ? {index: 0, count: wanted} : {index, count}
  return {...position, day: today, credit: share === 0 ? 0 : Math.min(1, credit + days * share)}
}

/**
 * Returns the next subset of the repository to verify, and the progress to store afterwards. Returns undefined if
 * today's limit on the amount of data to verify has been reached.
 */
export function nextRead(rotation: Rotation): {readonly selection: DataPortion; readonly after: Rotation} | undefined {
  const {count, credit, index} = rotation
  if (credit + EPSILON >= 1) return {selection: 'all', after: {...rotation, credit: 0}}
  if (credit + EPSILON < 1 / count) return undefined
  return {selection: {index, count}, after: {...rotation, index: (index + 1) % count, credit: credit - 1 / count}}
}

/**
 * Returns how many slices to split a repository into, so that about one slice is verified per day.
 * @param share the fraction to verify per day; 0.3 gives 3 slices
 */
function sliceCount(share: number): number {
  const days = Math.min(MAX_SLICES, Math.floor(1 / share + EPSILON))
  return days <= MAX_UNEVEN_SLICES ? days : 2 ** Math.floor(Math.log2(days))
}
