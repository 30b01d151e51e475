import {posix} from 'node:path'
import type {Contents} from './contents.js'

const DUMP_NAME = /\.(?:sql|dump|pgdump|pgsql|archive)(?:\.(?:gz|zst|xz|bz2|lz4|zip|gpg|age))*$/i
const ARCHIVE_NAME = /\.(?:t?gz|t?xz|zst|bz2|lz4|tar|zip|bak)$/i
const TAR_NAME = /\.(?:tgz|tar(?:\.\w+)?)$/i
const DUMP_WORD = /dump|backup|export/i
/**
 * Matches files that are never dumps: logs, including rotated ones, and the upload and cache folders of applications.
 */
const APPLICATION_FILE = /(?:^|[/._-])logs?(?:[/._-]|$)|\.\d{1,3}\.\w+$|(?:^|\/)\.?(?:uploads?|cache|te?mp)\//i
/** Matches temporary files, such as `*.tmp` and `*.part`, and the autopilot's own staging folders. */
const TEMPORARY_FILE = /\.(?:te?mp|part|partial|crdownload)$|^\/var\/tmp\/homelab-(?:\d{8}|process)-/i
/** Matches a date or a Unix timestamp in a file name. The date may include a time. */
const DATE = /(?:20\d\d[_.-]?\d\d[_.-]?\d\d|\d\d[_.-]\d\d[_.-]20\d\d)(?:[_.T-]?\d\d)?(?:[_.:-]?\d\d){0,2}|\d{10}/g

export function isTemporary(path: string): boolean {
  return TEMPORARY_FILE.test(path)
}

export function hasDumpName(path: string): boolean {
  return DUMP_NAME.test(path)
}

export function hasArchiveName(path: string): boolean {
  return ARCHIVE_NAME.test(path)
}

/** True for a database dump. The file name counts too, because a failed dump may have no recognizable contents. */
export function isDatabaseDump(path: string, contents: Contents | undefined): boolean {
  return contents?.format?.isDatabaseDump === true || hasDumpName(path)
}

/**
 * Estimates whether a file that was written during the `pre` hook is a database dump. Returns `possible` for an
 * archive, which could be either a dump or an ordinary file of the application.
 * @param root the backed-up path that contains the file
 */
export function likelihoodOf(path: string, root: string, contents: Contents | undefined): 'likely' | 'no' | 'possible' {
  if (isDatabaseDump(path, contents)) return 'likely'
  const name = posix.relative(posix.dirname(root), path)
  if (APPLICATION_FILE.test(posix.relative(root, path))) return 'no'
  const format = contents?.format?.name
  // An SQLite file is usually the live database, so treat it as a dump only if its name suggests that.
  if (format === 'sqlite') return DUMP_WORD.test(posix.basename(path)) || path.endsWith('.bak') ? 'likely' : 'no'
  if (format === 'sql' || TAR_NAME.test(path)) return 'likely'
  const isArchive = format !== undefined || contents?.isCompressed === true
  // Do not treat a file as a possible database dump just because it is a zip archive. Office documents are zip
  // archives, too.
  const mayBeDump = hasArchiveName(path) || (isArchive && format !== 'zip')
  if (mayBeDump && DUMP_WORD.test(name)) return 'likely'
  return isArchive && hasArchiveName(path) ? 'possible' : 'no'
}

/**
 * Replaces the dates in a dump's path with `*`, so that the name stays the same from day to day: `/srv/app/db-*.sql`.
 */
export function withoutDates(path: string, root: string): string {
  return root + path.slice(root.length).replaceAll(DATE, '*')
}

/**
 * Returns a function that checks whether a path matches a dump's name pattern. `*` stands for any text within one path
 * segment.
 */
export function matcherOf(name: string): (path: string) => boolean {
  const pattern = name.replaceAll(/[$()+.?[\\\]^{|}]/g, String.raw`\$&`).replaceAll(/\*+/g, '[^/]*')
  const expression = new RegExp(`^${pattern}$`)
  return (path) => expression.test(path)
}
