import type {FileEntry} from '../../core/state/catalog-records.js'
import {isLossOfFile} from './compare.js'
import {MIN_AGE_MS} from './housekeeping.js'
import type {Loss} from './loss.js'
import {hashOf} from './paths.js'

/** Limits the size of a service's history in the state database. */
const MAX_REWRITES = 10_000

/** A file that was overwritten in the last 30 days, so that its modification time no longer shows its age. */
export interface Rewrite {
  /** The hash of the file's path. */
  readonly id: number
  /** The earliest modification time that was seen for the path, in ms since 1970. */
  readonly first: number
  /** When a backup last found the file overwritten, in ms since 1970. */
  readonly last: number
  /** Set if the file kept its size and modification time. */
  readonly silent?: true
}

/** Tells how old the files of a service are at the time of a backup. */
export class FileAges {
  private readonly rewrites: ReadonlyMap<number, Rewrite>

  constructor(
    rewrites: readonly Rewrite[],
    private readonly now: number,
  ) {
    const recent = rewrites.filter(({last}) => now - last < MIN_AGE_MS)
    this.rewrites = new Map(recent.map((rewrite) => [rewrite.id, rewrite]))
  }

  /** True if the file has not changed for 30 days. */
  isOld({modifiedAt = 0}: FileEntry): boolean {
    return this.now - modifiedAt * 1000 >= MIN_AGE_MS
  }

  /** True if a file was overwritten after 30 days without a change, or was deleted from a path that is 30 days old. */
  isLost(loss: Loss): boolean {
    const {modifiedAt = 0} = loss.file
    const {first = modifiedAt * 1000} = this.rewriteOf(loss.file) ?? {}
    if (isLossOfFile(loss)) return this.now - Math.min(first, modifiedAt * 1000) >= MIN_AGE_MS
    // If a host's clock is far behind, a file that changes every day looks old. But then its time has been seen to grow.
    return this.isOld(loss.file) && modifiedAt * 1000 <= first
  }

  /**
   * True if a file's contents changed without a new size or time, for the first time in 30 days. A file that does so
   * again belongs to a program that keeps the time, such as VeraCrypt, and counts as overwritten.
   */
  isCorrupted({file, kind}: Loss): boolean {
    return kind === 'corrupted' && this.rewriteOf(file)?.silent === undefined
  }

  /** Returns the records to store after these changes. Beyond the limit, the oldest paths are kept. */
  after(changes: Iterable<Loss>): Rewrite[] {
    const rewrites = new Map(this.rewrites)
    for (const {file, kind} of changes) {
      if (rewrites.size >= 2 * MAX_REWRITES) break
      if (kind === 'deleted' && rewrites.size === 0) continue

      const id = hashOf(file.path)
      const first = Math.min((file.modifiedAt ?? 0) * 1000, rewrites.get(id)?.first ?? Infinity)
      if (kind === 'deleted') rewrites.delete(id)
      else rewrites.set(id, {id, first, last: this.now, ...(kind === 'corrupted' && {silent: true})})
    }

    return [...rewrites.values()].sort((a, b) => a.first - b.first).slice(0, MAX_REWRITES)
  }

  private rewriteOf(file: FileEntry): Rewrite | undefined {
    return this.rewrites.size === 0 ? undefined : this.rewrites.get(hashOf(file.path))
  }
}
