import {posix} from 'node:path'
import {ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../core/drivers/metadata.js'
import type {FileTree} from '../../core/drivers/payload.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {isWithin, query, tagged} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {isListed, listingProgram} from '../../core/programs/tar.js'
import type {DeclaredDatabase} from '../../core/settings/database.js'
import type {Database} from './engine.js'
import {OPEN_TIMEOUT_SECONDS, SQLITE_HEADER} from './engines/sqlite.js'
import {ENGINES} from './list.js'
import detect from './scripts/detect.sh'
import printSqlite from './scripts/print-sqlite.sh'

/** Maximum number of paths in one command. */
const MAX_NAMES = 500

const signTest = (sign: string): string => `[ ${sign.endsWith('/') ? '-d' : '-f'} "$1/${sign}" ]`
const engineCases = ENGINES.map(({name, signs}) => {
  const condition = signs.map((all) => `{ ${all.map((sign) => signTest(sign)).join(' && ')}; }`).join(' || ')
  return `if ${condition}; then printf '${name} %s\\0' "$1"; fi`
})
const CLASSIFY = `classify() {\n${engineCases.join('\n')}\n}`

const DETECT = shellScript([CLASSIFY, detect], {
  PRINT_SQLITE: shellScript([printSqlite], {OPEN_TIMEOUT_SECONDS, SQLITE_HEADER}),
})

/** The test with which `find` recognizes the typical files of all engines. */
const IS_MARKER = [
  '(',
  ...ENGINES.flatMap(({markers}) => markers.flatMap((name) => ['-o', '-name', name])).slice(1),
  ')',
]

export interface Search extends FileTree {
  readonly host?: RemoteHost | undefined
  readonly declared?: readonly DeclaredDatabase[] | undefined
  /**
   * A file name that is always treated as an SQLite database, even if it matches an exclude pattern. This finds
   * encrypted databases, which have no SQLite header.
   */
  readonly sqliteName?: string | undefined
  /**
   * The paths that were SQLite databases in the previous backup. If one of them has lost its SQLite header, it is
   * treated as a damaged database instead of an ordinary file.
   */
  readonly knownFiles?: readonly string[]
}

/**
 * Returns the databases listed in the config file, plus those detected by scanning the service's files. Fails with
 * `unreachable`, with `task-failed` if the host lacks a program, or with `refused` if a symbolic link leads from a
 * listed database to a path outside of the files.
 */
export function findDatabases(search: Search, programs: Programs): ResultAsync<Database[], Failure> {
  const {exclude, excludedPaths, host, knownFiles = [], paths, sqliteName = ''} = search
  const isSelected = (path: string): boolean =>
    paths.some((root) => isWithin(path, root)) && !excludedPaths.some((excluded) => isWithin(path, excluded))
  return safeTry(async function* () {
    // Pass only the exclude patterns without wildcards to `find`, because it matches wildcards differently from tar.
    // tar applies all patterns later.
    const skipped = [...excludedPaths, ...exclude.filter((pattern) => /^\/[^*?[\\]*$/.test(pattern))]
    const pruning = [['-name', DISPLACED_FOLDER], ...skipped.map((path) => ['-path', literalPattern(path)])]
    // Only the listing may confirm a known file. An application could have replaced one of its parent folders with a
    // link to the data of another service, and `find` does not follow links.
    const known = knownFiles.map((file) => ['-type', 'f', '-size', '+0', '-path', literalPattern(file)])
    const args = [
      sqliteName,
      ...paths,
      ...pruning.flatMap((test) => [...test, '-prune', '-o']),
      ...known.flatMap((test) => [...test, '-printf', String.raw`named %p\0`, '-o']),
      ...IS_MARKER,
    ]
    const records = paths.length === 0 ? [] : yield* query(DETECT, args, host, programs)
    const declaredPaths = compact((search.declared ?? []).map(({path}) => path))
    yield* checkLinks(declaredPaths, search, programs)
    const declared = yield* declaredAsStored(search, programs)

    const directories = ENGINES.flatMap(({name: engine}) => tagged(records, engine).map((path) => ({engine, path})))
    const files = [...new Set(tagged(records, 'sqlite'))]
      .filter((file) => !directories.some(({path}) => isWithin(file, path)))
      .map((path) => ({engine: 'sqlite' as const, path}))
    // Skip paths that are not valid UTF-8, because they cannot be passed to a program as arguments.
    const candidates = [...directories, ...files].filter(({path}) => isSelected(path) && !path.includes('\uFFFD'))
    const candidatePaths = candidates.map(({path}) => path)
    const included = yield* withoutExcluded(candidatePaths, search, programs)
    const detected = candidates
      .filter(({path}) => included.has(path) || posix.basename(path) === sqliteName)
      .filter(({path}) => !declared.some((entry) => entry.path === path))
      .map(({engine, path}): Database => ({engine, name: path, path, host}))
    const listed = declared.map((entry): Database => ({
      engine: entry.engine,
      name: entry.path ?? addressOf(entry),
      ...defined({path: entry.path}),
      host,
      declared: entry,
    }))
    const databases = [...detected, ...listed].sort((a, b) => (a.name < b.name ? -1 : 1))
    return withRealPaths(databases, search, programs)
  })
}

/** Resolves the links above a backed-up path that lead to an SQLite file. */
function withRealPaths(
  databases: Database[],
  {host, paths}: Search,
  programs: Programs,
): ResultAsync<Database[], Failure> {
  const files = databases.filter(({engine}) => engine === 'sqlite')
  if (files.length === 0) return okAsync(databases)

  function folderToResolve({name}: Database): string {
    return posix.dirname(paths.find((path) => isWithin(name, path)) ?? name)
  }

  const folders = [...new Set(files.map((file) => folderToResolve(file)))]
  return query('readlink -mz -- "$@"', ['sh', ...folders, ...paths], host, programs).map((resolved) => {
    const roots = resolved.slice(folders.length)
    return databases.map((database) => {
      if (database.engine !== 'sqlite') return database

      const folder = folderToResolve(database)
      const realPath = posix.join(resolved[folders.indexOf(folder)] ?? folder, posix.relative(folder, database.name))
      const isBackedUp = roots.some((root) => isWithin(realPath, root))
      return isBackedUp && realPath !== database.name ? {...database, realPath} : database
    })
  })
}

/** Fails with `refused` if a symbolic link leads from the path of a database out of the backed-up paths. */
export function checkLinks(
  databases: readonly string[],
  search: Search,
  programs: Programs,
): ResultAsync<void, Failure> {
  return storedPaths(databases, search, programs).andThen((stored) => {
    const outside = databases.find((path) => !stored.has(path))
    if (outside === undefined) return ok()
    return fail('refused', `a symbolic link leads from the database ${outside} out of the files to back up`, {
      hint: 'If you created the link, add its target to backup_paths. Otherwise, remove the link',
    })
  })
}

/**
 * Returns the databases of the config file with the paths that they have in a backup. A backup stores a link as a link,
 * so nothing can be stored below its name. Returns the failures of `Programs.run`.
 */
export function declaredAsStored(
  search: Pick<Search, 'declared' | 'host' | 'paths'>,
  programs: Programs,
): ResultAsync<DeclaredDatabase[], Failure> {
  const {declared = []} = search
  return storedPaths(compact(declared.map(({path}) => path)), search, programs).map((stored) =>
    declared.map((entry) => ({...entry, ...defined({path: entry.path && stored.get(entry.path)})})),
  )
}

/** Maps each path to the place in the backed-up paths that it leads to. Omits one that leads out of them. */
function storedPaths(
  wanted: readonly string[],
  {host, paths}: Pick<Search, 'host' | 'paths'>,
  programs: Programs,
): ResultAsync<Map<string, string>, Failure> {
  if (wanted.length === 0) return okAsync(new Map())

  return query('readlink -mz -- "$@"', ['sh', ...wanted, ...paths], host, programs).map((resolved) => {
    const roots = paths.map((path, index) => ({path, realPath: resolved[wanted.length + index]!}))
    const stored = new Map<string, string>()
    for (const [index, path] of wanted.entries()) {
      const realPath = resolved[index]!
      const around = roots.filter((root) => isWithin(realPath, root.realPath))
      const root = around.find((candidate) => candidate.path === candidate.realPath) ?? around[0]
      if (root !== undefined) stored.set(path, posix.join(root.path, posix.relative(root.realPath, realPath)))
    }

    return stored
  })
}

function addressOf({database, engine, port, server}: DeclaredDatabase): string {
  return `${engine}://${server}${port === undefined ? '' : `:${port}`}${database === undefined ? '' : `/${database}`}`
}

function withoutExcluded(
  candidates: readonly string[],
  search: Search,
  programs: Programs,
): ResultAsync<Set<string>, Failure> {
  if (search.exclude.length === 0) return okAsync(new Set(candidates))
  return safeTry(async function* () {
    const included = new Set<string>()
    for (let start = 0; start < candidates.length; start += MAX_NAMES) {
      const names = candidates.slice(start, start + MAX_NAMES)
      // Ignore exit code 2, which only means that a file was deleted during the scan.
      const listed = yield* new ResultAsync(programs.run(listingProgram(search, names), {accepted: [0, 1, 2]}))
      for (const name of names) if (isListed(name, listed)) included.add(name)
    }

    return ok(included)
  })
}
