import {Database} from '../../../src/autopilot/core/state/database.js'
import {expectOk} from '../result.js'

/** A state database that leaves no file. */
export async function memoryDatabase(): Promise<Database> {
  return expectOk(Database.open(':memory:'))
}
