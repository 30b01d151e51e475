import {withDetails, type Failure} from '../../domain/failure.js'
import {CLUSTER_EXPORT, type BackupTarget} from '../core/settings/target.js'

/** The IDs of a service's copies that were deleted at the destination `place`. */
export interface CopyDeletion {
  readonly place: string
  readonly deleted: readonly string[]
}

/**
 * The copies that retention has deleted, until their run reports them. A run deletes before a copy, after it, and when
 * the destination is full.
 */
export class DeletedCopies {
  /** Backup IDs, by destination and `BackupTarget.name`. */
  readonly #ids = new Map<string, Map<string, string[]>>()

  add({destination, name, service}: BackupTarget, ids: readonly string[]): void {
    if (destination.isPrimary || service.name === CLUSTER_EXPORT || ids.length === 0) return

    const byTarget = this.#ids.get(destination.name) ?? new Map<string, string[]>()
    byTarget.set(name, [...(byTarget.get(name) ?? []), ...ids])
    this.#ids.set(destination.name, byTarget)
  }

  /** Returns and forgets the IDs of a destination's deleted copies, by `BackupTarget.name`. */
  take(destination: string): ReadonlyMap<string, readonly string[]> {
    const byTarget = this.#ids.get(destination) ?? new Map<string, string[]>()
    this.#ids.delete(destination)
    return byTarget
  }
}

/** Returns a text such as `2 old copies`. */
export function oldCopies(ids: readonly string[]): string {
  return ids.length === 1 ? '1 old copy' : `${ids.length} old copies`
}

/** Returns a text such as `2 old copies deleted in usb`. */
export function deletedCopiesText(place: string, deleted: readonly string[]): string {
  return `${oldCopies(deleted)} deleted in ${place}`
}

/** Adds the copies that were deleted in spite of a failure to its message, and their IDs to `details.deleted`. */
export function withDeletedCopies(failed: Failure, deletions: readonly CopyDeletion[]): Failure {
  if (deletions.length === 0) return failed

  const texts = deletions.map(({deleted, place}) => deletedCopiesText(place, deleted))
  const message = `${failed.message} (${texts.join(', ')})`
  return withDetails({...failed, message}, {deleted: deletions.flatMap(({deleted}) => deleted)})
}
