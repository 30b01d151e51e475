import type {Failure} from '../failure.js'
import type {ClusterNode} from '../node/node.js'
import {GIB, MIB} from '../units.js'

/** The share of the available memory that Linux lets unwritten data take (`vm.dirty_ratio`). */
const CACHE_SHARE = 1 / 5
/** For a login that may not see the memory of a node. */
const ASSUMED_MEMORY_BYTES = 16 * GIB
const USUAL_IMAGE_BYTES = 4 * GIB
/** A smaller loss of free space is the everyday writing of other guests. */
const NOISE_BYTES = 16 * MIB
/** A pool with more free space than both limits is not worth the requests that look for other tasks. */
const FEW_TASKS = 4
const FILLING_SHARE = 0.9

/** Follows a sentence about a thin storage. */
export const POOL_RISK = 'If it fills up, all guests on it stop working'

/** The `reason` of a failure whose task may have lost data in a full pool. */
export const POOL_FILLED = 'pool-filled'

/** True if the disks that a task has written cannot be trusted, even if the task itself ended with OK. */
export function hasFilledPool({details}: Failure): boolean {
  return details?.reason === POOL_FILLED
}

/** True if a task goes on in a pool that it may fill. Its OK would prove nothing, so no advice may wait for it. */
export function isUnwatched({details}: Failure): boolean {
  return details?.unwatched === true
}

/** The free space at which a task is stopped, in bytes. The stop writes the node's page cache to the pool. */
export function stopReserve(nodes: readonly ClusterNode[], name: string): number {
  const {memoryBytes = ASSUMED_MEMORY_BYTES, memoryUsedBytes = 0} = nodes.find(({node}) => node === name) ?? {}
  return GIB + Math.round((memoryBytes - memoryUsedBytes) * CACHE_SHARE)
}

/** Judges the readings of one pool's free space while a task writes to it. */
export class PoolWatch {
  /** True if the pool ran out of space at any reading, although it may have recovered since. */
  hasFilled = false
  /** The last reading; infinite before the first. */
  freeBytes = Infinity
  /** The size of each other task that was seen, by UPID. One that has ended has still taken its space. */
  readonly rivals = new Map<string, number>()
  private peakBytes = 0

  /**
   * @param maxBytes the most that the task writes; 0 if that is unknown
   * @param reserveBytes the free space at which the task is stopped; 0 for never, and absent until that is decided
   * @param yieldBytes the reserve for a task that fits alone, but may have to give way to others; 0 for never
   */
  constructor(
    readonly maxBytes: number,
    public reserveBytes?: number,
    public yieldBytes = 0,
  ) {}

  /** Records a reading. */
  add(freeBytes: number): void {
    this.freeBytes = freeBytes
    this.peakBytes = Math.max(this.peakBytes, freeBytes)
    // A restore in place may begin in a full pool, because it deletes the old disks before it writes.
    this.hasFilled ||= freeBytes === 0 && this.peakBytes >= NOISE_BYTES
  }

  /** True if the readings do not show that the data fits. */
  get mayNotFit(): boolean {
    return this.freeBytes !== Infinity && !this.fitsBeside(0)
  }

  /** True if the task is worth a warning when nothing watches it. Disks of an unknown size are usually small images. */
  get isTight(): boolean {
    return this.mayNotFit && (this.maxBytes > 0 || this.peakBytes < USUAL_IMAGE_BYTES)
  }

  /** True if a few tasks like this one would not fit, or if the pool is filling fast. */
  get mayGetCrowded(): boolean {
    if (this.freeBytes === Infinity) return false
    return this.freeBytes < Math.max(FEW_TASKS * (this.maxBytes || Infinity), FILLING_SHARE * this.peakBytes)
  }

  get isStoppable(): boolean {
    // Frequent readings begin early enough to see the pool reach that level.
    if (this.freeBytes < 4 * this.yieldBytes) return true
    return this.reserveBytes === undefined ? this.mayNotFit : this.reserveBytes > 0
  }

  get needsStop(): boolean {
    return this.freeBytes < (this.reserveBytes ?? 0)
  }

  /** True if the task must be stopped, because it does not fit beside the others that have run with it. */
  get mustYield(): boolean {
    const otherBytes = this.rivals.values().reduce((sum, bytes) => sum + bytes, 0)
    // The others write on until its volumes are deleted, which takes a second reserve. But most disks are mostly
    // empty, so the stop comes that early only after half of the free space is really gone.
    const levelBytes = Math.min(2 * this.yieldBytes, Math.max(this.yieldBytes, this.peakBytes / 2))
    return this.freeBytes < levelBytes && otherBytes > 0 && !this.fitsBeside(otherBytes)
  }

  private fitsBeside(otherBytes: number): boolean {
    return (this.maxBytes || Infinity) + otherBytes <= this.peakBytes
  }
}
