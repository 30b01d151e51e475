import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {CATALOG_MIGRATION} from './catalog-migration.js'
import {contentsOf, salvage, writeBack, type Contents} from './memory-copy.js'
import {QueryCache} from './query-cache.js'
import type {Row, Sqlite, SqliteModule, Statement} from './sqlite.js'

export type {Row, SqliteModule}

const kindIn = (name: string): string =>
  `case when ${name} = 'internet connection' then 'internet' when ${name} = 'Proxmox VE API' then 'api'
     when ${name} = 'cluster quorum' then 'quorum' when ${name} glob 'node *' then 'node'
     when ${name} glob 'capacity of *' then 'capacity' when ${name} glob 'storage *' then 'storage'
     when ${name} glob '* (external URL)' then 'external' when ${name} is not null then 'service' end`

const keyIn = (name: string): string =>
  `case when ${name} in ('internet connection', 'Proxmox VE API', 'cluster quorum') then ''
     when ${name} glob 'node *' then substr(${name}, 6) when ${name} glob 'capacity of *' then substr(${name}, 13)
     when ${name} glob 'storage * on *' then
       substr(${name}, instr(${name}, ' on ') + 4) || '/' || substr(${name}, 9, instr(${name}, ' on ') - 9)
     when ${name} glob 'storage *' then substr(${name}, 9)
     when ${name} glob '* (external URL)' then substr(${name}, 1, length(${name}) - 15) else ${name} end`

/** Migrations of the database. Each is applied once, in this order, and must not be changed after its release. */
const MIGRATIONS = [
  `create table runs (id text primary key, kind text not null, started_at integer not null, ended_at integer) strict;
   create table steps (
     run text not null references runs, service text not null, state text not null, started_at integer, ended_at integer,
     upid text, outcome text, result text, primary key (run, service)) strict;
   create table backups (
     service text not null, id text not null, run text not null, time integer not null, size_bytes integer not null,
     state text not null, checked_at integer not null, primary key (service, id)) strict;
   create table locks (service text primary key, run text not null, holder text not null, taken_at integer not null) strict;
   create table outbox (
     id text not null, channel text not null, event text not null, service text not null, text text not null,
     created_at integer not null, not_before integer not null, message text, sent_at integer, primary key (id, channel)) strict;
   create index waiting on outbox (channel, not_before) where sent_at is null;
   create table roots (path text primary key, id text not null) strict;`,
  `create table health (
     id integer primary key, name text not null unique, state text not null, since integer not null,
     checked_at integer not null, count integer not null, problem text, cause text, response_ms integer) strict;
   create table results (time integer not null, health integer not null, response_ms integer, primary key (time, health)) strict, without rowid;
   create table hours (
     hour integer not null, health integer not null, checks integer not null, failures integer not null,
     response_ms integer not null, primary key (hour, health)) strict, without rowid;`,
  `create table updates (service text primary key, found text not null, checked_at integer not null) strict;
   create table schedules (name text primary key, last integer not null) strict;`,
  // Migration: add SQL indexes to speed up the dashboard's service pages.
  `create index runs_by_kind on runs (kind, id);
   create index steps_by_service on steps (service, run);
   create index backups_by_time on backups (service, time);
   create index results_by_health on results (health, time, response_ms);
   create index hours_by_health on hours (health, hour, checks, failures, response_ms);`,
  `alter table runs add column file text;`,
  `alter table outbox add column holder text;`,
  `create table places (service text not null, place text not null, newest integer not null, primary key (service, place)) strict;`,
  `alter table backups add column parts text;
   update backups set state = case state when 'proven' then 'verified' when 'doubtful' then 'unverified' else state end;
   create table looks (service text primary key, at integer not null, problem text) strict;`,
  // Migration: identify monitored items by kind and key instead of by display name. For example, `storage local on
  // pve1` becomes kind `storage` and key `pve1/local`.
  `create table monitored (
     id integer primary key, kind text not null, key text not null, state text not null, since integer not null,
     checked_at integer not null, count integer not null, problem text, cause text, cause_key text, response_ms integer,
     unique (kind, key)) strict;
   insert into monitored select id, ${kindIn('name')}, ${keyIn('name')}, state, since, checked_at, count, problem,
     ${kindIn('cause')}, ${keyIn('cause')}, response_ms from health;
   drop table health;
   alter table monitored rename to health;`,
  `alter table backups add column trace text;
   alter table backups add column problem text;`,
  // Migration: add a checksum column for backups. For restic snapshots, copy it from the ID, because the ID is a
  // checksum.
  `alter table backups add column checksum text;
   update backups set checksum = id where length(id) = 64 and id not glob '*[^0-9a-f]*';`,
  // Migration: add the `subjects` table, which tracks each problem until it is resolved. Fill it from the latest
  // notification about each problem.
  `alter table outbox add column phase text;
   alter table outbox add column cause text;
   alter table outbox add column subject text;
   alter table outbox add column seen integer;
   alter table outbox add column is_doubtful integer;
   create table subjects (key text primary key, file text not null, name text not null, turns text not null, is_settled integer not null) strict;
   create table mutes (name text primary key, since integer not null, until integer) strict;
   update outbox set subject = 'health ' || service, phase = iif(event = 'service_recovered', 'ends', 'begins'), seen = created_at
     where event in ('service_down', 'service_recovered', 'external_access_failed', 'disk_space_warning', 'quorum_lost', 'node_down');
   insert into subjects select subject, '', service, json_array(json_object('at', max(created_at), 'event', event, 'text', text)), 0
     from outbox where subject is not null group by subject;
   delete from outbox where subject is not null and sent_at is null;
   delete from subjects where turns like '%"service_recovered"%';
   create index outbox_by_subject on outbox (subject, channel) where subject is not null;`,
  `alter table steps add column phases text;`,
  `create table guests (file text not null, service text not null, guest text not null, primary key (file, service)) strict;`,
  `create table daemons (holder text not null, file text not null, primary key (holder, file)) strict;`,
  `create table trials (file text primary key, simulator text not null, since integer not null) strict;
   create table templates (file text primary key, vmids text not null) strict;`,
  CATALOG_MIGRATION,
  `alter table outbox add column title text;`,
  // Migration: index health check results by time period first. With the service first, each round of checks had to
  // write one database page per service.
  `drop index results_by_health;
   drop index hours_by_health;
   create index results_by_period on results (time / 600000, health, time, response_ms);`,
  `create table sightings (service text primary key, seen text not null) strict;`,
  `alter table daemons add column dashboard text;`,
  `alter table outbox add column severity text;
   alter table outbox add column next_step text;`,
  // Migration: two monitored items were renamed. Open alerts are stored by name, so rename those too.
  `update subjects set name = 'heartbeat URL' where key = 'health address for heartbeats';
   update subjects set name = 'config' || substr(name, 10) where key glob 'health autopilot file *';
   update outbox set subject = (select 'health ' || name from subjects where key = outbox.subject)
     where subject in (select key from subjects where key glob 'health *' and key != 'health ' || name);
   update subjects set key = 'health ' || name where key glob 'health *';`,
]

const HOUR_MS = 3_600_000
const FILE = 'autopilot.db'
/**
 * How long an SQL statement waits for another process's transaction. A process that can fall back to an in-memory
 * database waits less.
 */
const BUSY_MS = {withoutFallback: 10_000, withFallback: 5000, reconnect: 200}

/** An error thrown by SQLite itself, as opposed to one thrown by the code inside a transaction. */
class SqliteError extends Error {}

interface Connection {
  /**
   * Where the database is kept.
   * - `disk`: in its file, as normal.
   * - `copy`: in an in-memory copy, because the file cannot be used.
   * - `empty`: in an empty in-memory database, because the copy failed too.
   */
  readonly mode: 'copy' | 'disk' | 'empty'
  readonly sqlite: Sqlite
  /** The path to which a damaged database file was moved before an empty one replaced it. */
  readonly damaged?: string | undefined
  /** Why the database file cannot be used. Only set while the database is in memory. */
  readonly outage?: string
  /**
   * The rows that the in-memory fallback database started with. Comparing them with the current rows shows which
   * changes must be written back to disk.
   */
  readonly baseline?: Contents
}

/** The SQLite database that holds the autopilot's state. All processes of a user share it. */
export class Database {
  readonly #statements = new Map<string, Statement>()
  readonly #cache = new QueryCache()
  #isInTransaction = false

  private constructor(
    private readonly file: string,
    private readonly module: SqliteModule,
    private connection: Connection,
    private readonly onFallback: ((problem: string) => void) | undefined,
  ) {}

  /**
   * Opens the state database in a folder. Fails with `not-supported` if Node has no SQLite or a newer homelab wrote the
   * file. Other errors give `unexpected`.
   * @param onFallback if given, an in-memory database takes over whenever the file becomes unusable, and this callback
   * gets the reason
   */
  static open(
    folder: string,
    module: SqliteModule | undefined,
    onFallback?: (problem: string) => void,
  ): Result<Database, Failure> {
    if (module === undefined) {
      return err(
        failure('not-supported', 'this version of Node has no SQLite', {
          hint: 'Use Node 22.13 or later, or install the package: npm install --global @photostructure/sqlite',
        }),
      )
    }

    const file = path.join(folder, FILE)
    const opened = openOnDisk(file, module, onFallback ? BUSY_MS.withFallback : BUSY_MS.withoutFallback)
    if (opened.isOk()) return ok(new Database(file, module, opened.value, onFallback))
    if (onFallback === undefined) return err(opened.error)
    onFallback(opened.error.message)
    return ok(new Database(file, module, openCopy(file, module, opened.error.message), onFallback))
  }

  /** The path to which the database file was moved, if it was damaged and has been replaced by an empty one. */
  get damaged(): string | undefined {
    return this.connection.damaged
  }

  /** Why the database file cannot be used, so that the state is kept in memory. Undefined in normal operation. */
  get outage(): string | undefined {
    return this.connection.outage
  }

  /** True if the database is in memory. Other processes do not see its changes or locks. */
  get isTemporary(): boolean {
    return this.connection.mode !== 'disk'
  }

  all(sql: string, ...values: readonly (number | string | null)[]): Row[] {
    return this.#execute(sql, (statement) => statement.all(...values) as Row[])
  }

  get(sql: string, ...values: readonly (number | string | null)[]): Row | undefined {
    return this.#execute(sql, (statement) => statement.get(...values) as Row | undefined)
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
    return this.#cache.get(version, tables, sql + JSON.stringify(values), read)
  }

  /** Runs a statement, and returns the number of changed rows. */
  run(sql: string, ...values: readonly (number | string | null)[]): number {
    this.#cache.invalidate(sql)
    return this.#execute(sql, (statement) => Number(statement.run(...values).changes))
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
   * becomes unusable, `work` runs again on an in-memory database.
   */
  transaction<T>(work: () => T): T {
    if (this.#isInTransaction) return work()
    return this.#withFallback(() => {
      this.#isInTransaction = true
      try {
        return inTransaction(this.connection.sqlite, work)
      } catch (error) {
        // Clear the query cache, because it may contain rows that were rolled back.
        this.#cache.clear()
        throw error
      } finally {
        this.#isInTransaction = false
      }
    })
  }

  /**
   * Switches from the in-memory fallback back to the database file, if the file works again. The changes made in
   * memory, including locks, are saved to it.
   */
  reconnect(): void {
    if (!this.isTemporary) return
    const opened = openOnDisk(this.file, this.module, BUSY_MS.reconnect)
    if (opened.isErr()) return
    const {damaged, sqlite: disk} = opened.value
    const baseline = damaged === undefined ? this.connection.baseline : undefined
    try {
      inTransaction(disk, () => {
        writeBack(this.connection.sqlite, baseline ?? new Map(), disk)
        // Always write something, to test that the disk is writable even if nothing has changed.
        disk.exec(`pragma user_version = ${MIGRATIONS.length}`)
      })
      disk.exec(`pragma busy_timeout = ${BUSY_MS.withFallback}`)
    } catch {
      return disk.close()
    }

    this.close()
    this.connection = opened.value
  }

  close(): void {
    this.#statements.clear()
    this.#cache.clear()
    this.connection.sqlite.close()
  }

  #execute<T>(sql: string, use: (statement: Statement) => T): T {
    const attempt = (): T => {
      const statement = this.#statements.get(sql) ?? this.connection.sqlite.prepare(sql)
      this.#statements.set(sql, statement)
      return use(statement)
    }
    return this.#isInTransaction ? callSqlite(attempt) : this.#withFallback(() => callSqlite(attempt))
  }

  #withFallback<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      const {mode, outage = `cannot use ${this.file}: ${textOf(error)}`} = this.connection
      if (!(error instanceof SqliteError) || this.onFallback === undefined || mode === 'empty') throw error
      this.close()
      this.connection = mode === 'disk' ? openCopy(this.file, this.module, outage) : openEmpty(this.module, outage)
      if (mode === 'disk') this.onFallback(outage)
      return this.#withFallback(work)
    }
  }
}

/** Parses the JSON in a column. Returns undefined for NULL and for text that is not JSON. */
export function parseJson<T>(text: unknown): T | undefined {
  try {
    return typeof text === 'string' ? ((JSON.parse(text) as T | null) ?? undefined) : undefined
  } catch {
    return undefined
  }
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
 * Opens, creates or upgrades the database file. A damaged file is renamed. A file written by a newer version of the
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
      return err(
        failure('not-supported', `${file} was written by a newer version of homelab`, {hint: 'Update homelab'}),
      )
    }

    const damaged = condition === 'damaged' ? moveDamagedFile(file) : undefined
    sqlite ??= connect()
    sqlite.exec('pragma journal_mode = wal; pragma synchronous = full; pragma temp_store = memory')
    saveBeforeUpgrade(sqlite, file)
    migrate(sqlite)
    return ok({mode: 'disk', sqlite, damaged})
  } catch (error) {
    sqlite?.close()
    return err(
      failure('unexpected', `cannot open ${file}: ${textOf(error)}`, {
        hint: `Check the permissions and the free space of ${path.dirname(file)}`,
      }),
    )
  }
}

function openEmpty(module: SqliteModule, outage: string): Connection {
  const sqlite = new module.DatabaseSync(':memory:')
  // Turn off foreign keys, because rows rescued from a damaged database may refer to rows that could not be read.
  sqlite.exec('pragma foreign_keys = off; pragma temp_store = memory')
  migrate(sqlite)
  return {mode: 'empty', sqlite, outage}
}

function openCopy(file: string, module: SqliteModule, outage: string): Connection {
  const {sqlite} = openEmpty(module, outage)
  salvage(sqlite, file, module, migrate)
  // Remove unsent notifications from the in-memory copy of the database. They are still queued in the database file, so
  // keeping both would send them twice.
  sqlite.exec('delete from outbox where sent_at is null')
  return {mode: 'copy', sqlite, outage, baseline: contentsOf(sqlite)}
}

function pragma(sqlite: Sqlite, name: string): unknown {
  return Object.values(sqlite.prepare(`pragma ${name}`).get() as Row)[0]
}

const versionOf = (sqlite: Sqlite): number => Number(pragma(sqlite, 'user_version'))

function conditionOf(sqlite: Sqlite): 'damaged' | 'intact' | 'newer' {
  try {
    if (versionOf(sqlite) > MIGRATIONS.length) return 'newer'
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

/** Saves a copy of the database before migrating it, so that the user can downgrade. */
function saveBeforeUpgrade(sqlite: Sqlite, file: string): void {
  const version = versionOf(sqlite)
  if (version === 0 || version >= MIGRATIONS.length) return
  const copy = `${file}.v${version}-${Math.floor(Date.now() / HOUR_MS)}`
  // Write to a unique temporary name, because `vacuum into` refuses a file that already exists.
  const unfinished = `${copy}-${randomUUID()}`
  try {
    sqlite.exec(`vacuum into '${unfinished.replaceAll("'", "''")}'`)
    fs.renameSync(unfinished, copy)
  } finally {
    fs.rmSync(unfinished, {force: true})
  }
}

function migrate(sqlite: Sqlite): void {
  if (versionOf(sqlite) >= MIGRATIONS.length) return
  inTransaction(sqlite, () => {
    // Read the schema version again, because another process may have migrated the database in the meantime.
    for (let at = versionOf(sqlite); at < MIGRATIONS.length; at++)
      sqlite.exec(`${MIGRATIONS[at] ?? ''}; pragma user_version = ${at + 1}`)
  })
}
