/** The state databases in test/fixtures/state-databases, which released versions have written. */

import fs from 'node:fs'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {fileURLToPath} from 'node:url'
import type {Sqlite} from '../../../src/autopilot/core/state/sqlite.js'

const FOLDER = fileURLToPath(new URL('../../fixtures/state-databases', import.meta.url))

export const RELEASES = fs.readdirSync(FOLDER).filter((name) => /^\d/.test(name))

export const releasedFile = (release: string, name: string): string => path.join(FOLDER, release, name)

/** Copies the database of a release to `file`. */
export function copyReleasedDatabase(release: string, file: string): void {
  fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
  fs.copyFileSync(releasedFile(release, 'autopilot.db'), file)
}

/** Opens a database file without migrating it, and closes it after `use`. */
export async function withSqlite<T>(file: string, use: (sqlite: Sqlite) => T): Promise<T> {
  const sqlite = new DatabaseSync(file)
  try {
    return use(sqlite)
  } finally {
    sqlite.close()
  }
}
