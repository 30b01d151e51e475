/** Finds the files with homelab's own secrets, which file backups leave out. */

import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import {holdsSecret, type Configuration} from '../../config/configuration.js'
import {absolute} from '../../config/format/settings-of.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import {secretsFolder, stateFolder, userFile, type AppEnvironment} from '../../config/locations.js'
import {AUTOPILOT_STATE_SECRETS, STATE_SECRETS} from '../core/secret-paths.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {CHANNEL_SECRETS} from '../notifications/channels/list.js'
import {yamlValues} from './insert.js'
import {existingText, serviceFiles} from './load.js'
import {holdsPlainSecret} from './settings.js'

const SECRET_FILE_KEYS = new Set(
  ['environment', 'password', 'repository_password', ...CHANNEL_SECRETS].map((name) => `${name}_file`),
)

interface ConfigSecrets {
  readonly checksum: string
  /** The secret files that the config file names. */
  readonly files: readonly string[]
  readonly hasPlainSecret: boolean
}

/** What was last found in each config file. Every service's backup asks, and each service makes parsing slower. */
export type ParsedConfigs = Map<string, ConfigSecrets>

/** Returns the absolute paths of the files and folders with this installation's secrets. Some may not exist yet. */
export async function ownSecrets(
  settings: AutopilotSettings,
  environment: AppEnvironment,
  parsed: ParsedConfigs,
): Promise<string[]> {
  const state = stateFolder(environment)
  const autopilotState = settings.stateDir ?? path.join(state, 'autopilot')
  const folders = {file: settings.file, home: environment.home}
  const configuration = await loadConfiguration({...environment, ignoreProject: true}).unwrapOr(undefined)
  const configFiles = [settings.file, ...serviceFiles(settings.file), ...savedVersions(settings.file)]
  return [
    secretsFolder(environment),
    ...STATE_SECRETS.map((name) => path.join(state, name)),
    // The state of a removed deployment has its dashboard's tokens.
    ...entriesOf(path.join(state, 'deployed')).filter((file) => file.endsWith('.tgz')),
    ...AUTOPILOT_STATE_SECRETS.map((name) => path.join(autopilotState, name)),
    ...(configuration === undefined ? [] : loginFiles(configuration, environment)),
    ...secretsIn(settings.file, parsed).files.map((file) => absolute(file, folders)),
    ...configFiles.filter((file) => secretsIn(file, parsed).hasPlainSecret),
  ]
}

function loginFiles(configuration: Configuration, environment: AppEnvironment): string[] {
  const files = holdsSecret(configuration) ? [userFile(environment)] : []
  for (const {login} of Object.values(configuration.contexts)) {
    const source = login?.kind === 'token' ? login.secret : login?.password
    if (source?.kind === 'file') files.push(source.path)
  }

  return files
}

/** Skips the settings of services, because a database's password file belongs to its application. */
function namedFiles(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, inner]) => {
    if (key === 'services' || key === 'options') return []
    return typeof inner === 'string' && SECRET_FILE_KEYS.has(key) ? [inner] : namedFiles(inner)
  })
}

/** Returns the copies that `saveConfig` has kept of a config file. */
function savedVersions(file: string): string[] {
  return entriesOf(path.dirname(file)).filter((copy) => copy.startsWith(file) && copy.endsWith('.bak'))
}

function entriesOf(folder: string): string[] {
  const names = Result.fromThrowable(() => fs.readdirSync(folder))().unwrapOr([])
  return names.map((name) => path.join(folder, name))
}

function secretsIn(file: string, parsed: ParsedConfigs): ConfigSecrets {
  const text = Result.fromThrowable(existingText)(file).unwrapOr(undefined) ?? ''
  const checksum = createHash('sha256').update(text).digest('hex')
  const known = parsed.get(file)
  if (known?.checksum === checksum) return known

  const values = yamlValues(text)
  const found = {checksum, files: namedFiles(values), hasPlainSecret: holdsPlainSecret(values)}
  parsed.set(file, found)
  return found
}
