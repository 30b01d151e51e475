import {pathToFileURL} from 'node:url'
import type {ResultAsync} from 'neverthrow'
import {defined} from '../../../../domain/defined.js'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript, withoutComments} from '../../../../domain/shell/script.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {RowCounts} from '../engine.js'
import type {Shell} from '../shell.js'
import check from './scripts/sqlite/check.sh'
import runSql from './scripts/sqlite/run-sql.py'

/**
 * The suffixes of the journal files that belong to an SQLite database. `-shm` is only an index, which SQLite rebuilds.
 */
export const JOURNALS = ['-wal', '-journal'] as const

/** The reason why a database cannot be checked or locked on a host. */
export const NO_PYTHON = 'Python is not installed'

/** Opening a FIFO blocks forever. This limit is longer than the 10 seconds for which SQLite waits for a lock. */
export const OPEN_TIMEOUT_SECONDS = 20
/** Every SQLite database begins with this text, unless it is encrypted. */
export const SQLITE_HEADER = 'SQLite format 3'

const CHECK = shellScript([check], {NO_PYTHON, OPEN_TIMEOUT_SECONDS, RUN_SQL: withoutComments(runSql)})

/**
 * Matches SQLite errors that do not indicate damage: our SQLite is older than the application's, or lacks an extension.
 */
const UNCHECKABLE =
  /not installed|no such (?:collation|function|module|tokenizer)|unknown (?:function|tokenizer)|syntax error|unable to open|is locked|SQL logic error|unable to validate/
/**
 * Matches constraint violations in SQLite's integrity check. They mean that the application stored invalid data, not
 * that the file is damaged.
 */
const CONSTRAINT = /^(?:NULL value in|CHECK constraint failed|(?:NUMERIC|TEXT) value in|non-\w+ value in)/

export interface SqliteCheck {
  /** Describes the corruption that the SQLite integrity check found. */
  readonly damage?: string
  /** Why the integrity of the SQLite database could not be checked. */
  readonly unchecked?: string
  /** Absent if the rows are unknown. `damage` or `unchecked` then says why. */
  readonly tables?: RowCounts
}

interface CheckOptions {
  /** Skips the slow check of the indexes. */
  readonly isQuick: boolean
  /** Merges the `-wal` file into the database. If false, journals are ignored and nothing is written. */
  readonly mergesWal: boolean
  /**
   * Allows the sqlite3 program. **The database can then run any command in the shell,** because its schema can call the
   * program's `edit()` and `load_extension()`. No option prevents that in every version.
   */
  readonly isInScratchContainer?: boolean
}

/**
 * Checks the integrity of an idle SQLite database, and counts its rows. Damage is reported in the result, not as a
 * failure. Without Python, the result is `unchecked: NO_PYTHON`.
 */
export function checkSqlite(
  file: string,
  {isInScratchContainer, isQuick, mergesWal}: CheckOptions,
  shell: Shell,
): ResultAsync<SqliteCheck, Failure> {
  const args = [
    `${pathToFileURL(file).href}?${mergesWal ? 'mode=rw' : 'immutable=1'}`,
    isQuick ? 'quick_check' : 'integrity_check',
    isInScratchContainer ? 'yes' : '',
  ]
  return shell.run(CHECK, {args}).map((text) => {
    const [report = '', counts = ''] = text.split(/^--$/m)
    const [complaint] = trimmedLines(report)
      .filter((line) => line !== 'ok' && !line.startsWith('*** in database') && !CONSTRAINT.test(line))
      .map((line) => line.replace(/^(?:\w+ )?error(?: near line \d+)?: (?:in prepare, |stepping, )?/i, ''))
    if (complaint !== undefined && !UNCHECKABLE.test(complaint)) return {damage: complaint}
    if (!counts.endsWith('\ncounted\n')) return {unchecked: complaint ?? 'a table cannot be read'}

    const rows = [...counts.matchAll(/^([\dA-F]+) (\d+)$/gm)]
    const tables = Object.fromEntries(
      rows.map(([, name = '', count]) => [Buffer.from(name, 'hex').toString(), Number(count)]),
    )
    return {tables, ...defined({unchecked: complaint})}
  })
}
