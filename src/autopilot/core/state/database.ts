import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {jsonOf} from '../../../domain/unknown-value.js'
import {openOnDisk, openTemporary, type Connection} from './connection.js'
import {QueryCache} from './query-cache.js'
import {SCHEMA_VERSION} from './schema.js'
import {callSqlite, errorText, inTransaction, SqliteError, tablesOf, type Row, type Statement} from './sqlite.js'

export type {Row}

/**
 * How long an SQL statement waits for another process's transaction. A process that can fall back to an in-memory
 * database waits less.
 */
const BUSY_MS = {withoutFallback: 10_000, withFallback: 5000, reconnect: 200}

/** The SQLite database that holds the state of one config file. All processes that use this config file share it. */
export class Database {
  private readonly statements = new Map<string, Statement>()
  private readonly cache = new QueryCache()
  private isInTransaction = false
  /** No other process can commit during a transaction, so its `data_version` is read only once. */
  private versionInTransaction: number | undefined

  private constructor(
    private readonly file: string,
    private connection: Connection,
    private readonly onFallback: ((problem: Failure) => void) | undefined,
  ) {}

  /**
   * Opens the state database in a file, and migrates that of an older version. Fails with `not-supported` if a newer
   * homelab wrote the file, and with `locked` while an older homelab uses it. Other errors give `unexpected`.
   * @param onFallback if given, an empty temporary database takes over whenever the file becomes unusable, and this callback
   * gets the reason
   */
  static open(file: string, onFallback?: (problem: Failure) => void): Result<Database, Failure> {
    const opened = openOnDisk(file, {busyMs: onFallback ? BUSY_MS.withFallback : BUSY_MS.withoutFallback})
    if (opened.isOk()) return ok(new Database(file, opened.value, onFallback))
    if (onFallback === undefined) return err(opened.error)

    onFallback(opened.error)
    return ok(new Database(file, openTemporary(opened.error.message), onFallback))
  }

  /** The path to which the database file was moved, if it was damaged and has been replaced by an empty one. */
  get damaged(): string | undefined {
    return this.connection.damaged
  }

  /** The path to which this process moved a database that is too old to be migrated. */
  get outdated(): string | undefined {
    return this.connection.outdated
  }

  /** The path of the copy that this process saved before it migrated the database. */
  get migrated(): string | undefined {
    return this.connection.migrated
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
    const version = this.versionInTransaction ?? Number(this.get('pragma data_version')?.['data_version'])
    if (this.isInTransaction) this.versionInTransaction = version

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
        this.versionInTransaction = undefined
      }
    })
  }

  /** Returns the daemon to the database file if it works again, and discards the temporary database. */
  reconnect(): void {
    if (!this.isTemporary) return

    const opened = openOnDisk(this.file, {busyMs: BUSY_MS.reconnect, isDaemon: true})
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

      const outage = `cannot use ${this.file}: ${errorText(error)}`
      this.close()
      this.connection = openTemporary(outage)
      this.onFallback(failure('unexpected', outage))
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
