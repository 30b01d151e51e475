/**
 * The server prints FLOAT values with only six digits, and its dump program has no option for more. So each table with
 * FLOAT columns is dumped a second time, with both the rounded and the exact values. A row of the dump is replaced only
 * by a row that is identical after rounding, which keeps the dump consistent even if the table has changed in between.
 */

import {randomBytes} from 'node:crypto'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../../domain/failure.js'
import {shellScript} from '../../../../../domain/shell/script.js'
import type {RowCounts} from '../../engine.js'
import type {Shell} from '../../shell.js'
import {DUMP, ENGINE_PATTERN, LOGIN, sqlList, SYSTEM_SCHEMAS, trackingTables} from './dump-scripts.js'
import findFloats from './scripts/find-floats.sh'
import mergeFloats from './scripts/merge-floats.sh'
import mergeRows from './scripts/merge-rows.awk'

const FIND_TABLES = shellScript([LOGIN, findFloats], {SYSTEM_SCHEMAS: sqlList(SYSTEM_SCHEMAS)})

const MERGE = shellScript([mergeFloats], {ENGINE_PATTERN, MERGE_ROWS: trackingTables(mergeRows)})

const ONLY_ROWS = ['--single-transaction', '--no-create-info', '--skip-routines', '--skip-events', '--skip-triggers']

/** The arguments and stdin for shell scripts that log in to MySQL. */
export interface MysqlLogin {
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
  login: MysqlLogin,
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
