import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {jsonOf} from '../../../domain/unknown-value.js'
import {QueryCache} from './query-cache.js'
import {SCHEMA, SCHEMA_VERSION} from './schema.js'
import type {Row, Sqlite, SqliteModule, Statement} from './sqlite.js'

export type {Row, SqliteModule}

/**
 * How long an SQL statement waits for another process's transaction. A process that can fall back to an in-memory
 * database waits less.
 */
const BUSY_MS = {withoutFallback: 10_000, withFallback: 5000, reconnect: 200}

/** An error thrown by SQLite itself, as opposed to one thrown by the code inside a transaction. */
class SqliteError extends Error {}

interface Connection {
  readonly sqlite: Sqlite
  /** The path to which a damaged database file was moved before an empty one replaced it. */
  readonly damaged?: string | undefined
  /** The same for the database of an older version. */
  readonly outdated?: string | undefined
  /** Why the database file cannot be used. Only set while the database is in memory. */
  readonly outage?: string
}

/** The SQLite database that holds the state of one config file. All processes that use this config file share it. */
export class Database {
  private readonly statements = new Map<string, Statement>()
  private readonly cache = new QueryCache()
  private isInTransaction = false

  private constructor(
    private readonly file: string,
    private readonly module: SqliteModule,
    private connection: Connection,
    private readonly onFallback: ((problem: string) => void) | undefined,
  ) {}

  /**
   * Opens the state database in a file. Fails with `not-supported` if Node has no SQLite or a newer homelab wrote the
   * file. Other errors give `unexpected`.
   * @param onFallback if given, an empty temporary database takes over whenever the file becomes unusable, and this callback
   * gets the reason
   */
  static open(
    file: string,
    module: SqliteModule | undefined,
    onFallback?: (problem: string) => void,
  ): Result<Database, Failure> {
    if (module === undefined) {
      return fail('not-supported', 'this version of Node has no SQLite', {
        hint: 'Use Node 22.13 or later, or install homelab again with the npm option --include=optional.',
      })
    }

    const opened = openOnDisk(file, module, onFallback ? BUSY_MS.withFallback : BUSY_MS.withoutFallback)
    if (opened.isOk()) return ok(new Database(file, module, opened.value, onFallback))
    if (onFallback === undefined) return err(opened.error)

    onFallback(opened.error.message)
    return ok(new Database(file, module, openTemporary(module, opened.error.message), onFallback))
  }

  /** The path to which the database file was moved, if it was damaged and has been replaced by an empty one. */
  get damaged(): string | undefined {
    return this.connection.damaged
  }

  /** The path to which this process moved the database of an older version. */
  get outdated(): string | undefined {
    return this.connection.outdated
  }

  /** Why the database file cannot be used, so that the state is kept in memory. Undefined in normal operation. */
  get outage(): string | undefined {
    return this.connection.outage
  }

  /** True if the database is in memory. Other processes do not see its changes or locks. */
  get isTemporary(): boolean {
    return this.outage !== undefined
  }

  all(sql: string, ...values: readonly (number | string | null)[]): Row[] {
    return this.execute(sql, (statement) => statement.all(...values) as Row[])
  }

  get(sql: string, ...values: readonly (number | string | null)[]): Row | undefined {
    return this.execute(sql, (statement) => statement.get(...values) as Row | undefined)
  }

  /**
   * Like `all`, but parses the rows and caches the result until any process changes the tables. Rows that parse to
   * undefined are omitted. Results stay in memory, so `values` must come from a bounded set.
   * @param tables all tables that the query reads
   */
  cached<T>(
    tables: readonly string[],
    parse: (row: Row) => T | undefined,
    sql: string,
    ...values: readonly (number | string | null)[]
  ): readonly T[] {
    const version = Number(this.get('pragma data_version')?.['data_version'])
    const read = (): T[] => this.all(sql, ...values).flatMap((row) => parse(row) ?? [])
    return this.cache.get(version, tables, sql + JSON.stringify(values), read)
  }

  /** Runs a statement, and returns the number of changed rows. */
  run(sql: string, ...values: readonly (number | string | null)[]): number {
    this.cache.invalidate(sql)
    return this.execute(sql, (statement) => Number(statement.run(...values).changes))
  }

  /** Inserts or replaces a row. Writes nothing if the table already has exactly this row. */
  put(table: string, row: Row): void {
    const columns = Object.keys(row)
    const values = columns.map((column) => `excluded.${column}`).join()
    const sql = `insert into ${table} (${columns.join()}) values (${columns.map(() => '?').join()})
      on conflict do update set (${columns.join()}) = (${values}) where (${columns.join()}) is not (${values})`
    this.run(sql, ...Object.values(row))
  }

  /**
   * Runs `work` in an exclusive write transaction. A nested transaction joins the outer one. If the database file
   * becomes unusable, `work` runs again on the temporary database.
   */
  transaction<T>(work: () => T): T {
    if (this.isInTransaction) return work()
    return this.withFallback(() => {
      this.isInTransaction = true
      try {
        return inTransaction(this.connection.sqlite, work)
      } catch (error) {
        // Clear the query cache, because it may contain rows that were rolled back.
        this.cache.clear()
        throw error
      } finally {
        this.isInTransaction = false
      }
    })
  }

  /** Returns to the database file if it works again, and discards the temporary database. */
  reconnect(): void {
    if (!this.isTemporary) return

    const opened = openOnDisk(this.file, this.module, BUSY_MS.reconnect)
    if (opened.isErr()) return

    const disk = opened.value.sqlite
    try {
      // A file can be opened even if a table is missing or the disk is full, so test both.
      for (const table of tablesOf(this.connection.sqlite)) disk.exec(`select 1 from ${table} limit 1`)

      disk.exec(`pragma user_version = ${SCHEMA_VERSION}`)
      disk.exec(`pragma busy_timeout = ${BUSY_MS.withFallback}`)
    } catch {
      return disk.close()
    }

    this.close()
    this.connection = opened.value
  }

  close(): void {
    this.statements.clear()
    this.cache.clear()
    this.connection.sqlite.close()
  }

  private execute<T>(sql: string, use: (statement: Statement) => T): T {
    const attempt = (): T => {
      const statement = this.statements.get(sql) ?? this.connection.sqlite.prepare(sql)
      this.statements.set(sql, statement)
      return use(statement)
    }

    return this.isInTransaction ? callSqlite(attempt) : this.withFallback(() => callSqlite(attempt))
  }

  private withFallback<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      if (!(error instanceof SqliteError) || this.onFallback === undefined || this.isTemporary) throw error

      const outage = `cannot use ${this.file}: ${textOf(error)}`
      this.close()
      this.connection = openTemporary(this.module, outage)
      this.onFallback(outage)
      return work()
    }
  }
}

/** Parses the JSON in a column. Returns undefined for NULL and for text that is not JSON. */
export function parseJson<T>(text: unknown): T | undefined {
  return typeof text === 'string' ? ((jsonOf(text) as T | null) ?? undefined) : undefined
}

/** Parses a column that holds a JSON array. Any other value counts as an empty array. */
export function parseList<T>(text: unknown): T[] {
  const value = parseJson(text)
  return Array.isArray(value) ? (value as T[]).filter((item) => item !== null) : []
}

const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

function callSqlite<T>(call: () => T): T {
  try {
    return call()
  } catch (error) {
    throw new SqliteError(textOf(error), {cause: error})
  }
}

function inTransaction<T>(sqlite: Sqlite, work: () => T): T {
  callSqlite(() => sqlite.exec('begin immediate'))
  try {
    const result = work()
    callSqlite(() => sqlite.exec('commit'))
    return result
  } catch (error) {
    try {
      sqlite.exec('rollback')
    } catch {
      // If the disk is full, SQLite has already rolled the transaction back.
    }

    throw error
  }
}

/**
 * Opens or creates the database file. A damaged or older one is moved aside. A file written by a newer version of the
 * autopilot is left untouched.
 */
function openOnDisk(file: string, module: SqliteModule, busyMs: number): Result<Connection, Failure> {
  const connect = (): Sqlite => {
    const sqlite = new module.DatabaseSync(file)
    sqlite.exec(`pragma busy_timeout = ${busyMs}`)
    return sqlite
  }

  let sqlite: Sqlite | undefined
  try {
    fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
    sqlite = connect()
    const condition = conditionOf(sqlite)
    if (condition !== 'intact') {
      sqlite.close()
      sqlite = undefined
    }

    if (condition === 'newer') {
      return fail('not-supported', `${file} was written by a newer version of homelab`, {hint: 'Update homelab'})
    }

    const damaged = condition === 'damaged' ? moveDamagedFile(file) : undefined
    sqlite ??= connect()
    sqlite.exec('pragma journal_mode = wal; pragma synchronous = full; pragma temp_store = memory')
    const outdated = ensureSchema(sqlite, file, connect)
    return ok({sqlite, damaged, outdated})
  } catch (error) {
    sqlite?.close()
    return fail('unexpected', `cannot open ${file}: ${textOf(error)}`, {
      hint: `Check the permissions and the free space of ${path.dirname(file)}`,
    })
  }
}

function openTemporary(module: SqliteModule, outage: string): Connection {
  const sqlite = new module.DatabaseSync(':memory:')
  sqlite.exec(`pragma temp_store = memory; ${SCHEMA}`)
  return {sqlite, outage}
}

function pragma(sqlite: Sqlite, name: string): unknown {
  return Object.values(sqlite.prepare(`pragma ${name}`).get() as Row)[0]
}

const versionOf = (sqlite: Sqlite): number => Number(pragma(sqlite, 'user_version'))

function conditionOf(sqlite: Sqlite): 'damaged' | 'intact' | 'newer' {
  try {
    if (versionOf(sqlite) > SCHEMA_VERSION) return 'newer'
    return pragma(sqlite, 'quick_check(1)') === 'ok' ? 'intact' : 'damaged'
  } catch (error) {
    // Only SQLITE_CORRUPT and SQLITE_NOTADB mean damage. A full disk or missing permissions do not.
    if (/malformed|not a database/.test(textOf(error))) return 'damaged'

    throw error
  }
}

function moveDamagedFile(file: string): string {
  const movedTo = `${file}.damaged-${new Date().toISOString().replaceAll(/[:.]/g, '-')}`
  for (const suffix of ['-wal', '-shm']) fs.rmSync(file + suffix, {force: true})

  fs.renameSync(file, movedTo)
  return movedTo
}

/**
 * Creates the tables of a new database, or replaces those of an older version after saving a copy. Returns the path of
 * that copy. The file itself is not renamed, because SQLite's locks would then no longer keep other processes out.
 */
function ensureSchema(sqlite: Sqlite, file: string, connect: () => Sqlite): string | undefined {
  if (versionOf(sqlite) === SCHEMA_VERSION) return undefined
  return inTransaction(sqlite, () => {
    // Another process may have done the work while this one waited for the lock.
    const version = versionOf(sqlite)
    if (version >= SCHEMA_VERSION) return undefined

    const copy = version === 0 ? undefined : `${file}.v${version}`
    if (copy !== undefined) saveCopy(connect, copy)

    sqlite.exec('pragma defer_foreign_keys = on')
    for (const table of tablesOf(sqlite)) sqlite.exec(`drop table "${table}"`)

    sqlite.exec(`${SCHEMA} pragma user_version = ${SCHEMA_VERSION}`)
    return copy
  })
}

/** Uses a connection of its own, because `vacuum` cannot run in a transaction. */
function saveCopy(connect: () => Sqlite, copy: string): void {
  // An interrupted attempt may have left a partial copy.
  fs.rmSync(copy, {force: true})
  const reader = connect()
  try {
    reader.prepare('vacuum into ?').run(copy)
  } finally {
    reader.close()
  }
}

function tablesOf(sqlite: Sqlite): string[] {
  const sql = "select name from sqlite_schema where type = 'table' and name not glob 'sqlite_*'"
  const rows = sqlite.prepare(sql).all() as Row[]
  return rows.map((row) => String(row['name']))
}
