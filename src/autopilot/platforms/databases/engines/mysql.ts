import {ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {KIB, MIB} from '../../../../domain/units.js'
import {mysqlFailure} from '../database-messages.js'
import type {DatabaseConnection, Database, DumpContents, Engine, LoadedDump, RowCounts} from '../engine.js'
import {LOGIN_LIMIT_MS, type ScriptOptions, type Shell} from '../shell.js'
import {
  CHECK_LOGIN,
  COUNT_DUMP,
  DUMP,
  INSPECT,
  SAVED_VARIABLES,
  STOPWORD_LISTS,
  SYSTEM_SCHEMAS,
  UNUSABLE_HASH,
  VARIABLES,
} from './mysql/dump-scripts.js'
import {makeFloatsExact, type MysqlLogin} from './mysql/floats.js'
import {CHECK, LOAD, REQUIRE_FILES, SERVER_VERSION} from './mysql/load-scripts.js'

const DUMP_FILE = 'dump.sql'
/** A new server allocates about 100 MiB for its redo log, and up to 60 MiB for its undo and temporary tablespaces. */
const LOG_BYTES = 160 * MIB
/**
 * Matches the files in a MySQL data directory that a dump cannot recreate: option files (including the health check's
 * login), certificates and version markers.
 */
const KEPT_FILE = /^[\w.-]*(?:\.cnf|\.pem|\.flag|_upgrade_info)$/

/**
 * A new MySQL server lets root log in without a password. This SQL disables that login, for restores of a dump that
 * contains no user accounts.
 */
const CLOSE_ROOT = {
  MariaDB: `DROP USER IF EXISTS root@'127.0.0.1', root@'::1';
    SET PASSWORD = '${UNUSABLE_HASH}';
    /*M!100400 ALTER USER root@localhost IDENTIFIED VIA unix_socket */;`,
  MySQL: 'ALTER USER root@localhost ACCOUNT LOCK;',
}

export const mysql: Engine = {
  name: 'mysql',
  title: 'MariaDB/MySQL',
  markers: ['ibdata1', 'aria_log_control', 'mysql.ibd'],
  signs: [['mysql/user.frm'], ['mysql.ibd', 'mysql/']],
  dumper: {account: 'mysql', logBytes: () => LOG_BYTES, connect, load},
}

function connect(database: Database, shell: Shell): ResultAsync<DatabaseConnection, Failure> {
  return safeTry(async function* () {
    const {password, port, server = '', user = ''} = database.declared ?? {}
    const secret = yield* password?.() ?? okAsync(undefined)
    const login = {args: [shell.dataPath ?? '', server, String(port ?? ''), user], input: secret?.reveal() ?? ''}
    const role = yield* run(shell, CHECK_LOGIN, {...login, limitMs: LOGIN_LIMIT_MS}).mapErr((failed) => ({
      hint: connectHint(failed),
      ...failed,
    }))
    return ok({isLimited: role.trim() !== 'admin', dump: (folder: string) => dump(folder, database, login, shell)})
  })
}

function connectHint({kind}: Failure): string {
  if (kind === 'not-supported') {
    return 'Install mariadb-client. For a remote server, you can instead set "image" to a matching Docker image under "databases" in the config file.'
  }

  if (kind === 'authentication') {
    return 'Set "user" and "password" for this database under "databases" in the config file.'
  }

  return 'Check that the server is running. If it has no socket, set its port under "databases" in the config file.'
}

function dump(
  folder: string,
  {declared}: Database,
  login: MysqlLogin,
  shell: Shell,
): ResultAsync<DumpContents, Failure> {
  return safeTry(async function* () {
    const facts = yield* run(shell, INSPECT, login).map(parseRecords)
    const valuesOf = (type: string): string[] =>
      facts.filter(([first]) => first === type).map(([, value = '']) => value)
    const namesOf = (type: string): string[] => valuesOf(type).map((hex) => Buffer.from(hex, 'hex').toString())
    if (valuesOf('version').length === 0 || valuesOf('database').length === 0) {
      return fail('task-failed', 'the MySQL client returned data in an unexpected format')
    }

    // Skip names that start with `#mysql50#`. They are plain folders such as lost+found, which MySQL lists as
    // databases.
    const readable = namesOf('database').filter((name) => !isSystemSchema(name) && !name.startsWith('#mysql50#'))
    const databases = declared?.database === undefined ? readable : [declared.database]
    const isAdmin = valuesOf('admin').length > 0
    const accounts = accountsToDump(isAdmin, shell.dataPath !== undefined, declared?.database)
    const hasAccounts = accounts === 'all'
    if (databases.length === 0 && !hasAccounts) {
      return fail('permission', 'the database user has no permission to read any database', {
        hint: 'Set "user" and "password" for this database under "databases" in the config file.',
      })
    }

    // Only InnoDB tables can be dumped consistently without a lock. Locking the whole server requires an administrator
    // login.
    const needsLock = namesOf('needs-lock').some((name) => databases.includes(name))
    const lock = isAdmin && databases.length > 1 ? '--lock-all-tables' : '--lock-tables'
    // Dump the `mysql` system database last. Loading its old tables into a newer server could otherwise prevent the
    // stored routines of the other databases from being created.
    const schemas = hasAccounts ? [...databases.filter((name) => name !== 'mysql'), 'mysql'] : databases
    const args = [...login.args, accounts, needsLock ? lock : '--single-transaction', '--databases', '--', ...schemas]
    yield* run(shell, DUMP, {args, input: login.input, outputFile: `${folder}/${DUMP_FILE}`})
    const tables = yield* countDump(folder, shell)
    const rounded = yield* makeFloatsExact(`${folder}/${DUMP_FILE}`, tables, login, shell)

    const files = valuesOf('file').filter((name) => KEPT_FILE.test(name))
    for (const name of files) {
      yield* run(shell, 'cat "$1"', {args: [`${shell.dataPath}/${name}`], outputFile: `${folder}/${name}`})
    }

    const variables = SAVED_VARIABLES.flatMap((name) => valuesOf(name).map((value) => [name, value] as const))
    const settings = {
      ...Object.fromEntries(variables),
      accounts,
      files: files.join(' '),
      ...(rounded.length > 0 && {roundedFloats: rounded.join(', ')}),
    }
    const skipped = missingDatabases(valuesOf('folder'), databases)
    return ok({
      tables,
      settings,
      liveBytes: liveBytesOf(facts, schemas),
      ...(skipped.length > 0 && {skipped}),
      lacksAccounts: accounts === 'own',
    })
  })
}

/**
 * Returns the disk space of the live tables. The server's statistics can be a day old, so its files count if they are
 * larger. Binary logs do not count, because a load writes none.
 */
function liveBytesOf(facts: readonly (readonly string[])[], schemas: readonly string[]): number {
  const amountOf = (text = ''): number => (/^\d{1,15}$/.test(text) ? Number(text) : 0)
  let reportedBytes = 0
  let diskBytes = 0
  for (const [type, value = '', bytes] of facts) {
    if (type === 'size' && schemas.includes(Buffer.from(value, 'hex').toString())) reportedBytes += amountOf(bytes)
    if (type === 'disk-kib') diskBytes = amountOf(value) * KIB
  }

  return Math.max(reportedBytes, diskBytes)
}

/**
 * Decides which MySQL user accounts to dump. If the server's data directory is backed up, a restore replaces it and
 * wipes the accounts, so they must be in the dump. A server that is only reached over the network keeps its accounts,
 * so they are optional.
 */
function accountsToDump(isAdmin: boolean, hasDirectory: boolean, database: string | undefined): 'all' | 'own' | 'none' {
  if (hasDirectory) return isAdmin ? 'all' : 'own'
  return isAdmin && database === undefined ? 'all' : 'none'
}

function isSystemSchema(name: string): boolean {
  return SYSTEM_SCHEMAS.includes(name)
}

/** Returns the MySQL databases that have tables in the data directory, but are missing from the dump. */
function missingDatabases(folders: readonly string[], dumped: readonly string[]): string[] {
  // MySQL encodes special characters in folder names, e.g. `-` as `@002d`. We cannot decode its codes for letters such
  // as ä, so names are compared with every non-ASCII character replaced by `?`.
  const decode = (folder: string): string =>
    folder
      .replace(/@@@$/, '')
      .replaceAll(/@([\da-f]{4})|@../g, (_code, hex?: string) =>
        hex === undefined ? '?' : String.fromCodePoint(Number.parseInt(hex, 16)),
      )
  const toAscii = (name: string): string => name.replaceAll(/[^ -~]/g, '?')
  const known = new Set(dumped.map((name) => toAscii(name)))
  return folders.map((folder) => decode(folder)).filter((name) => !isSystemSchema(name) && !known.has(toAscii(name)))
}

/**
 * Counts the rows of each table by reading the dump file. Asking the server would give wrong numbers, because its
 * tables keep changing.
 */
function countDump(folder: string, shell: Shell): ResultAsync<RowCounts, Failure> {
  return run(shell.onHost(), COUNT_DUMP, {args: [`${folder}/${DUMP_FILE}`]}).map((output) =>
    rowCounts(parseRecords(output)),
  )
}

function load(folder: string, {settings}: DumpContents, shell: Shell): ResultAsync<LoadedDump, Failure> {
  return safeTry(async function* () {
    const {dataPath = ''} = shell
    const options = yield* serverOptions(settings)
    const files = (settings['files'] ?? '').split(' ').filter((name) => KEPT_FILE.test(name))
    yield* run(shell.onHost(), REQUIRE_FILES, {args: [folder, DUMP_FILE, ...files]})
    yield* countDump(folder, shell)

    const {accounts = 'none'} = settings
    const hasAccounts = accounts === 'all'
    const source = parseVersion(settings['version'] ?? '')
    const target = yield* run(shell, SERVER_VERSION).map(parseVersion)
    const needsUpgrade = hasAccounts && source.series !== target.series
    // A dump with user accounts includes the server's system tables. A newer server has to upgrade those tables after
    // loading them. MariaDB can do that, but MySQL cannot.
    const canUpgrade =
      target.product === 'MariaDB' && target.series.localeCompare(source.series, 'en', {numeric: true}) > 0
    if (source.product !== target.product || (needsUpgrade && !canUpgrade)) {
      const sourceVersion = `${source.product} ${source.series}`
      return fail(
        'not-supported',
        `a dump from ${sourceVersion} cannot be loaded into ${target.product} ${target.series}`,
        {
          hint: `Install ${sourceVersion}. For a remote server, you can instead set "image" to a matching Docker image under "databases" in the config file.`,
        },
      )
    }

    const closeRoot = hasAccounts ? '' : CLOSE_ROOT[target.product]
    yield* run(shell, LOAD, {args: [dataPath, options, closeRoot, accounts], inputFile: `${folder}/${DUMP_FILE}`})
    const report = yield* run(shell, CHECK, {args: [dataPath, options, needsUpgrade ? 'upgrade' : '']})
    const records = parseRecords(report)
    const damage = records.find(([, operation, type]) => operation === 'check' && type?.toLowerCase() === 'error')
    if (damage !== undefined) return fail('check-failed', `CHECK TABLE failed for ${damage[0]}: ${damage[3]}`)

    // Copy the backed-up MySQL option files last, so that their settings never apply to the temporary server that loads
    // the dump.
    for (const name of files.filter((file) => !(needsUpgrade && file.endsWith('_upgrade_info')))) {
      yield* run(shell, 'umask 077; cat >"$1"', {args: [`${dataPath}/${name}`], inputFile: `${folder}/${name}`})
    }

    const tables = rowCounts(records.filter(([type]) => type === 'rows').map((fields) => fields.slice(1)))
    const {roundedFloats} = settings
    const warnings =
      roundedFloats === undefined ? [] : [`some FLOAT values are rounded to six digits in ${roundedFloats}`]
    return ok({tables, warnings: [...warnings, ...stopwordWarnings(settings)]})
  })
}

function stopwordWarnings(settings: DumpContents['settings']): string[] {
  return STOPWORD_LISTS.filter((name) => !['', '(built-in)', 'NULL'].includes(settings[name] ?? '')).map(
    (name) => `full-text indexes were built without the stopwords of ${name}; rebuild them on the running server`,
  )
}

/** Formats the server variables that were saved with the dump as lines of a MySQL option file. */
function serverOptions(settings: DumpContents['settings']): Result<string, Failure> {
  const lines: string[] = []
  for (const name of VARIABLES) {
    const value = settings[name]
    if (value === undefined) continue
    if (!/^[\w:;]+$/.test(value)) {
      return fail(
        'not-supported',
        `cannot load the dump: its server setting ${name} has the unsupported value ${JSON.stringify(value)}`,
      )
    }

    lines.push(`loose-${name}=${value}`)
  }

  // An empty name turns off the stopwords of MyISAM and Aria.
  if (settings['ft_stopword_file'] === '') lines.push('loose-ft_stopword_file=""')
  return ok(lines.join('\n'))
}

/**
 * Parses whether a database server is MySQL or MariaDB, and its version.
 * @param text the server variable `version`, or the output of `mariadbd --version`
 */
function parseVersion(text: string): {product: 'MariaDB' | 'MySQL'; series: string} {
  const [, series = 'unknown'] = /(?:^| Ver )(\d+\.\d+)/.exec(text) ?? []
  return {product: text.includes('MariaDB') ? 'MariaDB' : 'MySQL', series}
}

function parseRecords(output: string): string[][] {
  return output
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => line.split('\t'))
}

/**
 * Converts the output of a script to row counts by table.
 * @param records one per table: row count, database name, table name
 */
function rowCounts(records: readonly (readonly string[])[]): RowCounts {
  const entries = records.map(([count, ...names]) => [names.join('.'), Number(count)] as const)
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

function run(shell: Shell, script: string, options?: ScriptOptions): ResultAsync<string, Failure> {
  return shell.run(script, options).mapErr(mysqlFailure)
}
