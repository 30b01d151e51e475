/** Sizes the batches of a mirror. restic scans all earlier files again after each batch, so there should be few. */

import fs from 'node:fs'
import {GIB, MIB} from '../../../../domain/units.js'
import type {WorkFolder} from '../../../core/work-folder.js'
import {unpack, type PackedList} from './changes.js'

/** A snapshot is saved after each batch, so an interruption loses at most this much. */
export const MAX_BATCH_BYTES = 32 * GIB
export const MAX_BATCH_FILES = 50_000
/** The disk space that each file is assumed to need in addition to its contents. */
export const OVERHEAD_BYTES = 4096
/** Downloads may use only half of the free space, because the repository may be on the same disk. */
export const SHARE_OF_FREE_BYTES = 0.5
/** A changed file needs a second inode until it replaces its placeholder. */
export const SHARE_OF_FREE_INODES = 0.5
/** A batch stays well below its size limit, because files may grow after they were listed. */
export const SHARE_OF_LIMIT = 0.75

const WANTED_BATCHES = 10
/** restic's pack files have 16 MiB. Half of that leaves inodes for its other files. */
const BYTES_PER_REPOSITORY_FILE = 8 * MIB
/** A batch of this share of the free space hardly affects other backups, so a small change is not split. */
const MINOR_SHARE = 0.05

/** The files that a backup has to fetch. */
export interface Backlog {
  readonly bytes: number
  readonly files: number
  readonly largestBytes: number
  /** The number of batches to aim for: ten, or more if the limits of a batch require it. */
  readonly batches: number
}

interface Space {
  readonly bytes: number
  readonly inodes: number
}

export function backlogOf(changed: PackedList): Backlog {
  let bytes = 0
  let largestBytes = 0
  for (const file of changed.from()) {
    const {sizeBytes} = unpack(file)
    bytes += sizeBytes
    largestBytes = Math.max(largestBytes, sizeBytes)
  }

  const files = changed.length
  const batches = Math.max(WANTED_BATCHES, bytes / MAX_BATCH_BYTES, files / MAX_BATCH_FILES)
  return {bytes, files, largestBytes, batches}
}

/** Returns the free space and inodes that a folder needs for batches of the wanted size. */
export function wantedSpace(backlog: Backlog): Space {
  return {
    bytes: batchBytes(backlog) / (SHARE_OF_FREE_BYTES * SHARE_OF_LIMIT),
    inodes: backlog.files / backlog.batches / SHARE_OF_FREE_INODES,
  }
}

/**
 * Returns the size of a batch in this folder, relative to the wanted size. On the repository's disk, only the space
 * that will be left after the backup counts, assuming no compression or deduplication. The backlog must not be empty.
 * @param mirror the space that the mirror needs with its smallest batch
 * @param repository the folder of the repository, if it is local
 */
export function speedIn(work: WorkFolder, backlog: Backlog, mirror: Space, repository: string | undefined): number {
  let spareBytes = work.freeBytes
  let spareInodes = work.freeInodes - mirror.inodes
  if (isSameDisk(work.folder, repository)) {
    spareBytes -= backlog.bytes + mirror.bytes
    spareInodes -= backlog.bytes / BYTES_PER_REPOSITORY_FILE
  }

  const wanted = wantedSpace(backlog)
  return Math.max(0, Math.min(spareBytes / wanted.bytes, spareInodes / wanted.inodes))
}

/**
 * Returns the size in bytes that a batch in this folder should not exceed. On the repository's disk, that is little
 * more than the wanted size, because other services may be storing their backups at the same time.
 */
export function batchLimit(work: WorkFolder, backlog: Backlog, repository: string | undefined): number {
  if (!isSameDisk(work.folder, repository)) return MAX_BATCH_BYTES

  const limit = Math.max(batchBytes(backlog) + backlog.largestBytes, work.freeBytes * MINOR_SHARE)
  return Math.min(limit, MAX_BATCH_BYTES)
}

function batchBytes({batches, bytes, files}: Backlog): number {
  return (bytes + files * OVERHEAD_BYTES) / batches
}

function isSameDisk(folder: string, repository: string | undefined): boolean {
  try {
    return repository !== undefined && fs.statSync(folder).dev === fs.statSync(repository).dev
  } catch {
    // The next step that uses the missing folder reports it.
    return false
  }
}
