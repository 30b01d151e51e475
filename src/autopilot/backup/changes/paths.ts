import {memoize} from '../../../domain/memoize.js'
import {volatileTest} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileTable} from './file-table.js'

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')))
}

export function baseNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** Removes the last extension: turns `x.jpg.locked` into `x.jpg`. A numeric extension, as in `syslog.1`, is kept. */
export function withoutSuffix(path: string): string {
  return path.replace(/\.(?!\d+$)[^./]+$/, '')
}

/** Returns the extension of a file, without the number of a rotated log. */
export function typeOf(path: string): string {
  const extensions = baseNameOf(path).toLowerCase().split('.').slice(1)
  return extensions.findLast((extension) => !/^\d+$/.test(extension)) ?? ''
}

export function isWithinAny(path: string, trees: readonly string[]): boolean {
  return trees.some((tree) => isWithin(path, tree))
}

/** Returns the longest common ancestor of the given file paths. */
export function commonTree(paths: Iterable<string>): string {
  let tree: string | undefined
  for (const path of paths) {
    tree ??= path
    while (tree.length > 1 && !isWithin(path, tree)) tree = parentOf(tree)
  }

  return tree ?? '/'
}

/**
 * Replaces the counters, dates and hashes in a path with `#`, so that `cameras/2026-01-31` and `cameras/2026-02-01`
 * become equal.
 */
export function withoutNumbers(path: string): string {
  return path
    .split('/')
    .map((name) => (/^[\da-f-]{2,}$/i.test(name) ? '#' : name.replaceAll(/\d+/g, '#')))
    .join('/')
}

/** Returns a 31-bit FNV-1a hash, which is fast enough to compute for every file of a backup. */
export function hashOf(text: string): number {
  let hash = 2_166_136_261
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.codePointAt(index)!, 16_777_619)
  return hash >>> 1
}

/** Matches SQLite's journal files, which disappear whenever the database is closed. */
const JOURNAL = /-(?:journal|shm|wal)$/
/** Linux's `PATH_MAX`. Looking up a tag in every parent of a longer path would take quadratic time. */
const MAX_PATH_LENGTH = 4096
/** The folders in which Snapper and ZFS show the snapshots of a file system. */
export const SNAPSHOT_FOLDERS = ['.snapshots', '.zfs']
const SCRATCH_FOLDERS = new Set(['tmp', 'cache', '.cache', 'Trash', 'node_modules', 'transcodes', ...SNAPSHOT_FOLDERS])

/**
 * Returns a predicate for the paths that are left out when backups are compared: matches of `patterns`, SQLite
 * journals, folders with a `CACHEDIR.TAG`, Git's `objects` folders, and the usual names of scratch and snapshot folders.
 * @param patterns the `volatile` setting
 * @param roots the source directories. Only the folders below them are judged by name, so a source may be in `/tmp`.
 * @param previous the files of the previous backup. Tags are taken from this list, so that a new tag cannot hide a loss.
 */
export function skipTest(
  patterns: readonly string[],
  roots: readonly string[],
  previous: FileTable | undefined,
): (path: string) => boolean {
  const isInScratchFolder = memoize((directory: string) => {
    let isBelowRoot = true
    for (let folder = directory; folder.length > 1; folder = parentOf(folder)) {
      isBelowRoot &&= !roots.includes(folder)
      const name = baseNameOf(folder)
      if (isBelowRoot && SCRATCH_FOLDERS.has(name)) return isWithinAny(directory, roots)
      if (name === 'objects' && previous?.has(`${parentOf(folder)}/HEAD`)) return true
      if (folder.length <= MAX_PATH_LENGTH && previous?.has(`${folder}/CACHEDIR.TAG`)) return true
    }

    return false
  })
  const isVolatile = volatileTest(patterns, roots)
  return (path) => JOURNAL.test(path) || isInScratchFolder(parentOf(path)) || isVolatile(path)
}
