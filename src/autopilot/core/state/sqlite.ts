export interface Statement {
  all(...values: readonly unknown[]): unknown[]
  get(...values: readonly unknown[]): unknown
  run(...values: readonly unknown[]): {readonly changes: bigint | number}
}

/** The subset of a `node:sqlite` database that the autopilot uses. */
export interface Sqlite {
  exec(sql: string): void
  prepare(sql: string): Statement
  close(): void
}

export type Row = Readonly<Record<string, number | string | null>>

/** An error thrown by SQLite itself, as opposed to one thrown by the code inside a transaction. */
export class SqliteError extends Error {}

export const errorText = (error: unknown): string => (error instanceof Error ? error.message : String(error))

export function callSqlite<T>(call: () => T): T {
  try {
    return call()
  } catch (error) {
    throw new SqliteError(errorText(error), {cause: error})
  }
}

/** Runs `work` in a write transaction, which is rolled back if it throws. */
export function inTransaction<T>(sqlite: Sqlite, work: () => T): T {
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

export function pragma(sqlite: Sqlite, name: string): unknown {
  return Object.values(sqlite.prepare(`pragma ${name}`).get() as Row)[0]
}

export const versionOf = (sqlite: Sqlite): number => Number(pragma(sqlite, 'user_version'))

export function tablesOf(sqlite: Sqlite): string[] {
  const sql = "select name from sqlite_schema where type = 'table' and name not glob 'sqlite_*'"
  const rows = sqlite.prepare(sql).all() as Row[]
  return rows.map((row) => String(row['name']))
}
