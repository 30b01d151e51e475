import fs from 'node:fs'
import path from 'node:path'
import {secretsFolder, stateFolder, type AppEnvironment} from '../../../config/locations.js'
import {compact} from '../../../domain/compact.js'
import {withoutLogin} from '../../core/settings/location.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf} from '../../core/settings/target.js'

/**
 * Lists the destinations and local files that stay after `autopilot uninstall`.
 * @param settings undefined if the config file is missing or invalid
 */
export function keptPaths(
  settings: AutopilotSettings | undefined,
  {cacheDir, file}: {readonly cacheDir: string; readonly file: string},
  environment: AppEnvironment,
): {readonly name: string; readonly path: string}[] {
  const destinations = (settings === undefined ? [] : destinationsOf(settings)).flatMap(({backup, isPrimary}) => {
    const name = isPrimary ? 'backups' : 'copies'
    const storage = backup.storage ?? backup.fallbackStorage
    const addresses = [backup.repository ?? backup.root, storage && `storage ${storage}`]
    return compact(addresses)
      .filter((address) => address !== '')
      .map((address) => ({name, path: withoutLogin(address)}))
  })
  const local = [
    {name: 'keys and passwords', path: secretsFolder(environment)},
    {name: 'config file', path: file},
    {name: 'history', path: settings?.stateDir ?? path.join(stateFolder(environment), 'autopilot')},
    {name: 'cache', path: path.join(cacheDir, 'autopilot')},
  ]
  return [...destinations, ...local.filter((entry) => fs.existsSync(entry.path))]
}
