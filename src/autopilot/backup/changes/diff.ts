/** Lists every difference between two file lists. Unlike the rules for losses, it skips no caches and finds no moves. */

import {defined} from '../../../domain/defined.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {isNumbered, withoutNumber} from './equal-names.js'
import type {FileTable} from './file-table.js'
import {parentOf} from './paths.js'

export interface FileChange {
  readonly change: 'added' | 'changed' | 'deleted'
  readonly path: string
  /** The size in the later backup, or the last size of a deleted file. Absent for links and special files. */
  readonly sizeBytes?: number
  /** The size of a changed file in the earlier backup. */
  readonly previousSizeBytes?: number
}

/** The number of files for each kind of change. */
export type ChangeCounts = Readonly<Record<FileChange['change'], number>>

export interface ChangeTotals extends ChangeCounts {
  /** The size of the added and changed files. restic stores at most this much for them. */
  readonly newBytes: number
  /** The change of the total size. Negative if the files have shrunk. */
  readonly growthBytes: number
}

export interface FolderChanges extends ChangeTotals {
  readonly path: string
}

/** True for the files in which the autopilot describes a backup. Database dumps are not among them. */
export function isBackupMetadata(path: string): boolean {
  return path === METADATA_FOLDER || parentOf(path) === METADATA_FOLDER
}

/**
 * True if two entries of one path have different contents. Checksums decide, then `modified`, and then sizes and
 * modification times.
 * @param modified the paths whose contents differ, if the destination can tell
 */
export function differs(a: FileEntry, b: FileEntry, modified?: ReadonlySet<string>): boolean {
  // tar lists the contents of hard links under only one of their names.
  if (a.type === 'link' || b.type === 'link') return a.modifiedAt !== b.modifiedAt
  if (a.type !== b.type || a.sizeBytes !== b.sizeBytes) return true
  if (a.sha256 !== undefined && b.sha256 !== undefined) return a.sha256 !== b.sha256

  const isCompared = a.type === 'file' && a.sha256 === undefined && b.sha256 === undefined && !isNumbered(a.path)
  return isCompared && modified !== undefined ? modified.has(a.path) : a.modifiedAt !== b.modifiedAt
}

/**
 * Yields the added and changed entries of a backup, and then the deleted ones. Directories and permissions do not count.
 * @param modified see `differs`
 */
export function* changesBetween(
  earlier: FileTable,
  later: FileTable,
  modified?: ReadonlySet<string>,
): Generator<FileChange> {
  if (earlier === later) return

  const [before, after] = [entriesOf(earlier), entriesOf(later)]
  for (const file of after.all()) {
    const {path, sizeBytes} = file
    const previous = before.get(path)
    if (previous === undefined) {
      yield {change: 'added', path: withoutNumber(path), ...defined({sizeBytes})}
    } else if (differs(previous, file, modified)) {
      yield {
        change: 'changed',
        path: withoutNumber(path),
        ...defined({sizeBytes, previousSizeBytes: previous.sizeBytes}),
      }
    }
  }

  for (const {path, sizeBytes} of before.all()) {
    if (after.get(path) === undefined) yield {change: 'deleted', path: withoutNumber(path), ...defined({sizeBytes})}
  }
}

/** Adds symbolic links and special files to the lookups of a table. */
function entriesOf(table: FileTable): {get(path: string): FileEntry | undefined; all(): Generator<FileEntry>} {
  const special = new Map<string, FileEntry>()
  for (const entry of table) {
    if (!['directory', 'file', 'link'].includes(entry.type)) special.set(entry.path, entry)
  }

  return {
    get: (path) => table.get(path) ?? special.get(path),
    *all() {
      for (const file of table.values()) if (!isBackupMetadata(file.path)) yield file

      yield* special.values()
    },
  }
}

/** Returns by how many bytes a change has made the backup larger. */
export function growthOf({change, previousSizeBytes = 0, sizeBytes = 0}: FileChange): number {
  return change === 'deleted' ? 0 - sizeBytes : sizeBytes - previousSizeBytes
}

export function totalsOf(changes: Iterable<FileChange>): ChangeTotals {
  const totals = {added: 0, changed: 0, deleted: 0, newBytes: 0, growthBytes: 0}
  for (const file of changes) {
    totals[file.change]++
    totals.growthBytes += growthOf(file)
    if (file.change !== 'deleted') totals.newBytes += file.sizeBytes ?? 0
  }

  return totals
}

/**
 * Sums changes by the subfolders of some roots, with the most new data first. Files directly in a root count for the
 * root, and files outside of all roots for their own folder.
 */
export function totalsByFolder(changes: readonly FileChange[], roots: readonly string[]): FolderChanges[] {
  const innermostFirst = roots.toSorted((a, b) => b.length - a.length)
  function folderOf({path}: FileChange): string {
    const root = innermostFirst.find((candidate) => isWithin(path, candidate))
    const end = root === undefined ? -1 : path.indexOf('/', root.length + 1)
    return end < 0 ? parentOf(path) : path.slice(0, end)
  }

  const folders = [...Map.groupBy(changes, folderOf)].map(([path, files]) => ({path, ...totalsOf(files)}))
  return folders.sort((a, b) => b.newBytes - a.newBytes || a.growthBytes - b.growthBytes)
}

/** Returns a text such as `2 added, 1 changed, 0 deleted`. */
export function countsText({added, changed, deleted}: ChangeCounts): string {
  return `${added} added, ${changed} changed, ${deleted} deleted`
}
