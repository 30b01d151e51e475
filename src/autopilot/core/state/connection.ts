import fs from 'node:fs'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {upgradeSchema, type DatabaseFile, type Upgrade} from './migrations/migrate.js'
import {SCHEMA, SCHEMA_VERSION} from './schema.js'
import {errorText, pragma, versionOf, type Sqlite} from './sqlite.js'

export interface Connection extends Upgrade {
  readonly sqlite: Sqlite
  /** The path to which a damaged database file was moved before an empty one replaced it. */
  readonly damaged?: string | undefined
  /** Why the database file cannot be used. Only set while the database is in memory. */
  readonly outage?: string
}

interface OpenOptions extends Pick<DatabaseFile, 'isDaemon'> {
  /** How long a statement waits for another process's transaction. */
  readonly busyMs: number
}

/**
 * Opens or creates the database file. A damaged one is moved aside, and an older one is upgraded. A file written by a
 * newer version of the autopilot is left untouched.
 */
export function openOnDisk(file: string, {busyMs, isDaemon}: OpenOptions): Result<Connection, Failure> {
  const connect = (): Sqlite => {
    const sqlite = new DatabaseSync(file)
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
    const upgrade = upgradeSchema(sqlite, {file, connect, isDaemon})
    if (upgrade.isOk()) return ok({sqlite, damaged, ...upgrade.value})

    sqlite.close()
    return err(upgrade.error)
  } catch (error) {
    sqlite?.close()
    return fail('unexpected', `cannot open ${file}: ${errorText(error)}`, {
      hint: `Check the permissions and the free space of ${path.dirname(file)}`,
    })
  }
}

export function openTemporary(outage: string): Connection {
  const sqlite = new DatabaseSync(':memory:')
  sqlite.exec(`pragma temp_store = memory; ${SCHEMA}`)
  return {sqlite, outage}
}

function conditionOf(sqlite: Sqlite): 'damaged' | 'intact' | 'newer' {
  try {
    if (versionOf(sqlite) > SCHEMA_VERSION) return 'newer'
    return pragma(sqlite, 'quick_check(1)') === 'ok' ? 'intact' : 'damaged'
  } catch (error) {
    // Only SQLITE_CORRUPT and SQLITE_NOTADB mean damage. A full disk or missing permissions do not.
    if (/malformed|not a database/.test(errorText(error))) return 'damaged'

    throw error
  }
}

function moveDamagedFile(file: string): string {
  const movedTo = `${file}.damaged-${new Date().toISOString().replaceAll(/[:.]/g, '-')}`
  for (const suffix of ['-wal', '-shm']) fs.rmSync(file + suffix, {force: true})

  fs.renameSync(file, movedTo)
  return movedTo
}
