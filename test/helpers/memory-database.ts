import {loadSqlite} from '../../src/autopilot/state/sqlite.js'
import {Database} from '../../src/autopilot/state/database.js'

/** A state database that leaves no file. */
export async function memoryDatabase(): Promise<Database> {
  return Database.open(':memory:', await loadSqlite())._unsafeUnwrap()
}
