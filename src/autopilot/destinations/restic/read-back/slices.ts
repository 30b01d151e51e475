import * as z from 'zod/mini'
import {MAX_CATCH_UP_DAYS} from '../../../catalog/read-back.js'

/**
 * A repository is verified in slices, one subset of its packs at a time. There can be at most 256, because restic
 * assigns packs to subsets by the first byte of their ID.
 */
const MAX_SLICES = 256
/**
 * When a repository is verified in more subsets than this, their number must divide 256. Other numbers would give
 * subsets of very different sizes.
 */
const MAX_UNEVEN_SLICES = 32
/**
 * If the amount of data to verify per day changes by more than this factor, the cycle through the repository restarts
 * immediately.
 */
const RESTART_FACTOR = 2
/** Absorbs rounding errors, so that 28 times 1/28 is a complete cycle. */
const EPSILON = 1e-9

/** One of the `count` slices into which a repository is divided for verification, numbered from 0. */
export interface Slice {
  readonly index: number
  readonly count: number
}

/** The portion of a repository's data that a check reads. */
export type Selection = 'all' | 'none' | Slice

export const rotationSchema = z.object({
  /** The last day whose verification allowance has been added to `credit`, in days since 1970. */
  day: z.int(),
  /** The number of the repository subset to verify next. */
  index: z.int(),
  count: z.int(),
  /** The unused verification allowance, as a share of the repository's data. */
  credit: z.number(),
})

/** The progress of verifying a repository in daily subsets, until all of its data has been read once. */
export type Rotation = z.infer<typeof rotationSchema>

export function isSelected(selection: Selection, id: string): boolean {
  if (typeof selection === 'string') return selection === 'all'
  return Number.parseInt(id.slice(0, 2), 16) % selection.count === selection.index
}

/**
 * Increases the amount of data that may be verified, by the daily allowance for each day since the last call.
 * @param share the daily allowance, as a share of the repository
 * @param today in days since 1970
 */
export function creditBudget(rotation: Rotation | undefined, share: number, today: number): Rotation {
  const wanted = sliceCount(share)
  const {count, credit, day, index} = rotation ?? {day: today - 1, index: today % wanted, count: wanted, credit: 0}
  // Keep verifying even if the clock was set back.
  const days = today < day ? 1 : Math.min(today - day, MAX_CATCH_UP_DAYS)
  const restarts = index === 0 || wanted > count * RESTART_FACTOR || count > wanted * RESTART_FACTOR
  const position = restarts ? {index: 0, count: wanted} : {index, count}
  return {...position, day: today, credit: share === 0 ? 0 : Math.min(1, credit + days * share)}
}

/**
 * Returns the next subset of the repository to verify, and the progress to store afterwards. Returns undefined if the
 * verification allowance is used up.
 */
export function nextRead(rotation: Rotation): {readonly selection: Selection; readonly after: Rotation} | undefined {
  const {count, credit, index} = rotation
  if (credit + EPSILON >= 1) return {selection: 'all', after: {...rotation, credit: 0}}
  if (credit + EPSILON < 1 / count) return undefined
  return {selection: {index, count}, after: {...rotation, index: (index + 1) % count, credit: credit - 1 / count}}
}

/**
 * Returns how many subsets to divide a repository into, given the share to verify per day. It is rounded down, so that
 * at most one subset is read per day.
 */
function sliceCount(share: number): number {
  const days = Math.min(MAX_SLICES, Math.floor(1 / share + EPSILON))
  return days <= MAX_UNEVEN_SLICES ? days : 2 ** Math.floor(Math.log2(days))
}
