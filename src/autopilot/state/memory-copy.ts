import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {Row, Sqlite} from './sqlite.js'

/**
 * RAM disk for a temporary copy of the state database. The regular temporary folder is avoided, because its disk might
 * be full.
 */
const RAM_DISK = '/dev/shm'
const COPY_TIMEOUT_MS = 30_000

/** The rows of each table, each as a JSON array of its values. */
export type Contents = ReadonlyMap<string, ReadonlySet<string>>

/**
 * Rescues every readable row of a database file into an empty database. Only tables and columns that exist in both are
 * copied, so the file may be incomplete or from a newer version. SQLite opens only a temporary copy of the file. Never
 * throws.
 */
export function salvage(target: Sqlite, file: string): void {
  ignoreErrors(() => {
    const folder = fs.mkdtempSync(path.join(fs.existsSync(RAM_DISK) ? RAM_DISK : os.tmpdir(), 'homelab-state-'))
    try {
      const copy = path.join(folder, 'copy.db')
      for (const suffix of ['', '-wal']) {
        if (!fs.existsSync(file + suffix)) continue
        // Copy with `cp`, because closing the database file in this process would release the POSIX locks that SQLite
        // holds on it.
        execFileSync('cp', ['--', file + suffix, copy + suffix], {stdio: 'ignore', timeout: COPY_TIMEOUT_MS})
        fs.chmodSync(copy + suffix, 0o600)
      }

      copyTables(target, copy)
    } finally {
      fs.rmSync(folder, {recursive: true})
    }
  })
}

function copyTables(target: Sqlite, file: string): void {
  target.prepare('attach ? as saved').run(file)
  for (const table of tablesOf(target)) {
    ignoreErrors(() => {
      const saved = columnsOf(target, table, 'saved')
      const columns = columnsOf(target, table).filter((column) => saved.includes(column))
      target.exec(`insert or ignore into main.${table} (${columns.join()})
        select ${columns.join()} from saved.${table} not indexed`)
    })
  }

  target.exec('detach saved')
}

/** Reads all rows of a database, in the order in which they are stored. */
export function contentsOf(sqlite: Sqlite): Contents {
  return new Map(
    tablesOf(sqlite).map((table) => {
      const rows = sqlite.prepare(`select * from ${table} not indexed`).all() as Row[]
      return [table, new Set(rows.map((row) => JSON.stringify(Object.values(row))))]
    }),
  )
}

/**
 * Writes the changes made in the in-memory database back to the database on disk. Only rows that differ from the
 * initial state (`baseline`) are written, so other processes' changes to other rows are kept. Must be called in a
 * transaction of `disk`.
 */
export function writeBack(memory: Sqlite, baseline: Contents, disk: Sqlite): void {
  disk.exec('pragma defer_foreign_keys = on')
  for (const [table, rows] of contentsOf(memory)) {
    const before = baseline.get(table) ?? new Set()
    const columns = columnsOf(memory, table)
    const upsert = disk.prepare(`insert into ${table} (${columns.join()}) values (${columns.map(() => '?').join()})
      on conflict do update set ${columns.map((column) => `${column} = excluded.${column}`).join()}`)
    const remove = disk.prepare(`delete from ${table} where ${columns.map((column) => `${column} is ?`).join(' and ')}`)
    // Write new and changed rows before deleting the outdated ones. A changed row is then updated in place, and keeps
    // its position in the table.
    for (const row of rows) if (!before.has(row)) upsert.run(...(JSON.parse(row) as unknown[]))
    for (const row of before) if (!rows.has(row)) remove.run(...(JSON.parse(row) as unknown[]))
  }
}

/** Returns the names of all tables, quoted for use in SQL. */
function tablesOf(sqlite: Sqlite): string[] {
  const sql = "select name from main.sqlite_schema where type = 'table' and name not glob 'sqlite_*'"
  return quotedNames(sqlite.prepare(sql).all())
}

/** Returns quoted column names, or none if the table does not exist. */
function columnsOf(sqlite: Sqlite, table: string, schema = 'main'): string[] {
  return quotedNames(sqlite.prepare(`pragma ${schema}.table_info(${table})`).all())
}

function quotedNames(rows: readonly unknown[]): string[] {
  return rows.map((row) => `"${String((row as Row)['name'])}"`)
}

function ignoreErrors(work: () => void): void {
  try {
    work()
  } catch {
    // Skip rows that cannot be read. The state database is only a cache, so the autopilot can continue without them.
  }
}
