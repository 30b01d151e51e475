/**
 * Recognizes what applications do to their own recent files, without a list of applications. The rules and their price
 * are in docs/reference/findings.md and docs/getting-started/what-ok-means.md.
 */

import {DAY_MS} from '../../../domain/time/duration.js'
import {isMedia} from '../../core/media.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import type {IndexedBackup, Loss} from './loss.js'
import {isWithinAny, parentOf, typeOf, withoutSuffix} from './paths.js'
import type {RowSelection} from './selection.js'

/** Files that are deleted or overwritten below this age are work in progress, logs or downloads, and are not lost. */
export const MIN_AGE_MS = 30 * DAY_MS
/** New files replace deleted ones if they have at least this share of their bytes. */
const MIN_REPLACED_SHARE = 1 / 4

interface Changes {
  readonly earlier: IndexedBackup
  readonly current: IndexedBackup
  readonly arrivals: RowSelection<FileEntry>
  /** The mounts that containers write to. */
  readonly written: readonly string[]
}

/** What one folder has lost and gained. */
interface Turnover {
  deletedBytes: number
  addedBytes: number
  readonly deletedTypes: Set<string>
  readonly addedTypes: Set<string>
}

/** True for a file that an application may tidy up: it is younger than 30 days, and no photo, recording or music. */
export function isTransient({modifiedAt = 0, path}: FileEntry, now: number): boolean {
  return now - modifiedAt * 1000 < MIN_AGE_MS && !isMedia(path)
}

/** Returns the earlier paths of the files that have reappeared with an added suffix, as ransomware renames them. */
export function suffixedPaths(arrivals: Iterable<FileEntry>, earlier: IndexedBackup): Set<string> {
  const paths = new Set<string>()
  for (const {path} of arrivals) {
    const original = withoutSuffix(path)
    if (original !== path && earlier.files.has(original)) paths.add(original)
  }

  return paths
}

/** Leaves out the transient files that new files have replaced, and those that a container overwrites every day. */
export function withoutHousekeeping(losses: RowSelection<Loss>, changes: Changes): RowSelection<Loss> {
  const {current, earlier, written} = changes
  const transient = losses.filter(({file}) => isTransient(file, current.time))
  if (transient.length === 0) return losses

  const deleted = transient.filter(({kind}) => kind === 'deleted').map(({file}) => file)
  const isReplaced = deleted.length === 0 ? () => false : replacementTest(deleted, changes)
  const isDaily = ({modifiedAt = 0, path}: FileEntry): boolean =>
    earlier.time - modifiedAt * 1000 < DAY_MS && isWithinAny(path, written)
  return losses.filter(({file, kind}) => {
    if (!isTransient(file, current.time)) return true
    return kind === 'deleted' ? !isReplaced(file) : kind !== 'overwritten' || !isDaily(file)
  })
}

/** Returns a test for the deleted files whose nearest remaining folder got enough new files of their type. */
function replacementTest(
  deleted: Iterable<FileEntry>,
  {arrivals, current, earlier}: Changes,
): (file: FileEntry) => boolean {
  const remaining = new Set(['/'])
  for (const {path, type} of current.files.values()) {
    const innermost = type === 'directory' ? path : parentOf(path)
    for (let folder = innermost; folder.length > 1 && !remaining.has(folder); folder = parentOf(folder)) {
      remaining.add(folder)
    }
  }

  const turnovers = new Map<string, Turnover>()
  for (const {path, sizeBytes = 0} of deleted) {
    const folder = nearestFolder(path, remaining)
    const turnover = turnovers.get(folder) ?? emptyTurnover()
    turnovers.set(folder, turnover)
    turnover.deletedBytes += sizeBytes
    turnover.deletedTypes.add(typeOf(path))
  }

  for (const {path, sizeBytes = 0} of arrivals) {
    const turnover = turnovers.get(nearestFolder(path, turnovers))
    if (turnover?.deletedTypes.has(typeOf(path)) !== true || earlier.files.has(path)) continue

    turnover.addedBytes += sizeBytes
    turnover.addedTypes.add(typeOf(path))
  }

  const suffixed = suffixedPaths(arrivals, earlier)
  return ({path}) => {
    const {addedBytes, addedTypes, deletedBytes} = turnovers.get(nearestFolder(path, remaining))!
    return addedTypes.has(typeOf(path)) && addedBytes >= deletedBytes * MIN_REPLACED_SHARE && !suffixed.has(path)
  }
}

function emptyTurnover(): Turnover {
  return {deletedBytes: 0, addedBytes: 0, deletedTypes: new Set(), addedTypes: new Set()}
}

/** Returns the innermost of some folders that contains a file, or else `/`. */
function nearestFolder(file: string, folders: Pick<ReadonlySet<string>, 'has'>): string {
  let folder = parentOf(file)
  while (folder.length > 1 && !folders.has(folder)) folder = parentOf(folder)
  return folder.length > 1 ? folder : '/'
}
