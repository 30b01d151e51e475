import {randomUUID} from 'node:crypto'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {errorOutput, fail, type Failure} from '../../../../domain/failure.js'
import {isOutOfSpace} from '../../../../domain/shell/system-messages.js'
import {GIB} from '../../../../domain/units.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {DatabaseConnection, Database, DumpContents, Engine, LoadedDump} from '../engine.js'
import {EX_UNAVAILABLE, LOGIN_LIMIT_MS, type Shell} from '../shell.js'
import * as scripts from './postgresql-scripts.js'

const ROLES_FILE = 'roles.sql'
const CONFIGURATION_FILE = 'configuration.tar'
/** The default of `max_wal_size`. Up to this size, the write-ahead log keeps all that was loaded. */
const MAX_WAL_BYTES = GIB

/**
 * The server settings that a dump does not set, but depends on. Values of the type `money` are written in the format of
 * a locale, materialized views are computed again, and a table with many partitions needs many locks.
 */
const CONTENT_SETTINGS = ['lc_monetary', 'timezone', 'default_text_search_config', 'max_locks_per_transaction']

const SERVER = z.object({
  isSuperuser: z.boolean(),
  databases: z.array(z.object({name: z.string(), canConnect: z.boolean()})),
  settings: z.record(z.string(), z.string()),
})
const DATABASE = z.object({sizeBytes: z.int(), isReadable: z.boolean(), extensionTables: z.array(z.string())})
const COUNT = z.tuple([z.string(), z.number()])

const SETTINGS = z.object({
  version: z.string().check(z.regex(/^\d+(?:\.\d)?$/)),
  superuser: z.string(),
  superuserLogin: z.string(),
  encoding: z.string(),
  collate: z.string(),
  ctype: z.string(),
  localeProvider: z.optional(z.string()),
  locale: z.optional(z.string()),
  checksums: z.string(),
  libraries: z.optional(z.string()),
  cronDatabase: z.optional(z.string()),
  /** The names of the dumped databases, as JSON. */
  databases: z.string(),
  /**
   * `directory` if the dumped server's data directory was accessible, or `network` if the server was only reached over
   * the network.
   */
  origin: z.string(),
})
type Settings = z.infer<typeof SETTINGS>

/** Runs a shell script that begins with the PostgreSQL login code (`LOG_IN`). */
type RunLoggedIn = (script: string, args?: readonly string[], outputFile?: string) => ResultAsync<string, Failure>

export const postgresql: Engine = {
  name: 'postgresql',
  title: 'PostgreSQL',
  markers: ['PG_VERSION'],
  // Check for `global/pg_control`, because the subfolder of each database also has a PG_VERSION file.
  signs: [['global/pg_control']],
  dumper: {account: 'postgres', logBytes: (dataBytes) => Math.min(dataBytes, MAX_WAL_BYTES), connect, load},
}

function connect({declared}: Database, shell: Shell): ResultAsync<DatabaseConnection, Failure> {
  return safeTry(async function* () {
    const password = declared?.password === undefined ? '' : (yield* declared.password()).reveal()
    const login = [
      shell.dataPath ?? '',
      declared?.server ?? '',
      String(declared?.port ?? 5432),
      declared?.user ?? '',
      declared?.database ?? '',
    ]
    const run: RunLoggedIn = (script, args = [], outputFile = '') =>
      shell.run(script, {args: [...login, ...args], input: password, outputFile})
    const described = shell.run(scripts.DESCRIBE_SERVER, {args: login, input: password, limitMs: LOGIN_LIMIT_MS})
    yield* described.mapErr((failed) => ({hint: loginHint(failed, shell), ...failed}))
    // A restore replaces the whole data directory with this dump, so the dump must contain every database.
    const only = shell.dataPath === undefined ? declared?.database : undefined
    return ok({dump: (folder: string) => dump(folder, only, run, shell)})
  })
}

function loginHint({details}: Failure, {dataPath}: Shell): string {
  if (details?.exitCode === EX_UNAVAILABLE) {
    return dataPath === undefined
      ? 'Install postgresql-client on the host, or set "image" to a PostgreSQL Docker image under "databases" in the config file'
      : 'Install the PostgreSQL client programs where the server runs, or set "consistency: stop" for the service'
  }

  return dataPath === undefined
    ? 'Check the server, port, user and password of this database under "databases" in the config file'
    : 'Add the database under "databases" in the config file, with its path and the user and password of a superuser'
}

function dump(
  folder: string,
  only: string | undefined,
  run: RunLoggedIn,
  shell: Shell,
): ResultAsync<DumpContents, Failure> {
  return safeTry(async function* () {
    const server = yield* run(scripts.DESCRIBE_SERVER).andThen((text) => parse(text, SERVER))
    const rolesFile = `${folder}/${ROLES_FILE}`
    yield* run(scripts.DUMP_ROLES, server.isSuperuser ? [] : ['--no-role-passwords'], rolesFile)
    yield* readDump(rolesFile, shell)

    const tables = new Map<string, number>()
    const dumped: string[] = []
    const skipped: string[] = []
    let liveBytes = 0
    for (const {canConnect, name} of only === undefined ? server.databases : [{name: only, canConnect: true}]) {
      const database = canConnect
        ? yield* run(scripts.DESCRIBE_DATABASE, [name]).andThen((text) => parse(text, DATABASE))
        : undefined
      if (database === undefined || (!database.isReadable && only === undefined)) {
        if (name !== 'template1') skipped.push(name)

        continue
      }

      const file = fileOf(folder, name)
      yield* run(scripts.DUMP_DATABASE, [name], file)
      for (const [table, rows] of yield* readDump(file, shell)) {
        // Do not compare the row counts of extension tables, because an extension inserts rows that are not in the
        // dump.
        if (!database.extensionTables.includes(table)) addRows(tables, `${name}.${table}`, rows)
      }

      dumped.push(name)
      liveBytes += database.sizeBytes
    }

    if (shell.dataPath !== undefined) {
      const outputFile = `${folder}/${CONFIGURATION_FILE}`
      yield* shell.run(scripts.PACK_CONFIGURATION, {args: [shell.dataPath], outputFile})
    }

    const origin = shell.dataPath === undefined ? 'network' : 'directory'
    return ok({
      tables: Object.fromEntries(tables),
      settings: {...server.settings, databases: JSON.stringify(dumped), origin},
      liveBytes,
      ...(skipped.length > 0 && {skipped}),
    })
  })
}

function load(folder: string, contents: DumpContents, shell: Shell): ResultAsync<LoadedDump, Failure> {
  const {dataPath = ''} = shell
  // Put the PostgreSQL socket in /tmp instead of the data directory, because socket paths are limited to about 100
  // bytes.
  const socketFolder = `/tmp/homelab-postgresql-${randomUUID()}`
  const loading = safeTry(async function* () {
    const settings = SETTINGS.safeParse(contents.settings).data
    if (settings === undefined) return fail('check-failed', 'the manifest of the database dump is damaged')

    const databases = yield* parse(settings.databases, z.array(z.string())).mapErr(blameDump)
    const rolesFile = `${folder}/${ROLES_FILE}`
    for (const file of [rolesFile, ...databases.map((name) => fileOf(folder, name))]) {
      yield* readDump(file, shell).mapErr(blameDump)
    }

    // Use the original PostgreSQL major version, because the application must be able to open the rebuilt data
    // directory. Dumps of remote servers are loaded only to test them, so any version will do for those.
    const version = settings.origin === 'directory' ? settings.version : ''
    const run = (script: string, args: readonly string[], inputFile = ''): ResultAsync<string, Failure> =>
      shell.run(script, {args: [dataPath, socketFolder, version, settings.superuser, ...args], inputFile})
    const serverOptions = [
      settings.libraries ?? '',
      settings.cronDatabase ?? 'postgres',
      contentSettings(contents.settings),
      ...initdbOptions(settings),
    ]
    yield* run(scripts.START_SERVER, serverOptions).mapErr((failed) => reclassify(failed, 'not-supported'))
    yield* run(scripts.LOAD_ROLES, [], rolesFile).mapErr(blameDump)

    const tables = new Map<string, number>()
    const warnings: string[] = []
    for (const name of databases) {
      const blameDatabase = (failed: Failure): Failure =>
        blameDump({...failed, message: `database ${name}: ${failed.message}`})
      const violations = yield* run(scripts.LOAD_DATABASE, [name], fileOf(folder, name)).mapErr(blameDatabase)
      for (const violation of violations.split('\n').filter(Boolean)) warnings.push(`database ${name}: ${violation}`)

      const output = yield* run(scripts.CHECK_DATABASE, [name]).mapErr(blameDatabase)
      for (const line of output.split('\n').filter(Boolean)) {
        const [table, rows] = yield* parse(line, COUNT).mapErr(blameDump)
        if (Object.hasOwn(contents.tables, `${name}.${table}`)) addRows(tables, `${name}.${table}`, rows)
      }
    }

    yield* run(scripts.STOP_SERVER, [settings.superuserLogin])
    // Restore PostgreSQL's configuration files only after the dump is loaded, because their settings can make the
    // temporary server run commands and open connections.
    if (settings.origin === 'directory') {
      const inputFile = `${folder}/${CONFIGURATION_FILE}`
      yield* shell.run(scripts.UNPACK_CONFIGURATION, {args: [dataPath], inputFile}).mapErr(blameDump)
    }

    return ok({tables: Object.fromEntries(tables), warnings})
  })
  return withCleanup(loading, async () =>
    shell.uninterruptible().run(scripts.CLEAN_UP, {args: [dataPath, socketFolder]}),
  )
}

/** Formats `CONTENT_SETTINGS` as words. The values come from a backup, and must not add other settings. */
function contentSettings(settings: DumpContents['settings']): string {
  const usable = CONTENT_SETTINGS.filter((name) => /^[\w+./:@-]+$/.test(settings[name] ?? ''))
  return usable.map((name) => `${name}=${settings[name]}`).join(' ')
}

function initdbOptions({checksums, collate, ctype, encoding, locale, localeProvider, version}: Settings): string[] {
  const options = [`--encoding=${encoding}`, '--locale=C', `--lc-collate=${collate}`, `--lc-ctype=${ctype}`]
  if (localeProvider === 'i') options.push('--locale-provider=icu', `--icu-locale=${locale}`)
  if (localeProvider === 'b') options.push('--locale-provider=builtin', `--builtin-locale=${locale}`)
  if (checksums === 'on') options.push('--data-checksums')
  else if (Number(version) >= 18) options.push('--no-data-checksums')
  return options
}

/**
 * Returns the path of a database's dump file. The name is URL-encoded, because it may contain slashes. It passes
 * through a Buffer first, because `encodeURIComponent` throws on unpaired surrogates.
 */
function fileOf(folder: string, database: string): string {
  return `${folder}/database-${encodeURIComponent(Buffer.from(database).toString())}.sql`
}

/** Reads a PostgreSQL dump file on the host, and returns the row count of each table, keyed by `schema.table`. */
function readDump(file: string, shell: Shell): ResultAsync<ReadonlyMap<string, number>, Failure> {
  return shell
    .onHost()
    .run(scripts.OUTLINE_DUMP, {args: [file]})
    .andThen((outline) => {
      const tables = countRows(outline)
      return tables === undefined ? fail('task-failed', `the dump ${file.split('/').at(-1)} is cut off`) : ok(tables)
    })
}

/**
 * Counts the rows per table in a PostgreSQL dump, where each row is one line. Returns undefined if the dump is
 * truncated.
 * @param outline the output of `OUTLINE_DUMP`
 */
function countRows(outline: string): ReadonlyMap<string, number> | undefined {
  const tables = new Map<string, number>()
  let table: string | undefined
  let isInSection = false
  let firstRow: number | undefined
  let isComplete = false
  for (const entry of outline.split('\n').filter(Boolean)) {
    const line = Number.parseInt(entry, 10)
    const text = entry.slice(entry.indexOf(':') + 1)
    isComplete = firstRow === undefined && text.endsWith(' dump complete')
    if (firstRow !== undefined) {
      // Inside table data, look only for the end marker, because a row can look like any other line of the dump.
      if (text !== String.raw`\.`) continue
      if (table !== undefined) addRows(tables, table, line - firstRow)

      firstRow = undefined
      isInSection = false
    } else if (text === 'FROM stdin;') {
      if (isInSection) firstRow = line + 1
    } else if (text === '-- load via partition root') {
      // Do not count the rows of this table partition. PostgreSQL may put them in other partitions when it loads the
      // dump, so the counts would not match.
      table = undefined
    } else {
      const [, name, schema] = /^-- Data for Name: (.*); Type: TABLE DATA; Schema: (.*); Owner: /s.exec(text) ?? []
      table = `${schema}.${name}`
      isInSection = name !== undefined
    }
  }

  return isComplete ? tables : undefined
}

/**
 * Adds rows to a table's count instead of overwriting it, because two tables can have the same qualified name, such as
 * `"a.b".c` and `a."b.c"`.
 */
function addRows(tables: Map<string, number>, table: string, rows: number): void {
  tables.set(table, (tables.get(table) ?? 0) + rows)
}

function parse<T>(text: string, schema: z.ZodMiniType<T>): Result<T, Failure> {
  try {
    return ok(z.parse(schema, JSON.parse(text)))
  } catch {
    return fail('task-failed', 'PostgreSQL returned data in an unexpected format')
  }
}

function blameDump(failed: Failure): Failure {
  return reclassify(failed, 'check-failed')
}

/**
 * Replaces the generic `task-failed` of a PostgreSQL script with the given failure kind. A full disk becomes
 * `no-capacity` instead. Other failures, such as an unreachable host, are returned unchanged.
 */
function reclassify(failed: Failure, kind: Failure['kind']): Failure {
  if (failed.kind !== 'task-failed') return failed
  return {...failed, kind: isOutOfSpace(errorOutput(failed)) ? 'no-capacity' : kind}
}
