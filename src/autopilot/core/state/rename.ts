import {CATALOG_TABLES} from './catalog.js'
import type {Database} from './database.js'

/** Moves the history, holds, health and mutes of a service to its new name. Call it in a transaction. */
export function renameRecords(database: Database, from: string, to: string): void {
  /** Also renames values that only start with the name: `photos@usb`, `photos (external URL)` and `photos/disk1`. */
  function move(table: string, column: string, {where = 'true', suffix = '[@/]*'} = {}): void {
    const sql = `update or replace ${table} set ${column} = ? || substr(${column}, ?)
      where ${where} and (${column} = ? or ${column} glob ? or ${column} glob ?)`
    database.run(sql, to, from.length + 1, from, from + suffix, `${from} (*`)
  }

  for (const table of CATALOG_TABLES) database.run(`delete from ${table} where service = ?`, to)

  for (const table of [...CATALOG_TABLES, 'steps', 'updates', 'sightings']) move(table, 'service')

  const sql =
    "update findings set finding = json_set(finding, '$.service', service) where service = ? and json_valid(finding)"
  database.run(sql, to)
  move('health', 'key', {where: "kind in ('service', 'external', 'component', 'certificate')"})
  move('stored_values', 'key', {suffix: '[@ ]*'})
  move('mutes', 'name')
}
