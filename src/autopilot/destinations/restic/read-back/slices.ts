import * as z from 'zod/mini'
import {MAX_CATCH_UP_DAYS} from '../../../catalog/read-back.js'

/** The most slices that a repository can have, because restic assigns a pack to a slice by the first byte of its ID. */
const MAX_SLICES = 256
/** Above this number of slices, use only divisors of 256. Other numbers would give slices of very different sizes. */
const MAX_UNEVEN_SLICES = 32
/** If the budget changes by more than this factor, a new cycle begins without waiting for the end of the current one. */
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
  /** The day up to which the budget was credited, in days since 1970. */
  day: z.int(),
  /** The slice to read next. */
  index: z.int(),
  count: z.int(),
  /** The share of the repository that may be read now. */
  credit: z.number(),
})

/** The position in the cycle that reads every slice once. */
export type Rotation = z.infer<typeof rotationSchema>

export function isSelected(selection: Selection, id: string): boolean {
  if (typeof selection === 'string') return selection === 'all'
  return Number.parseInt(id.slice(0, 2), 16) % selection.count === selection.index
}

/**
 * Credits the read budget for the days since the last call.
 * @param share of the repository, per day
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
 * Returns the next slice that the budget allows to read, and the rotation state after that read. Returns undefined if
 * no read is due.
 */
export function nextRead(rotation: Rotation): {readonly selection: Selection; readonly after: Rotation} | undefined {
  const {count, credit, index} = rotation
  if (credit + EPSILON >= 1) return {selection: 'all', after: {...rotation, credit: 0}}
  if (credit + EPSILON < 1 / count) return undefined
  return {selection: {index, count}, after: {...rotation, index: (index + 1) % count, credit: credit - 1 / count}}
}

/** Returns the number of slices for a daily share. It is rounded down, so that a day needs at most one slice. */
function sliceCount(share: number): number {
  const days = Math.min(MAX_SLICES, Math.floor(1 / share + EPSILON))
  return days <= MAX_UNEVEN_SLICES ? days : 2 ** Math.floor(Math.log2(days))
}
