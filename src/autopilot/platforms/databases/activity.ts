import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Database} from './engine.js'
import {JOURNALS} from './engines/sqlite.js'
import type {Shell} from './shell.js'

/** A database that has been unchanged for this long is considered idle, and unlikely to change during a backup. */
const IDLE_SECONDS = 7 * 86_400

/**
 * Shell script that prints the current time, then lists the files below each path on stdin. For each file it prints the
 * input path, then the file's change time, size, inode and name. Empty files are skipped, because merely reading a
 * database can create some.
 */
const LIST = String.raw`printf '%s\0' "$(date +%s)"
xargs -0 sh -c 'find -H "$@" -type f -size +0 -printf "%H\0%C@ %s %i %P\0" 2>/dev/null; true' sh`

export interface Activity {
  /** A value that changes whenever a file of the database changes. Empty if the database has no files. */
  readonly fingerprint: string
  /** The files in a data directory that are not empty, relative to it. */
  readonly names: readonly string[]
  readonly sizeBytes: number
  readonly isIdle: boolean
  readonly hasJournal: boolean
}

/** Returns the files and directories that hold a database. */
export function filesOf({engine, path}: Database): string[] {
  if (path === undefined) return []
  return engine === 'sqlite' ? [path, ...JOURNALS.map((suffix) => path + suffix)] : [path]
}

function realFilesOf(database: Database): string[] {
  return filesOf(database.realPath === undefined ? database : {...database, path: database.realPath})
}

/**
 * Reads the sizes and change times of all database files in one call. Returns a function that looks up the result for
 * one database. Passes on the failures of `Shell.run`.
 */
export function readActivity(
  databases: readonly Database[],
  host: Shell,
): ResultAsync<(database: Database) => Activity, Failure> {
  const input = databases.flatMap((database) => realFilesOf(database).map((file) => `${file}\0`)).join('')
  return (input === '' ? okAsync('') : host.run(LIST, {input})).map((text) => {
    const [now = '', ...records] = text.split('\0')
    const states = new Map<string, string[]>()
    for (let index = 0; index + 1 < records.length; index += 2) {
      const [root = '', state = ''] = records.slice(index, index + 2)
      if (!states.has(root)) states.set(root, [])

      states.get(root)!.push(state)
    }

    return (database) => {
      const [, ...journals] = realFilesOf(database)
      const own = realFilesOf(database).flatMap((root) => states.get(root) ?? [])
      const fields = own.map((state) => state.split(' ', 2).map(Number))
      return {
        fingerprint: own.toSorted().join('\0'),
        names: own.map((state) => state.replace(/^(?:\S+ ){3}/, '')),
        sizeBytes: fields.reduce((sum, [, size = 0]) => sum + size, 0),
        isIdle: fields.every(([changedAt = 0]) => Number(now) - changedAt > IDLE_SECONDS),
        hasJournal: journals.some((journal) => states.has(journal)),
      }
    }
  })
}
