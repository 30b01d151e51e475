import {posix} from 'node:path'
import {ok, safeTry} from 'neverthrow'
import type {Async} from '../catalog/payload.js'
import type {Receipt} from '../catalog/records.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import {isListed, listingProgram} from '../programs/tar.js'
import type {Component} from '../settings/component.js'
import type {ServiceSettings} from '../settings/settings.js'
import {query} from './paths.js'
import type {Selection} from './selection.js'

/** Prints the text of those arguments that are scripts. $0: the working directory of `pre`, or a file in it */
const SCRIPTS = `cd "$0" 2>/dev/null || cd "\${0%/*}"; for file; do
case $file in '~/'*) file=$HOME/\${file#'~/'} ;; esac
[ -f "$file" ] && case $file in *.sh) ;; *) head -c 2 -- "$file" | grep -q '^#!' ;; esac && head -c 65536 -- "$file"
printf '\\0'
done 2>/dev/null`
/** Prints those arguments that are files written after the time $0, except for empty files and programs. */
const OUTPUTS = `for file; do
case $file in '~/'*) file=$HOME/\${file#'~/'} ;; /*) ;; *) file=./$file ;; esac
find "$file" -maxdepth 0 -type f -newermt "@$0" -size +0 ! -perm /111 -exec readlink -fz -- {} + 2>/dev/null
done; true`
/** Prints the modification time, size and path of the files that match a find expression. */
const FIND = `find "$@" -type f -printf '%T@ %s %p\\0' 2>/dev/null; true`

/** The clock of a file server may be this far behind. */
const CLOCK_TOLERANCE_SECONDS = 60
/** A dump that is not written for every backup is stale at this age. That allows for monthly dumps. */
const MAX_AGE_SECONDS = 32 * 86_400
/** Stored receipts contain this text, so it must not change. */
const NOT_WRITTEN = 'pre has not written it this time, so there is only the old one'

/** The size of an empty dump in bytes, by file extension. A compressed one still has a header. */
const EMPTY_BYTES = {'sql|dump|archive': 0, 'bz2|lz4|zst': 15, 't?gz': 20, xz: 32}
/** Other files that a hook names may be written at any time, such as the database that `sqlite3` copies. */
const DUMP = new RegExp(`\\.(?:${Object.keys(EMPTY_BYTES).join('|')}|bak|tar|zip)$`)
/** Names that certainly belong to dumps. `$name.gz` could also be a log that was just rotated. */
const UNAMBIGUOUS = /^[^*]*$|^[^.]*[a-z]|\.(?:archive|dump|sql)\b/i
const WORD_SEPARATOR = /[\s'"`;|&<>()=]+/
/** Variables and command substitutions in a shell word. */
const SUBSTITUTION = /\$\([^()\n]*\)|`[^`\n]*`|\$\{[^}\n]*\}|\$\w+/g
/** Dates with or without a time, and seconds since 1970. */
const DATE = /(?:20\d\d[_.-]?\d\d[_.-]?\d\d|\d\d[_.-]\d\d[_.-]20\d\d)(?:[_.T-]?\d\d)?(?:[_.:-]?\d\d){0,2}|\d{10}/g

interface DumpFile {
  readonly path: string
  /** Name of its component, which is the same every day: `/srv/app/db-*.sql`. */
  readonly name: string
  readonly sizeBytes: number
  /** Seconds since the start of `pre`. Negative for an older file. */
  readonly writtenAfter: number
}

export interface DumpContext {
  /** The host's time at the start of `pre`, in seconds since 1970. */
  readonly startedAt: number
  readonly hookFolder: string | undefined
  /** Newest first. */
  readonly earlier: readonly Receipt[]
}

/**
 * Returns a component for each database dump that `pre` writes, or used to write. Dumps are recognized by the file names in the
 * hook and in the scripts that it calls. They may be renamed at any time, so they have `mayBeEmpty` and report their own problems.
 */
export function dumpComponents(
  service: ServiceSettings,
  selection: Selection,
  {earlier, hookFolder = '.', startedAt}: DumpContext,
  programs: Programs,
): Async<Component[]> {
  return safeTry(async function* () {
    const {host, pre = ''} = service
    const scripts = yield* query(SCRIPTS, [hookFolder, ...pre.split(WORD_SEPARATOR)], host, programs)
    const commands = [pre, ...scripts].join('\n')
    const patterns = dumpPatterns(commands)
    if (patterns.length === 0) return ok([])

    const byName = patterns.flatMap((pattern) => ['-o', '-name', pattern]).slice(1)
    const records = yield* query(FIND, ['sh', ...selection.paths, '(', ...byName, ')'], host, programs)
    const nameOf = componentNamer(commands, patterns, selection.paths)
    const files = records.flatMap((record): DumpFile[] => {
      const [, time, size, path = ''] = /^(\S+) (\d+) (.*)$/s.exec(record) ?? []
      const name = nameOf(path)
      return name === undefined ? [] : [{path, name, sizeBytes: Number(size), writtenAfter: Number(time) - startedAt}]
    })
    const fresh = newDumps(files)
    const written = [...new Set(fresh.map(({name}) => name))]
    const writtenPaths = fresh.map(({path}) => path)
    const excluded = yield* excludedAmong(writtenPaths, service, selection, programs)

    // A dated dump may continue in another folder, such as that of the next month.
    const hasMoved = (name: string): boolean =>
      posix.basename(name).includes('*') && written.some((other) => posix.basename(other) === posix.basename(name))
    const skipped = [...new Set(earlier[0]?.components?.map(({name}) => name))]
      .filter((name) => patterns.includes(posix.basename(name)) && !written.includes(name) && !hasMoved(name))
      .filter((name) => selection.paths.some((root) => root !== name && isWithin(name, root)))
    return ok([
      ...written.map((name) => writtenDump(name, fresh, excluded)),
      ...skipped.map((name) => skippedDump(name, files, earlier)),
    ])
  })
}

/** Returns the real paths of the dumps that `pre` names and has just written, wherever they are. */
export function hookOutputs({host, pre = ''}: ServiceSettings, startedAt: number, programs: Programs): Async<string[]> {
  const words = pre.split(WORD_SEPARATOR).filter((word) => DUMP.test(word) && !word.startsWith('-'))
  return query(OUTPUTS, [String(startedAt - 1), ...words], host, programs)
}

/** Returns the file names of the dumps in shell commands: `app-*.sql` for `app-$(date +%F).sql`. */
function dumpPatterns(commands: string): string[] {
  // Shell globs name files that already exist, such as old dumps to delete.
  const literal = commands.replaceAll('*', '?')
  const expanded = literal.replaceAll(/["']/g, '').replaceAll(SUBSTITUTION, '*')
  const words = [literal, expanded].flatMap((text) => text.split(WORD_SEPARATOR))
  const names = words.map((word) => posix.basename(word).replaceAll(/\*+/g, '*'))
  return [...new Set(names)].filter((name) => DUMP.test(name) && /^[\w*][\w*.-]*$/.test(name) && UNAMBIGUOUS.test(name))
}

/** Returns a function that names the component of a dump file, with `*` for dated folders and for shell substitutions. */
function componentNamer(
  commands: string,
  patterns: readonly string[],
  roots: readonly string[],
): (file: string) => string | undefined {
  const namedFolders = new Set(commands.split(WORD_SEPARATOR).flatMap((word) => word.split('/').slice(0, -1)))
  // A number that appears in the commands is not a date, such as the version in postgresql/16.
  const undated = (folder: string): string =>
    /^\d[\d_.-]*$/.test(folder) && !namedFolders.has(folder) ? '*' : folder.replaceAll(DATE, '*')
  const matches = (name: string, pattern: string): boolean =>
    new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(name)
  return (file) => {
    const root = roots.find((candidate) => isWithin(file, candidate))
    const name = posix.basename(file)
    const pattern = patterns.includes(name) ? name : patterns.find((candidate) => matches(name, candidate))
    if (root === undefined || root === file || pattern === undefined) return undefined
    const folders = posix.dirname(posix.relative(root, file)).split('/')
    return posix.join(root, ...folders.map((folder) => undated(folder)), pattern)
  }
}

/** Returns the dumps that this run of `pre` wrote. Of files that differ only in their date, the last one counts. */
function newDumps(files: readonly DumpFile[]): DumpFile[] {
  const recent = files.filter(({writtenAfter}) => writtenAfter > -CLOCK_TOLERANCE_SECONDS)
  // If a component has a file that is certainly new, a slightly older one is from the previous backup.
  const certain = new Set(recent.filter(({writtenAfter}) => writtenAfter > 0).map(({name}) => name))
  const own = recent.filter(({name, writtenAfter}) => writtenAfter > 0 || !certain.has(name))
  const sorted = own.toSorted((a, b) => (a.path < b.path ? -1 : 1))
  return [...new Map(sorted.map((file) => [file.path.replaceAll(DATE, '*'), file])).values()]
}

/** Returns the files that the exclusions of the service match. */
function excludedAmong(
  files: readonly string[],
  {host}: ServiceSettings,
  selection: Selection,
  programs: Programs,
): Async<readonly string[]> {
  return safeTry(async function* () {
    const isInExcludedPath = (file: string): boolean => selection.excludedPaths.some((path) => isWithin(file, path))
    if (files.length === 0 || selection.exclude.length === 0) return ok(files.filter((file) => isInExcludedPath(file)))
    // Exit code 2 means that a file has vanished, which is no reason to stop the backup.
    const listed = yield* await programs.run(listingProgram({...selection, host}, files), {accepted: [0, 1, 2]})
    return ok(files.filter((file) => isInExcludedPath(file) || !isListed(file, listed)))
  })
}

function writtenDump(name: string, dumps: readonly DumpFile[], excluded: readonly string[]): Component {
  const included = dumps.filter((dump) => dump.name === name && !excluded.includes(dump.path))
  if (included.length === 0) {
    return {name, mayBeEmpty: true, leftOut: 'pre writes it to an excluded path', remedy: 'change its path in pre'}
  }

  return {
    name,
    mayBeEmpty: true,
    ...(name.includes('*') && {paths: included.map(({path}) => path)}),
    ...(included.some((dump) => isEmpty(dump)) && {problem: 'the dump is empty', remedy: 'check the command in pre'}),
  }
}

function isEmpty({path, sizeBytes}: DumpFile): boolean {
  return Object.entries(EMPTY_BYTES).some(
    ([extensions, bytes]) => sizeBytes <= bytes && new RegExp(`\\.(?:${extensions})$`).test(path),
  )
}

/** Describes a dump that `pre` did not write this time. That is a problem unless the dump is known to be an occasional one. */
function skippedDump(name: string, files: readonly DumpFile[], earlier: readonly Receipt[]): Component {
  const [newest] = files.filter((file) => file.name === name).sort((a, b) => b.writtenAfter - a.writtenAfter)
  const history = earlier.slice(0, 2).map(({components = []}) => components.filter((entry) => entry.name === name))
  const wasWritten = (entries: readonly Component[]): boolean =>
    entries.length > 0 && entries.every(({leftOut, problem}) => leftOut !== NOT_WRITTEN && problem !== NOT_WRITTEN)
  const isDaily = history.every((entries) => wasWritten(entries))
  const wasStale = history[0]?.some(({problem}) => problem === NOT_WRITTEN) === true
  // Scripts delete old dated dumps, but a dump with a fixed name should always be there.
  const isOverdue = newest === undefined ? !name.includes('*') : -newest.writtenAfter > MAX_AGE_SECONDS
  if (!isDaily && !wasStale && !isOverdue) return {name, mayBeEmpty: true, leftOut: NOT_WRITTEN, isIntended: true}
  return {
    name,
    mayBeEmpty: true,
    ...(newest !== undefined && newest.path !== name && {paths: [newest.path]}),
    problem: NOT_WRITTEN,
    remedy: 'check the command in pre',
  }
}
