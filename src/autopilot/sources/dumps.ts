import {posix} from 'node:path'
import {ok, okAsync, safeTry} from 'neverthrow'
import type {Async} from '../catalog/payload.js'
import type {Receipt} from '../catalog/records.js'
import {isWithin, query} from '../programs/paths.js'
import type {Programs} from '../programs/program.js'
import {literalPattern, isListed, listingProgram} from '../programs/tar.js'
import {EXCLUDED, MISPLACED, type Component} from '../settings/component.js'
import type {ServiceSettings} from '../settings/settings.js'
import {findDamage, identify, type Contents} from './hook-dumps/contents.js'
import {componentsOf, knownDumps, type CheckedDump, type FoundFile, type KnownDump} from './hook-dumps/history.js'
import {
  hasArchiveName,
  hasDumpName,
  isDatabaseDump,
  isTemporary,
  likelihoodOf,
  withoutDates,
} from './hook-dumps/names.js'
import type {Selection} from './selection.js'

const PRINT = String.raw`-type f -printf '%T@ %s %D:%i %p\0' 2>/dev/null; true`
/** Shell command that prints the files that match the `find` expression in its arguments. */
const FIND = `find "$@" ${PRINT}`
/**
 * Shell script that looks for database dumps that a hook wrote to the wrong folder. It prints the recent files in $HOME
 * and in the given folders.
 * $0: the hook's working directory (or a file in it), $1: earliest modification time, other arguments: more folders
 */
const FIND_MISPLACED = `cd "$0" 2>/dev/null || cd "\${0%/*}"; since=$1; shift
find "$(pwd -P)" "$HOME" "$@" -maxdepth 1 -newermt "@$since" -size +0 ${PRINT}`
/**
 * Shell script that helps detect files that are still being written. After one second, it prints the inodes of all
 * files open for writing, and the current state of the files in its arguments.
 */
const FIND_AGAIN = String.raw`sleep 1
find /proc/[0-9]*/fd -maxdepth 1 -type l -perm -200 -exec stat -L --printf '%d:%i\0' {} + 2>/dev/null
find "$@" -maxdepth 0 ${PRINT}`

/** On Linux, file timestamps can lag behind the system clock by up to this many seconds. */
const TICK_SECONDS = 0.01
/** A fresh database dump looks old if the file server's clock is behind. This much clock skew is tolerated. */
const CLOCK_TOLERANCE_SECONDS = 60
/**
 * Maximum number of possible dump files to examine. A hook may write thousands, and examining each one starts several
 * processes.
 */
const MAX_NAMED_FILES = 500
const MAX_OTHER_FILES = 100
/**
 * A folder with more dump files than this probably has one file per database table. Its files are then treated as a
 * single dump.
 */
const MAX_DUMPS_PER_FOLDER = 10

interface File extends FoundFile {
  readonly sizeBytes: number
  readonly inode: string
}

interface Dump extends File, CheckedDump {
  readonly known: KnownDump | undefined
  /** The first bytes of the dump file. Undefined if the host has no program to decompress the file. */
  readonly contents: Contents | undefined
}

export interface DumpContext {
  /** The host's time when the `pre` hook started, in seconds since 1970. */
  readonly startedAt: number
  readonly hookFolder: string | undefined
  /** The records of the service's earlier backups, newest first. */
  readonly earlier: readonly Receipt[]
}

/**
 * Finds and checks the database dumps that a service's `pre` hook has written, for this backup or earlier ones. Dumps
 * are recognized by their contents, and read completely on the host. A damaged, empty or stale dump gets a `problem`.
 * Fails only if the host cannot run a program.
 */
export function dumpComponents(
  {host}: ServiceSettings,
  selection: Selection,
  {earlier, hookFolder = '.', startedAt}: DumpContext,
  programs: Programs,
): Async<Component[]> {
  const where = {host, programs}
  const known = knownDumps(earlier, selection.paths)
  const rootOf = (path: string): string | undefined => selection.paths.find((root) => isWithin(path, root))

  function isFromHook({modifiedAt}: File, before?: KnownDump): boolean {
    // Some filesystems store only whole seconds.
    if (modifiedAt >= (Number.isInteger(modifiedAt) ? Math.floor(startedAt) : startedAt) - TICK_SECONDS) return true
    return before !== undefined && modifiedAt > Math.max(before.modifiedAt ?? 0, startedAt - CLOCK_TOLERANCE_SECONDS)
  }

  function findFiles(): Async<File[]> {
    if (selection.paths.length === 0) return okAsync([])
    const byName = known.flatMap(({name}) => ['-o', '-path', literalPattern(name).replaceAll(String.raw`\*`, '*')])
    const args = ['sh', ...selection.paths, '(', '-newermt', `@${Math.floor(startedAt) - 1}`, ...byName, ')']
    return query(FIND, args, host, programs).map((records) => parseFiles(records))
  }

  /**
   * Finds the database dumps among the given files. Considers files written during the pre-backup hook, and new
   * versions of known dumps.
   */
  function recognize(files: readonly File[]): Async<Dump[]> {
    const changed = files.flatMap((file) => {
      const name = withoutDates(file.path, rootOf(file.path) ?? '')
      const before = known.find((dump) => dump.name === name) ?? known.find((dump) => dump.matches(file.path))
      const isNew = isFromHook(file, before) || file.modifiedAt > (before?.modifiedAt ?? Infinity)
      return isNew ? [{...file, name: before?.name ?? name, known: before, isFromHook: isFromHook(file, before)}] : []
    })
    const largestFirst = changed.sort((a, b) => b.sizeBytes - a.sizeBytes)
    const isNamed = (file: (typeof changed)[number]): boolean =>
      file.known !== undefined || hasDumpName(file.path) || hasArchiveName(file.path)
    const candidates = [
      ...largestFirst.filter((file) => isNamed(file)).slice(0, MAX_NAMED_FILES),
      ...largestFirst.filter((file) => !isNamed(file)).slice(0, MAX_OTHER_FILES),
    ]
    return identify(pathsOf(candidates), where).map((identified) =>
      candidates.flatMap((file, index): Dump[] => {
        const contents = identified[index]
        const likelihood = likelihoodOf(file.path, rootOf(file.path) ?? '/', contents)
        if (likelihood === 'no' && file.known === undefined) return []
        return [{...file, contents, format: contents?.format?.name, isLikely: likelihood === 'likely'}]
      }),
    )
  }

  /** Returns the paths that the exclusions of the service match. */
  function excludedAmong(paths: readonly string[]): Async<readonly string[]> {
    return safeTry(async function* () {
      const isInExcludedPath = (file: string): boolean => selection.excludedPaths.some((path) => isWithin(file, path))
      if (paths.length === 0 || selection.exclude.length === 0)
        return ok(paths.filter((file) => isInExcludedPath(file)))
      // Ignore exit code 2, which only means that a file was deleted during the scan.
      const listed = yield* await programs.run(listingProgram({...selection, host}, paths), {accepted: [0, 1, 2]})
      return ok(paths.filter((file) => isInExcludedPath(file) || !isListed(file, listed)))
    })
  }

  /**
   * Checks files that look like database dumps for damage. A new file that is still being written is skipped, because
   * it may just be unfinished.
   */
  function check(dumps: readonly Dump[]): Async<Dump[]> {
    return safeTry(async function* () {
      const readable = dumps.flatMap(({contents, known: before, path}) =>
        contents === undefined ? [] : [{path, contents, hadFormat: before?.format !== undefined}],
      )
      const problems = yield* findDamage(readable, where)
      const problemOf = new Map(readable.map(({path}, index) => [path, problems[index]]))
      const checked = dumps.map((dump) => ({...dump, problem: problemOf.get(dump.path)}))
      const doubtful = checked.filter((dump) => dump.problem !== undefined && !(dump.isLikely && dump.known?.writes))
      if (doubtful.length === 0) return ok(checked)

      const records = yield* query(FIND_AGAIN, ['sh', ...pathsOf(doubtful)], host, programs)
      const now = parseFiles(records)
      const isUnchanged = ({modifiedAt, path, sizeBytes}: Dump): boolean =>
        now.some((file) => file.path === path && file.modifiedAt === modifiedAt && file.sizeBytes === sizeBytes)
      const inUse = new Set(doubtful.filter((dump) => records.includes(dump.inode) || !isUnchanged(dump)))
      const kept = checked.filter((dump) => !inUse.has(dump) || dump.known !== undefined)
      return ok(kept.map((dump) => (inUse.has(dump) ? {...dump, problem: undefined, isFromHook: false} : dump)))
    })
  }

  /**
   * Finds database dumps that a pre-backup hook wrote outside the backed-up paths, probably by mistake.
   * @param hasDump true if the backup already contains a dump. Newly found dumps are then ignored as likely temporary
   * files.
   */
  function findMisplaced(hasDump: boolean): Async<string[]> {
    return safeTry(async function* () {
      const reported = (earlier[0]?.components ?? []).filter(({leftOut}) => leftOut === MISPLACED).map(({name}) => name)
      if (hasDump && reported.length === 0) return ok([])
      const records = yield* query(
        FIND_MISPLACED,
        [hookFolder, String(Math.floor(startedAt) - 1), ...reported],
        host,
        programs,
      )
      const outside = parseFiles(records).filter((file) => isFromHook(file) && rootOf(file.path) === undefined)
      const paths = pathsOf(outside).slice(0, MAX_OTHER_FILES)
      const identified = yield* identify(paths, where)
      return ok(
        paths.filter((path, index) => reported.includes(path) || (!hasDump && isDatabaseDump(path, identified[index]))),
      )
    })
  }

  return safeTry(async function* () {
    const found = yield* findFiles()
    const dumps = withSharedNames(yield* recognize(found))
    const excludedPaths = yield* excludedAmong(pathsOf(dumps))
    const checked = yield* check(dumps.filter(({path}) => !excludedPaths.includes(path)))
    const excluded = dumps
      .filter((dump) => excludedPaths.includes(dump.path) && !checked.some(({name}) => name === dump.name))
      .filter((dump) => dump.known !== undefined || isDatabaseDump(dump.path, dump.contents))
      .map(({name}) => name)
    const misplaced = yield* findMisplaced(dumps.some(({isLikely}) => isLikely))

    const expected = known.filter(({name}) => !excluded.includes(name))
    const included = componentsOf({known: expected, checked, found, startedAt, isFirstBackup: earlier.length === 0})
    const remedy = 'make the pre hook write the dump to a path that is backed up'
    return ok([
      ...included.map((component) => (selection.paths.includes(component.name) ? asRoot(component) : component)),
      ...[...new Set(excluded)].map((name): Component => ({name, mayBeEmpty: true, leftOut: EXCLUDED, remedy})),
      ...misplaced.map((name) => ({name, leftOut: MISPLACED, remedy})),
    ])
  })
}

function parseFiles(records: readonly string[]): File[] {
  const files = [...new Set(records)].flatMap((record): File[] => {
    const [, time, size, inode = '', path] = /^(\S+) (\d+) (\S+) (\/.*)$/s.exec(record) ?? []
    return path === undefined ? [] : [{path, inode, sizeBytes: Number(size), modifiedAt: Number(time)}]
  })
  return files.filter(({path}) => !isTemporary(path))
}

function pathsOf(files: readonly FoundFile[]): string[] {
  return files.map(({path}) => path)
}

function withSharedNames(dumps: readonly Dump[]): Dump[] {
  const sharedName = ({name}: Dump): string => `${posix.dirname(name)}/*${posix.extname(name)}`
  return dumps.map((dump) => {
    const siblings = dumps.filter((other) => sharedName(other) === sharedName(dump))
    // If a folder has many dumps, track them under one pattern such as `*.sql`. Skip files without an extension,
    // because `*` would match everything in the folder.
    const isShared = siblings.length > MAX_DUMPS_PER_FOLDER && posix.extname(dump.name) !== ''
    return isShared && dump.known === undefined ? {...dump, name: sharedName(dump)} : dump
  })
}

/**
 * Marks a database dump as required, so that an alert is sent if it disappears. Used when the dump file itself is
 * listed as a path to back up.
 */
function asRoot({mayBeEmpty: _mayBeEmpty, paths: _paths, ...component}: Component): Component {
  return component
}
