import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'

interface Statement {
  all(...values: readonly unknown[]): unknown[]
  get(...values: readonly unknown[]): unknown
  run(...values: readonly unknown[]): {readonly changes: bigint | number}
}

/** The part of `node:sqlite` that is used. Older versions of Node need a package with the same functions. */
export interface SqliteModule {
  readonly DatabaseSync: new (file: string) => Sqlite
}

interface Sqlite {
  exec(sql: string): void
  prepare(sql: string): Statement
  close(): void
}

export type Row = Readonly<Record<string, number | string | null>>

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
  // Indexes for the pages of single services.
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
  // Before, things were identified by their names, e.g. `storage local on pve1`, which is now the storage `pve1/local`.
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
  // restic names backups by their checksum.
  `alter table backups add column checksum text;
   update backups set checksum = id where length(id) = 64 and id not glob '*[^0-9a-f]*';`,
  // Before, only single events were known. What was reported last is the problem that people know of.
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
]

const HOUR_MS = 3_600_000
const FILE = 'autopilot.db'
const MEMORY = '/dev/shm'

/** True if SQLite reports that the disk is full, read-only or broken. */
export const isUnwritable = (error: unknown): boolean =>
  /disk is full|disk I\/O error|readonly database|unable to open/.test(textOf(error)) || isDamage(error)
/** True for SQLITE_CORRUPT and SQLITE_NOTADB. The next start replaces such a database. */
const isDamage = (error: unknown): boolean => /malformed|not a database/.test(textOf(error))

interface Opened {
  readonly sqlite: Sqlite
  /** New path of a database that was damaged, and replaced by an empty one. */
  readonly damaged?: string | undefined
}

/** The state of the autopilot in an SQLite file, which all processes of a user share. */
export class Database {
  readonly #statements = new Map<string, Statement>()
  #isWriting = false
  #isOpen = false

  private constructor(
    private opened: Opened,
    /** Continues with a copy of the database in memory. Undefined if that is not allowed, or has already happened. */
    private inMemory: ((problem: unknown) => Opened) | undefined,
    /** True if the database is in memory, so that changes are lost at the end. */
    public isTemporary = false,
  ) {}

  /**
   * Opens the database in a folder.
   * @param onUnwritable called if the folder cannot be written; a copy in memory is then used. Without this function, the call
   * fails.
   */
  static open(
    folder: string,
    module: SqliteModule | undefined,
    onUnwritable?: (problem: string) => void,
  ): Result<Database, Failure> {
    if (module === undefined) {
      return err(
        failure('not-supported', 'this version of Node has no SQLite', {
          hint: 'Use Node 22.13 or later, or install the package: npm install --global @photostructure/sqlite',
        }),
      )
    }

    const inMemory = (problem: unknown): Opened => {
      const opened = openCopy(folder, module)
      onUnwritable?.(textOf(problem))
      return opened
    }
    try {
      return openIn(folder, module).map((opened) => new Database(opened, onUnwritable && inMemory))
    } catch (error) {
      try {
        if (onUnwritable !== undefined) return ok(new Database(inMemory(error), undefined, true))
      } catch {
        // The database cannot be read either, so the first error is returned.
      }

      return err(
        failure('unexpected', `cannot open ${path.join(folder, FILE)}: ${textOf(error)}`, {
          hint: `Check the permissions and the free space of ${folder}`,
        }),
      )
    }
  }

  get damaged(): string | undefined {
    return this.opened.damaged
  }

  all(sql: string, ...values: readonly (number | string | null)[]): Row[] {
    return this.#prepared(sql).all(...values) as Row[]
  }

  get(sql: string, ...values: readonly (number | string | null)[]): Row | undefined {
    return this.#prepared(sql).get(...values) as Row | undefined
  }

  /** Runs a statement, and returns the number of changed rows. */
  run(sql: string, ...values: readonly (number | string | null)[]): number {
    return this.#write(() => Number(this.#prepared(sql).run(...values).changes))
  }

  /** Does all changes or none. Other processes cannot write in between. A transaction within another one is a part of that. */
  transaction<T>(work: () => T): T {
    if (this.#isOpen) return work()
    return this.#write(() => {
      this.opened.sqlite.exec('begin immediate')
      this.#isOpen = true
      try {
        const result = work()
        this.opened.sqlite.exec('commit')
        return result
      } catch (error) {
        try {
          this.opened.sqlite.exec('rollback')
        } catch {
          // If the disk is full, SQLite has already rolled the transaction back.
        }

        throw error
      } finally {
        this.#isOpen = false
      }
    })
  }

  close(): void {
    this.opened.sqlite.close()
  }

  /** Writes to the database. If the disk cannot be written, the whole transaction is repeated in memory. */
  #write<T>(work: () => T): T {
    if (this.#isWriting || this.inMemory === undefined) return work()
    this.#isWriting = true
    try {
      return work()
    } catch (error) {
      if (!isUnwritable(error)) throw error
      const opened = this.inMemory(error)
      this.close()
      this.#statements.clear()
      this.opened = opened
      this.inMemory = undefined
      this.isTemporary = true
      return work()
    } finally {
      this.#isWriting = false
    }
  }

  #prepared(sql: string): Statement {
    const known = this.#statements.get(sql) ?? this.opened.sqlite.prepare(sql)
    this.#statements.set(sql, known)
    return known
  }
}

/**
 * Opens the database file of a folder, and creates it if necessary.
 * @throws if the folder cannot be written
 */
function openIn(folder: string, module: SqliteModule): Result<Opened, Failure> {
  const file = path.join(folder, FILE)
  fs.mkdirSync(folder, {recursive: true, mode: 0o700})
  const open = (): Sqlite => {
    const sqlite = new module.DatabaseSync(file)
    sqlite.exec('pragma busy_timeout = 10000; pragma journal_mode = wal; pragma synchronous = full')
    return sqlite
  }
  const sound = soundOrUndefined(open)
  const damaged = sound === undefined ? setAside(file) : undefined
  const sqlite = sound ?? open()
  return migrate(sqlite, file).map(() => ({sqlite, damaged}))
}

/** Opens a copy of the database in memory. No files are left behind. */
function openCopy(folder: string, module: SqliteModule): Opened {
  const copy = fs.mkdtempSync(path.join(fs.existsSync(MEMORY) ? MEMORY : os.tmpdir(), 'homelab-state-'))
  try {
    // Throws if the folder exists but cannot be read, because its database would otherwise seem to be missing.
    const names = fs.statSync(folder, {throwIfNoEntry: false}) === undefined ? [] : fs.readdirSync(folder)
    for (const name of names.filter((one) => one === FILE || one === `${FILE}-wal`))
      fs.copyFileSync(path.join(folder, name), path.join(copy, name))
    const {sqlite} = openIn(copy, module)._unsafeUnwrap()
    // In this mode, SQLite needs no further files, so the folder can be deleted.
    sqlite.exec('pragma journal_mode = memory')
    // Deletes waiting notifications. If this process sent them, the database on the disk would not know, and they would be sent
    // again.
    sqlite.exec('delete from outbox where sent_at is null')
    return {sqlite}
  } finally {
    fs.rmSync(copy, {recursive: true})
  }
}

const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

function soundOrUndefined(open: () => Sqlite): Sqlite | undefined {
  let sqlite: Sqlite | undefined
  try {
    sqlite = open()
    const row = sqlite.prepare('pragma quick_check(1)').get() as Row
    if (Object.values(row)[0] === 'ok') return sqlite
  } catch (error) {
    // A full disk or missing permissions do not mean that the database is damaged.
    if (!isDamage(error)) throw error
  }

  sqlite?.close()
  return undefined
}

function setAside(file: string): string {
  const aside = `${file}.damaged-${new Date().toISOString().replaceAll(/[:.]/g, '-')}`
  for (const suffix of ['-wal', '-shm']) fs.rmSync(file + suffix, {force: true})
  fs.renameSync(file, aside)
  return aside
}

function migrate(sqlite: Sqlite, file: string): Result<void, Failure> {
  const version = (): number => Number(Object.values(sqlite.prepare('pragma user_version').get() as Row)[0])
  const before = version()
  if (before > MIGRATIONS.length) {
    sqlite.close()
    return err(
      failure('not-supported', `${file} was written by a newer version of homelab`, {hint: 'Update this program'}),
    )
  }

  if (before === MIGRATIONS.length) return ok(undefined)
  if (before > 0) {
    const copy = `${file}.v${before}-${Math.floor(Date.now() / HOUR_MS)}`
    // A unique name is used, because SQLite refuses to write to a file that another process is writing, or that was left over.
    const unfinished = `${copy}-${randomUUID()}`
    try {
      sqlite.exec(`vacuum into '${unfinished.replaceAll("'", "''")}'`)
      fs.renameSync(unfinished, copy)
    } finally {
      fs.rmSync(unfinished, {force: true})
    }
  }

  sqlite.exec('begin immediate')
  // The version is read again, because another process may have migrated the database in the meantime.
  for (let at = version(); at < MIGRATIONS.length; at++)
    sqlite.exec(`${MIGRATIONS[at] ?? ''}; pragma user_version = ${at + 1}`)
  sqlite.exec('commit')
  return ok(undefined)
}
