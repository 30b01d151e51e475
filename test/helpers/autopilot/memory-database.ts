import {Database} from '../../../src/autopilot/core/state/database.js'
import {loadSqlite} from '../../../src/autopilot/core/state/sqlite.js'

/** A state database that leaves no file. */
export async function memoryDatabase(): Promise<Database> {
  return Database.open(':memory:', await loadSqlite())._unsafeUnwrap()
}
