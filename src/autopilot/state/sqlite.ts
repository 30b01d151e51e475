export interface Statement {
  all(...values: readonly unknown[]): unknown[]
  get(...values: readonly unknown[]): unknown
  run(...values: readonly unknown[]): {readonly changes: bigint | number}
}

/** The part of `node:sqlite` that is used. Older versions of Node need a package with the same functions. */
export interface SqliteModule {
  readonly DatabaseSync: new (file: string) => Sqlite
}

export interface Sqlite {
  exec(sql: string): void
  prepare(sql: string): Statement
  close(): void
}

export type Row = Readonly<Record<string, number | string | null>>

/** Loads SQLite from Node or from a package; undefined if neither has it. The warning of Node that its module is experimental is suppressed. */
export async function loadSqlite(): Promise<SqliteModule | undefined> {
  const {emitWarning} = process
  process.emitWarning = () => {}
  try {
    for (const name of ['node:sqlite', '@photostructure/sqlite']) {
      try {
        return (await import(name)) as SqliteModule
      } catch {
        // The next module is tried.
      }
    }

    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}
