/** The beginning or end of a decompressed file, as a string with one character per byte. */
type Excerpt = string

export interface DumpFormat {
  /** The name of the dump format. It is stored with each backup, and selects the program that checks the dump. */
  readonly name: string
  /** True if a file in this format is certainly a database dump. False for general formats such as tar and zip. */
  readonly isDatabaseDump: boolean
  readonly start: RegExp
  isComplete(tail: Excerpt): boolean
}

/**
 * Returns a function that checks that a dump is complete, by looking for its closing line. If a file holds several
 * dumps, the last one must have that line.
 */
function closedBy(closing: RegExp, opening: RegExp): DumpFormat['isComplete'] {
  return (tail) => {
    const sections = tail.split(closing)
    return sections.length > 1 && !opening.test(sections.at(-1)!)
  }
}

/** True if an SQL dump ends with a complete statement or a psql command. Trailing comments are ignored. */
function endsWithStatement(tail: Excerpt): boolean {
  const last = tail.split('\n').findLast((line) => !/^\s*(?:--|#|$)/.test(line)) ?? ';'
  return /(?:;|\*\/|^GO|^\\\.|^\\unrestrict \w+)\s*$/.test(last)
}

// A dump made with `docker exec --tty` has CRLF line endings. These patterns still match, because in multiline mode `$`
// also matches before a carriage return.
const POSTGRESQL = /^-- PostgreSQL database dump$/m
const isPostgresqlComplete = closedBy(/^-- PostgreSQL database (?:cluster )?dump complete$/m, POSTGRESQL)
const MYSQL = /^-- (?:MySQL|MariaDB) dump /m
const MYSQL_WITHOUT_COMMENTS = /^\/\*M?!\d+ SET @OLD_(?:SQL_NOTES|NOTE_VERBOSITY)=/m
const STATEMENT =
  /^\s*(?:(?:--|\\restrict )[^\n]*\n\s*)*(?:\/\*M?!\d|(?:CREATE|DROP) [A-Z]+ |(?:INSERT|REPLACE) INTO |SET \w+ ?=)/

/** The known dump formats. The first match wins, and archives come first because they may contain dumps. */
const FORMATS: readonly DumpFormat[] = [
  {name: 'tar', isDatabaseDump: false, start: /^.{257}ustar/s, isComplete: (tail) => tail.endsWith('\0'.repeat(1024))},
  {name: 'zip', isDatabaseDump: false, start: /^PK\x03\x04/, isComplete: (tail) => tail.includes('PK\x05\x06')},
  // Do not treat SQLite files as database dumps. The backup already checks them separately, as live databases.
  {name: 'sqlite', isDatabaseDump: false, start: /^SQLite format 3\0/, isComplete: () => true},
  // pg_dump's custom format, identified by the format byte 1 in its header. A complete file ends with an empty data
  // block, which is five zero bytes.
  {
    name: 'pg-custom',
    isDatabaseDump: true,
    start: /^PGDMP.{5}\x01/s,
    isComplete: (tail) => tail.endsWith('\0'.repeat(5)),
  },
  {
    name: 'mongodump',
    isDatabaseDump: true,
    start: /^m\xE2\x99\x81/,
    isComplete: (tail) => tail.endsWith('\xFF'.repeat(4)),
  },
  {
    name: 'pg-dumpall',
    isDatabaseDump: true,
    start: /^-- PostgreSQL database cluster dump$/m,
    isComplete: isPostgresqlComplete,
  },
  {name: 'pg-dump', isDatabaseDump: true, start: POSTGRESQL, isComplete: isPostgresqlComplete},
  {name: 'mysqldump', isDatabaseDump: true, start: MYSQL, isComplete: closedBy(/^-- Dump completed/m, MYSQL)},
  {
    name: 'mysqldump-without-comments',
    isDatabaseDump: true,
    start: MYSQL_WITHOUT_COMMENTS,
    isComplete: closedBy(/ SET (?:SQL_NOTES|NOTE_VERBOSITY)=@OLD_/, MYSQL_WITHOUT_COMMENTS),
  },
  {
    name: 'sqlite-dump',
    isDatabaseDump: true,
    start: /^PRAGMA foreign_keys=OFF;\s+BEGIN TRANSACTION;/m,
    isComplete: closedBy(/^COMMIT;$/m, /^BEGIN TRANSACTION;/m),
  },
  // Generic SQL, such as the output of `mysqldump --compact`. It has no end marker, so it counts as complete if it ends
  // with a whole statement.
  {name: 'sql', isDatabaseDump: false, start: STATEMENT, isComplete: endsWithStatement},
]

/** Detects the format of a database dump from its first bytes. */
export function formatOf(head: Excerpt): DumpFormat | undefined {
  return FORMATS.find(({start}) => start.test(head))
}

/**
 * True if a database dump has no data. This includes an empty transaction, which sqlite3 prints when the database does
 * not exist.
 */
export function isEmptyDump(head: Excerpt): boolean {
  return /^\s*(?:PRAGMA foreign_keys=OFF;\s+BEGIN TRANSACTION;\s+COMMIT;\s*)?$/.test(head)
}

/** True for the messages that a failed dump program prints instead of a dump. */
export function isErrorMessage(text: Excerpt): boolean {
  return /\b(?:error|fatal|failed|denied|refused|cannot|usage|no such|not (?:found|running|a tty))\b/i.test(text)
}
