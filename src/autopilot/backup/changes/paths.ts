import {createHash} from 'node:crypto'
import {memoize} from '../../../domain/memoize.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')))
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** Removes the last extension: turns `x.jpg.locked` into `x.jpg`. A numeric extension, as in `syslog.1`, is kept. */
export function withoutSuffix(path: string): string {
  return path.replace(/\.(?!\d+$)[^./]+$/, '')
}

export function isWithinAny(path: string, trees: readonly string[]): boolean {
  return trees.some((tree) => isWithin(path, tree))
}

/** Returns the longest common ancestor of the given file paths. */
export function commonTree(paths: readonly string[]): string {
  let tree = paths[0] ?? '/'
  for (const path of paths) {
    while (tree.length > 1 && !isWithin(path, tree)) tree = parentOf(tree)
  }
  return tree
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

/** Returns a 16-character hash of a text, so that long paths take little space in the state database. */
export function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

/** Matches SQLite's journal files, which disappear whenever the database is closed. */
const JOURNAL = /-(?:journal|shm|wal)$/

/**
 * Returns a predicate for paths to ignore when comparing backups: SQLite journals, cache directories (marked by
 * `CACHEDIR.TAG`), and matches of `patterns`.
 * @param patterns globs for absolute paths, or for names at any depth
 * @param previous the files of the previous backup. Cache directories are taken from this list, so that a new
 * `CACHEDIR.TAG` cannot hide lost files.
 */
export function volatileTest(patterns: readonly string[], previous: Iterable<FileEntry>): (path: string) => boolean {
  const tagged = new Set<string>()
  for (const {path} of previous) if (path.endsWith('/CACHEDIR.TAG')) tagged.add(parentOf(path))
  const tagLengths = new Set([...tagged].map((path) => path.length))
  const isTagged = memoize((directory: string) => {
    for (let end = directory.length; end > 0; end = directory.lastIndexOf('/', end - 1)) {
      if (tagLengths.has(end) && tagged.has(directory.slice(0, end))) return true
    }
    return false
  })
  const expressions = patterns.map((pattern) => globToRegExp(pattern))
  return (path) =>
    JOURNAL.test(path) ||
    tagged.has(path) ||
    (tagged.size > 0 && isTagged(parentOf(path))) ||
    expressions.some((expression) => expression.test(path))
}

function globToRegExp(pattern: string): RegExp {
  const source = pattern
    .replace(/\/+$/, '')
    .replaceAll(/[$()+.[\\\]^{|}]/g, String.raw`\$&`)
    .replaceAll('?', '[^/]')
    .replaceAll(/\*+/g, (stars) => (stars.length > 1 ? '.*' : '[^/]*'))
  return new RegExp(`${pattern.startsWith('/') ? '^' : '/'}${source}(?:/|$)`, 's')
}
