import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {AUTOPILOT_FILE} from '../../config/autopilot-files.js'
import {configFolder, type AppEnvironment} from '../../config/locations.js'

/** The state database of the config file in the config folder. */
export const DEFAULT_DATABASE = 'autopilot.db'

/**
 * Returns the file name of a config file's state database: `DEFAULT_DATABASE`, or e.g. `autopilot-3f9c0a1b7d2e.db`.
 * @param configFile an absolute path
 */
export function databaseName(environment: AppEnvironment, configFile: string): string {
  if (configFile === path.join(configFolder(environment), AUTOPILOT_FILE)) return DEFAULT_DATABASE
  return `autopilot-${createHash('sha256').update(configFile).digest('hex').slice(0, 12)}.db`
}

/**
 * True if a state folder has the databases of several config files, or cannot be read. `DEFAULT_DATABASE` counts only
 * while its config file exists, because it stays behind when that file is moved.
 */
export function hasSeveralDatabases(environment: AppEnvironment, folder: string): boolean {
  const hasDefaultFile = fs.existsSync(path.join(configFolder(environment), AUTOPILOT_FILE))
  const isInUse = (name: string): boolean =>
    name === DEFAULT_DATABASE ? hasDefaultFile : /^autopilot-[\da-f]+\.db$/.test(name)
  try {
    return fs.readdirSync(folder).filter((name) => isInUse(name)).length > 1
  } catch {
    return true
  }
}
