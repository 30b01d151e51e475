import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {SCHEMA, SCHEMA_VERSION} from '../schema.js'
import {errorText, inTransaction, tablesOf, versionOf, type Sqlite} from '../sqlite.js'
import {checkUnused} from './older-program.js'
import {migrateTo25} from './to-25.js'

/** Databases before this version are rebuilt from the backups. */
const FIRST_MIGRATED_VERSION = 24

/** Each step raises the version by one. A released step never changes, so it has its own SQL, and does not use `SCHEMA`. */
const STEPS: readonly ((sqlite: Sqlite) => void)[] = [migrateTo25]

export interface DatabaseFile {
  readonly file: string
  /** Opens another connection to the file. */
  connect(this: void): Sqlite
  /** True if this process holds the daemon's lock on the state folder. */
  readonly isDaemon?: boolean | undefined
}

export interface Upgrade {
  /** The path of the copy that was saved before the database was migrated. */
  readonly migrated?: string
  /** The path of the copy of a database that was too old to be migrated, and has been emptied. */
  readonly outdated?: string
}

/**
 * Gives a database the current schema, in one transaction and after saving a copy. The file itself is not renamed,
 * because SQLite's locks would then no longer keep other processes out. Fails with `locked` while an older program uses
 * the database, and with `unexpected` if the migration fails. The database is then unchanged.
 */
export function upgradeSchema(sqlite: Sqlite, source: DatabaseFile): Result<Upgrade, Failure> {
  const found = versionOf(sqlite)
  if (found === SCHEMA_VERSION) return ok({})

  try {
    return inTransaction(sqlite, () => upgradeLocked(sqlite, source))
  } catch (error) {
    if (found < FIRST_MIGRATED_VERSION) throw error
    return fail('unexpected', `cannot migrate ${source.file}, which is unchanged: ${errorText(error)}`, {
      hint: `Check the permissions of ${path.dirname(source.file)}, and that it has free space for a copy of the database`,
    })
  }
}

function upgradeLocked(sqlite: Sqlite, source: DatabaseFile): Result<Upgrade, Failure> {
  // Another process may have done the work while this one waited for the lock.
  const version = versionOf(sqlite)
  if (version >= SCHEMA_VERSION) return ok({})

  sqlite.exec('pragma defer_foreign_keys = on')
  if (version < FIRST_MIGRATED_VERSION) {
    const upgrade = version === 0 ? {} : {outdated: saveCopy(source, version)}
    for (const table of tablesOf(sqlite)) sqlite.exec(`drop table "${table}"`)

    sqlite.exec(`${SCHEMA} pragma user_version = ${SCHEMA_VERSION}`)
    return ok(upgrade)
  }

  return checkUnused(sqlite, source).map(() => {
    const migrated = saveCopy(source, version)
    for (const step of STEPS.slice(version - FIRST_MIGRATED_VERSION)) step(sqlite)

    sqlite.exec(`pragma user_version = ${SCHEMA_VERSION}`)
    return {migrated}
  })
}

/** Returns the path of the copy. Uses a connection of its own, because `vacuum` cannot run in a transaction. */
function saveCopy({connect, file}: DatabaseFile, version: number): string {
  const copy = `${file}.v${version}`
  // An interrupted attempt may have left a partial copy.
  fs.rmSync(copy, {force: true})
  const reader = connect()
  try {
    reader.exec('pragma synchronous = full')
    reader.prepare('vacuum into ?').run(copy)
    return copy
  } catch (error) {
    // A partial copy would keep a nearly full disk full.
    fs.rmSync(copy, {force: true})
    throw error
  } finally {
    reader.close()
  }
}
