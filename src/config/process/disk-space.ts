import fs from 'node:fs'

/** The space on a local filesystem. */
export interface DiskSpace {
  /** Infinite if the filesystem reports no size, like some network shares. */
  readonly freeBytes: number
  /** Zero if the filesystem reports no size. */
  readonly totalBytes: number
  /** Infinite on a filesystem without a limit, such as Btrfs. */
  readonly freeInodes: number
}

/**
 * Returns the space that users other than root have on a folder's filesystem. Blocks on an unresponsive share.
 * @throws if the folder does not exist, or cannot be reached
 */
export function diskSpace(folder: string): DiskSpace {
  return spaceOf(fs.statfsSync(folder))
}

export function spaceOf({bavail, blocks, bsize, ffree, files}: fs.StatsFs): DiskSpace {
  return {
    freeBytes: blocks === 0 ? Infinity : bavail * bsize,
    totalBytes: blocks * bsize,
    freeInodes: files > 0 ? ffree : Infinity,
  }
}

/** Returns the free space of a folder in bytes; undefined if the folder does not exist, or its filesystem reports no size. */
export function freeBytes(folder: string): number | undefined {
  try {
    const space = diskSpace(folder)
    return space.freeBytes === Infinity ? undefined : space.freeBytes
  } catch {
    return undefined
  }
}
