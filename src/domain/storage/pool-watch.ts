import type {Failure} from '../failure.js'
import {GIB, MIB} from '../units.js'

/** The space that a watched task leaves free. A pool that fills quickly gets up to `MAX_RESERVE_BYTES`. */
export const MIN_RESERVE_BYTES = GIB
const MAX_RESERVE_BYTES = 4 * GIB
/** Time from one reading until a stop after the next reading has taken effect. */
const STOP_MS = 3000
/** A smaller loss of free space is the everyday writing of other guests. */
const NOISE_BYTES = 16 * MIB
/** The write speed that the interval between two readings allows for. */
const MAX_BYTES_PER_MS = (8 * GIB) / 1000
const MIN_INTERVAL_MS = 250
const MAX_INTERVAL_MS = 5000

/** The `reason` of a failure whose task may have lost data in a full pool. */
export const POOL_FILLED = 'pool-filled'

/** True if the disks that a task has written cannot be trusted, even if the task itself ended with OK. */
export function hasFilledPool({details}: Failure): boolean {
  return details?.['reason'] === POOL_FILLED
}

/** True if a task goes on in a pool that it may fill. Its OK would prove nothing, so no advice may wait for it. */
export function isUnwatched({details}: Failure): boolean {
  return details?.['unwatched'] === true
}

/** Limits for the space that a task leaves free, instead of the usual ones. `minBytes` wins. */
export interface ReserveLimits {
  readonly minBytes: number
  readonly maxBytes: number
}

/** Judges the readings of one pool's free space while a task writes to it. */
export class PoolWatch {
  /** True if the pool ran out of space at any reading, although it may have recovered since. */
  hasFilled = false
  #peakBytes = 0
  #bytesPerMs = 0
  #last: {readonly freeBytes: number; readonly timeMs: number} | undefined

  /** @param diskBytes the full size of the new disks; 0 if it is unknown */
  constructor(
    private readonly diskBytes: number,
    private readonly limits: ReserveLimits = {minBytes: 0, maxBytes: Infinity},
  ) {}

  /** Records a reading. */
  add(freeBytes: number, timeMs: number): void {
    const last = this.#last ?? {freeBytes, timeMs}
    this.#bytesPerMs = (last.freeBytes - freeBytes) / Math.max(MIN_INTERVAL_MS, timeMs - last.timeMs)
    this.#peakBytes = Math.max(this.#peakBytes, freeBytes)
    this.#last = {freeBytes, timeMs}
    this.hasFilled ||= freeBytes === 0 && this.#isFilling
  }

  /** The last reading; infinite before the first. */
  get freeBytes(): number {
    return this.#last?.freeBytes ?? Infinity
  }

  /** True if the readings show that the disks may not fit. */
  get isTight(): boolean {
    return this.#last !== undefined && (this.diskBytes || MAX_RESERVE_BYTES) > this.#peakBytes
  }

  get needsStop(): boolean {
    return this.#isFilling && this.freeBytes < this.#reserveBytes
  }

  /** Time until the next reading. Each one runs `lvs` on the node, so a pool with much space is read rarely. */
  get intervalMs(): number {
    const safeMs = (this.freeBytes - this.#reserveBytes) / MAX_BYTES_PER_MS
    return Math.min(MAX_INTERVAL_MS, Math.max(MIN_INTERVAL_MS, Math.floor(safeMs)))
  }

  /** A restore in place may begin in a full pool, because it deletes the old disks before it writes. */
  get #isFilling(): boolean {
    return this.#peakBytes - this.freeBytes >= NOISE_BYTES
  }

  get #reserveBytes(): number {
    return Math.max(this.limits.minBytes, Math.min(this.limits.maxBytes, this.#usualReserveBytes))
  }

  get #usualReserveBytes(): number {
    // The speed is that of the whole pool, so it includes the tasks of other commands and machines.
    const reserve = Math.min(MAX_RESERVE_BYTES, Math.max(MIN_RESERVE_BYTES, this.#bytesPerMs * STOP_MS))
    const spareBytes = this.#peakBytes - this.diskBytes
    // Disks that fit at their full size are stopped only if something else takes the space beside them.
    return this.diskBytes > 0 && spareBytes >= 0 ? Math.min(reserve, spareBytes / 2) : reserve
  }
}
