import type {Sqlite} from '../sqlite.js'

/** Migrates a database of version 24, which 0.13.0 writes. Runs inside the migration's transaction. */
export function migrateTo25(_sqlite: Sqlite): void {
  // Both versions have the same tables.
}
