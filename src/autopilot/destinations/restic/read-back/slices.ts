import * as z from 'zod/mini'
import {MAX_CATCH_UP_DAYS} from '../../../catalog/read-back.js'

/**
 * A repository is verified in slices, one subset of its packs at a time. There can be at most 256, because restic
 * assigns packs to subsets by the first byte of their ID.
 */
const MAX_SLICES = 256
/**
 * A repository is verified in subsets. If there are more subsets than this, their number is rounded down to a power of
 * two. restic divides 256 groups of data among the subsets, so other large numbers would give very uneven sizes.
 */
const MAX_UNEVEN_SLICES = 32
/**
 * Verification of a repository starts over from its first subset if the configured amount to verify per day changes by
 * more than this factor.
 */
const RESTART_FACTOR = 2
/** Tolerance for floating-point errors, so that 28 times 1/28 counts as 1. */
const EPSILON = 1e-9

/** One of the `count` slices into which a repository is divided for verification, numbered from 0. */
export interface Slice {
  readonly index: number
  readonly count: number
}

/** The portion of a repository's data that a check reads. */
export type Selection = 'all' | 'none' | Slice

export const rotationSchema = z.object({
  /** The day on which the daily download budget for verifying backups was last topped up, in days since 1970. */
  day: z.int(),
  /** The index of the subset of the repository's data to verify next. */
  index: z.int(),
  count: z.int(),
  /**
   * How much of the repository may still be downloaded for verification, as a fraction of its size. This budget grows
   * every day.
   */
  credit: z.number(),
})

/** The progress of verifying a repository in daily subsets, until all of its data has been read once. */
export type Rotation = z.infer<typeof rotationSchema>

export function isSelected(selection: Selection, id: string): boolean {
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
  // If the system clock was set back, assume that one day has passed, so that the daily verification of backups
  // continues.
  const days = today < day ? 1 : Math.min(today - day, MAX_CATCH_UP_DAYS)
  const restarts = index === 0 || wanted > count * RESTART_FACTOR || count > wanted * RESTART_FACTOR
  const position = restarts ? {index: 0, count: wanted} : {index, count}
  return {...position, day: today, credit: share === 0 ? 0 : Math.min(1, credit + days * share)}
}

/**
 * Returns the next subset of the repository to verify, and the progress to store afterwards. Returns undefined if
 * today's limit on the amount of data to verify has been reached.
 */
export function nextRead(rotation: Rotation): {readonly selection: Selection; readonly after: Rotation} | undefined {
  const {count, credit, index} = rotation
  if (credit + EPSILON >= 1) return {selection: 'all', after: {...rotation, credit: 0}}
  if (credit + EPSILON < 1 / count) return undefined
  return {selection: {index, count}, after: {...rotation, index: (index + 1) % count, credit: credit - 1 / count}}
}

/**
 * Returns the number of subsets into which a repository is divided for verification, given the fraction to verify per
 * day. The number is rounded down, so that each subset is large enough to use up a day's quota.
 */
function sliceCount(share: number): number {
  const days = Math.min(MAX_SLICES, Math.floor(1 / share + EPSILON))
  return days <= MAX_UNEVEN_SLICES ? days : 2 ** Math.floor(Math.log2(days))
}
