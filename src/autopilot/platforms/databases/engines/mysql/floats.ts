/**
 * The server prints FLOAT values with only six digits, and its dump program has no option for more. So each table with
 * FLOAT columns is dumped a second time, with both the rounded and the exact values. A row of the dump is replaced only
 * by a row that is identical after rounding, which keeps the dump consistent even if the table has changed in between.
 */

import {randomBytes} from 'node:crypto'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../../domain/failure.js'
import type {RowCounts} from '../../engine.js'
import type {Shell} from '../../shell.js'
import {DUMP, LOGIN, sqlList, SYSTEM_SCHEMAS, TRACK_TABLE} from './dump-scripts.js'

/**
 * Shell script that prints the database, name, columns and FLOAT columns of each table that has any, in hexadecimal.
 * FLOAT(M,D) is printed exactly, and generated columns are computed again.
 */
const FIND_TABLES = `${LOGIN}
sql "SET group_concat_max_len = 1000000;
  SELECT HEX(table_schema), HEX(table_name), GROUP_CONCAT(HEX(column_name) ORDER BY ordinal_position),
    GROUP_CONCAT(IF(data_type = 'float' AND numeric_scale IS NULL AND extra NOT REGEXP 'VIRTUAL|STORED|PERSISTENT',
      HEX(column_name), NULL) ORDER BY ordinal_position) AS floats
  FROM information_schema.columns WHERE table_schema NOT IN (${sqlList(SYSTEM_SCHEMAS)})
  GROUP BY 1, 2 HAVING floats IS NOT NULL ORDER BY 1, 2"`

/** How far the merge reads ahead to get past rows that were inserted between the two dumps. */
const WINDOW_BYTES = 8 * 2 ** 20

/**
 * Shell script that merges exact values into the dump $1, and prints the number of each table in which a row stays
 * rounded. The second dump of table N is in `$1.N`, and lists the rows in the same order.
 * $2: the marker around the values, stdin: a line with the database and name of each table
 */
const MERGE = String.raw`export dump="$1" marker="'?$2'?"
trap 'rm -f "$dump".*' EXIT
cat >"$dump.tables" && : >"$dump.rounded" || exit
LC_ALL=C awk '
  function readAhead(   line, parts, count, i, key, exact) {
    while ((bytes < ${WINDOW_BYTES} || tail - head < 2) && (getline line <source) > 0) {
      if (line !~ /^INSERT INTO /) continue
      count = split(line, parts, ENVIRON["marker"])
      key = exact = parts[1]
      for (i = 2; i < count; i += 3) { key = key parts[i] parts[i + 2]; exact = exact parts[i + 1] parts[i + 2] }
      keys[tail] = key; exacts[tail++] = exact; waiting[key]++; bytes += length(key)
    }
  }
  function shift(   key) {
    key = keys[head]; shifted = exacts[head]; bytes -= length(key)
    if (--waiting[key] == 0) delete waiting[key]
    delete keys[head]; delete exacts[head++]
    return key
  }
  function exactRow(row,   file) {
    file = ENVIRON["dump"] "." numbers[table]
    if (file != source) { while (head < tail) shift(); if (source != "") close(source); source = file }
    readAhead()
    if (!(row in waiting)) { if (!rounded[file]++) print numbers[table] >(ENVIRON["dump"] ".rounded"); return row }
    while (shift() != row) continue
    return shifted
  }
  BEGIN { head = tail = total = 0; while ((getline name <(ENVIRON["dump"] ".tables")) > 0) numbers[name] = total++ }
  /^INSERT INTO / { if (isData && (table in numbers)) print exactRow($0); else print; next }
  { print }
  ${TRACK_TABLE}
' <"$dump" >"$dump.exact" && cat "$dump.rounded" && mv "$dump.exact" "$dump"`

const ONLY_ROWS = ['--single-transaction', '--no-create-info', '--skip-routines', '--skip-events', '--skip-triggers']

/** The arguments and stdin for shell scripts that log in to MySQL. */
export interface Login {
  readonly args: readonly string[]
  readonly input: string
}

interface FloatTable {
  readonly database: string
  readonly name: string
  readonly columns: readonly string[]
  readonly floats: readonly string[]
}

/**
 * Replaces the rounded FLOAT values in a dump file with exact ones. Returns the columns, as `database.table.column`, in
 * which some stay rounded. Fails like `Shell.run`.
 * @param counts the rows in the dump
 */
export function makeFloatsExact(
  file: string,
  counts: RowCounts,
  login: Login,
  shell: Shell,
): ResultAsync<string[], Failure> {
  const marker = `x${randomBytes(4).toString('hex')}x`
  return safeTry(async function* () {
    const found = parseTables(yield* shell.run(FIND_TABLES, login))
    const tables = found.filter(({database, name}) => (counts[`${database}.${name}`] ?? 0) > 0)
    if (tables.length === 0) return ok([])

    for (const [index, table] of tables.entries()) {
      const where = `--where=0 UNION ALL ${selectExact(table, marker)}`
      const args = [...login.args, 'all', ...ONLY_ROWS, where, '--', table.database, table.name]
      yield* shell.run(DUMP, {args, input: login.input, outputFile: `${file}.${index}`}).orElse(tolerate)
    }

    const input = tables.map(({database, name}) => `${database}\t${name}\n`).join('')
    const merged = yield* shell
      .onHost()
      .run(MERGE, {args: [file, marker], input})
      .orElse(tolerate)
    const rounded = tables.filter((_, index) => merged?.split('\n').includes(String(index)) ?? true)
    return ok(rounded.flatMap(({database, floats, name}) => floats.map((column) => `${database}.${name}.${column}`)))
  })
}

/** A dump with rounded values is better than none, so a failed script does not fail the backup. */
function tolerate(failed: Failure): Result<undefined, Failure> {
  return failed.kind === 'task-failed' ? ok(undefined) : err(failed)
}

function parseTables(output: string): FloatTable[] {
  const decode = (hex: string): string => Buffer.from(hex, 'hex').toString()
  const decodeList = (list: string): string[] => list.split(',').map((hex) => decode(hex))
  return output
    .split('\n')
    .filter(Boolean)
    .map((line) => {
      const [database = '', name = '', columns = '', floats = ''] = line.split('\t')
      return {database: decode(database), name: decode(name), columns: decodeList(columns), floats: decodeList(floats)}
    })
}

/** Returns a query for a table's rows, in which each FLOAT is a text with its rounded and its exact value. */
function selectExact({columns, floats, name}: FloatTable, marker: string): string {
  const fields = columns.map((column) => {
    const quoted = quoteName(column)
    if (!floats.includes(column)) return quoted
    // Without the cast, UNION cuts off very small numbers, whose length the server underestimates.
    return `CAST(CONCAT('${marker}', ${quoted}, '${marker}', ${quoted} + 0e0, '${marker}') AS CHAR(160))`
  })
  return `SELECT ${fields.join(', ')} FROM ${quoteName(name)}`
}

function quoteName(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``
}
