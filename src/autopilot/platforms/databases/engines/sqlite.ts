import {pathToFileURL} from 'node:url'
import type {ResultAsync} from 'neverthrow'
import {defined} from '../../../../domain/defined.js'
import type {Failure} from '../../../../domain/failure.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {RowCounts} from '../engine.js'
import type {Shell} from '../shell.js'

/**
 * The suffixes of the journal files that belong to an SQLite database. `-shm` is only an index, which SQLite rebuilds.
 */
export const JOURNALS = ['-wal', '-journal'] as const

/** The reason why a database cannot be checked or locked on a host. */
export const NO_PYTHON = 'Python is not installed'

/** Opening a FIFO blocks forever. This limit is longer than the 10 seconds for which SQLite waits for a lock. */
export const OPEN_TIMEOUT_SECONDS = 20

/** The options of the sqlite3 program. */
export const PROGRAM_OPTIONS = `-init /dev/null -batch -bail -separator ' ' -cmd '.timeout 10000'`

/**
 * Python program that runs the SQL on stdin. Unlike the sqlite3 program, Python's library has no functions that run
 * commands or write files.
 */
const PYTHON = `import signal, sqlite3, sys
try:
    signal.alarm(${OPEN_TIMEOUT_SECONDS})
    database = sqlite3.connect(sys.argv[1], uri=True, timeout=10, isolation_level=None)
    signal.alarm(0)
    database.text_factory = lambda text: text.decode(errors="replace")
    for statement in sys.stdin:
        for row in database.execute(statement): print(*row)
except sqlite3.Error as error:
    sys.exit(str(error))`

/** Defines shell functions. `by_library URI` and `by_program URI` run the statements on stdin. */
const TOOLS = `has_library() { python3 -I -c 'import sqlite3' 2>/dev/null; }
by_library() { python3 -I -X utf8 -c '${PYTHON}' "$@"; }
has_program() { command -v sqlite3 >/dev/null; }
by_program() { sqlite3 ${PROGRAM_OPTIONS} "$1"; }`

/**
 * Shell script that checks an SQLite database's integrity, and prints the result. It then prints each table's
 * hex-encoded name and row count, and `counted` if it has counted all. To prevent SQL injection, table names are used
 * only as quoted, single-line identifiers. Counting avoids the indexes, which may need the application's collations.
 * $1: database URI, $2: the pragma that runs the check, $3: not empty if the sqlite3 program may be used
 */
const CHECK = `${TOOLS}
if [ -n "$3" ] && has_program; then sql=by_program
elif has_library; then sql=by_library
else echo '${NO_PYTHON}'; exit
fi
echo "pragma $2(5);" | $sql "$1" 2>&1
echo --
counts=$($sql "$1" 2>/dev/null <<'SQL'
select printf('select %Q, count(*) from "%w" not indexed;', hex(name), name) from sqlite_master where type = 'table' and rootpage > 0 and instr(name, char(10)) + instr(name, char(13)) = 0;
SQL
) && printf '%s\\n' "$counts" | $sql "$1" 2>/dev/null && echo counted
true`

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
