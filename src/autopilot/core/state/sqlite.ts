export interface Statement {
  all(...values: readonly unknown[]): unknown[]
  get(...values: readonly unknown[]): unknown
  run(...values: readonly unknown[]): {readonly changes: bigint | number}
}

/** The subset of `node:sqlite` that the autopilot uses. Older Node versions need a package with the same API. */
export interface SqliteModule {
  readonly DatabaseSync: new (file: string) => Sqlite
}

export interface Sqlite {
  exec(sql: string): void
  prepare(sql: string): Statement
  close(): void
}

export type Row = Readonly<Record<string, number | string | null>>

/**
 * Loads SQLite from Node or from the fallback package, suppressing Node's "experimental" warning. Returns undefined if
 * neither is available.
 */
export async function loadSqlite(): Promise<SqliteModule | undefined> {
  const {emitWarning} = process
  process.emitWarning = () => {}
  try {
    for (const name of ['node:sqlite', '@photostructure/sqlite']) {
      try {
        return (await import(name)) as SqliteModule
      } catch {
        // This SQLite module is not available, so try the next one.
      }
    }

    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}
