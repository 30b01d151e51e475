/**
 * The one check for the config files that `deploy --adopt` takes from a container. Whoever controlled the container or
 * its backup wrote them, and `deploy` reads their secrets on this machine.
 */

import path from 'node:path'
import {parseEnv} from 'node:util'
import {ok, Result, safeTry} from 'neverthrow'
import {Document, parseAllDocuments} from 'yaml'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {CONFIG_ALIASES} from '../../../domain/limits.js'
import {shellScript} from '../../../domain/shell/script.js'
import {utf8Text} from '../../../domain/text/bytes.js'
import {replaceMachineSettings} from '../../config/hypervisor.js'
import type {RawHypervisor} from '../../config/schema.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf} from '../../core/settings/target.js'
import {YAML_STYLE, type ConfigFile} from '../../restore/bundle/portable-config.js'
import {FOLDER, isSettingsFile, SOURCE} from './files.js'
import {namedHosts} from './needs.js'
import listConfig from './scripts/list-config.sh'

export const LIST_FILES = shellScript([listConfig], {AUTOPILOT_FILE})

const LINE = /^(data|program|link) ([\w+/=]*) (.+)$/
/** A part of a path that means the same on all systems. Windows ignores a final dot or space, and this excludes `..`. */
const NAME = /^[\p{L}\p{N}_ .,=@+-]+(?<![. ])$/u
const SERVICE_FILE = /^services\.d\/[^./][^/]*\.ya?ml$/
/** An SSH destination that neither ssh nor the shell of a `ProxyCommand` reads as anything else. */
const DESTINATION = /^[\w[:][\w.@:[\]-]*$/
/** The keys whose values run, or choose what runs. */
const RUNS = /^(?:check|command|plugin|post|pre|script|undo)$/
/** The variables that an `environment_file` may set. Others can make restic run a command, or read a local file. */
const PLAIN_VARIABLES: ReadonlySet<string> = new Set([
  'AWS_ACCESS_KEY_ID',
  'AWS_DEFAULT_REGION',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
  'AZURE_ACCOUNT_KEY',
  'AZURE_ACCOUNT_NAME',
  'AZURE_ACCOUNT_SAS',
  'B2_ACCOUNT_ID',
  'B2_ACCOUNT_KEY',
  'RESTIC_COMPRESSION',
  'RESTIC_PACK_SIZE',
  'RESTIC_REST_PASSWORD',
  'RESTIC_REST_USERNAME',
])
/** The secrets get new names in their own folder, so that none can be a saved login of this machine. */
const SECRETS = 'secrets/adopted'

/** A checked copy of a container's config. */
export interface ForeignConfig {
  /** Paths are relative to the config folder. Only the config file and the files of `services.d` are not `binary`. */
  readonly files: readonly ConfigFile[]
  /** The settings and plugins that can run code, such as `pre: "sync"`. */
  readonly programs: readonly string[]
  /** The secrets that the config names, but that are lost: each with the path at which this machine expects it. */
  readonly absent: readonly {readonly setting: string; readonly file: string}[]
}

interface Copying {
  readonly found: ReadonlyMap<string, ConfigFile>
  readonly folder: string
  readonly files: ConfigFile[]
  readonly programs: Set<string>
  readonly absent: ForeignConfig['absent'][number][]
}

/**
 * Converts the output of `LIST_FILES` to files for this machine. It reads and writes nothing here. The result uses only
 * its own secret files, and has no cluster address, login, state folder or log file of its own. Fails with `refused`.
 * @param folder the config folder on this machine
 * @param hypervisor the cluster, as this machine knows it
 */
export function foreignConfig(
  listing: string,
  folder: string,
  hypervisor: RawHypervisor,
): Result<ForeignConfig, Failure> {
  return safeTry(function* () {
    const found = yield* parseListing(listing)
    if (!found.has(AUTOPILOT_FILE)) return fail('refused', `${FOLDER}/${AUTOPILOT_FILE} does not exist`)

    const copying: Copying = {found, folder, files: [], programs: new Set(), absent: []}
    for (const [name, file] of found) {
      if (name.startsWith('plugins.d/')) {
        copying.files.push(file)
        copying.programs.add(name)
      }

      if (name !== AUTOPILOT_FILE && !SERVICE_FILE.test(name)) continue

      const texts: string[] = []
      for (const value of yield* parseValues(file)) {
        const document = new Document(yield* withOwnSecrets(value, name, copying))
        if (name === AUTOPILOT_FILE) replaceMachineSettings(document, hypervisor)

        texts.push(document.toString(YAML_STYLE))
      }

      copying.files.push({path: name, text: texts.join('---\n')})
    }

    return ok({files: copying.files, programs: [...copying.programs], absent: copying.absent})
  })
}

/** Returns the hosts to which `deploy` logs in for these settings. Fails with `refused` if one is not a plain address. */
export function foreignHosts(settings: AutopilotSettings): Result<string[], Failure> {
  const {hosts, sftpHosts} = namedHosts(settings)
  const destinations = [...hosts, ...sftpHosts].map(({destination}) => destination)
  const odd = destinations.find((destination) => !DESTINATION.test(destination))
  if (odd !== undefined) return fail('refused', `${JSON.stringify(odd)} is not a plain SSH address`)
  return ok([...new Set(destinations)])
}

/** Describes each destination in one line, with its full addresses. Only a password in a URL is hidden. */
export function foreignDestinations(settings: AutopilotSettings): string[] {
  const ofServices = settings.services.map(({name, primary}) => primary && {name, backup: primary})
  const lines = [...destinationsOf(settings), ...compact(ofServices)].map(({backup, name}) => {
    const {fallbackStorage, nodePaths, root, server, storage} = backup
    // In other kinds of addresses, text that looks like a login could hide the real server.
    const repository = backup.repository?.replace(/^((?:sftp|(?:rest|s3):https?):\/\/[^/:?#]*):[^/?#]*@/, '$1:***@')
    const onNodes = compact([backup.path, ...Object.values(nodePaths)])
    const places = {root, repository, storage, fallback_storage: fallbackStorage, ...server}
    return `${name}: ${describeValues({...places, path: onNodes})}`
  })
  return [...new Set(lines)]
}

/** Describes each service without a `host` in one line. With `--local`, its paths are those of this machine. */
export function servicesWithoutHost({services}: AutopilotSettings): string[] {
  return services
    .filter(({host}) => host === undefined)
    .map(
      ({compose, container, name, paths, type}) =>
        `${name}: ${describeValues({type, backup_paths: paths, compose, container})}`,
    )
}

/** The values are quoted, so that none can forge a line of the plan. */
function describeValues(values: Readonly<Record<string, string | readonly string[] | undefined>>): string {
  return Object.entries(values)
    .filter(([, value]) => value !== undefined && value.length > 0)
    .map(([key, value]) => `${key} ${JSON.stringify(value)}`)
    .join(', ')
}

/** Returns the files of a listing as texts, except for plugins. Fails with `refused`. */
export function listedFiles(listing: string): Result<ConfigFile[], Failure> {
  const asText = ({path: name, text}: ConfigFile) => ({path: name, text: Buffer.from(text, 'base64').toString()})
  return parseListing(listing)
    .map((found) => [...found.values()])
    .andThrough((files) => Result.combine(files.filter((file) => isSettingsFile(file.path)).map(parseValues)))
    .map((files) => files.map((file) => (file.path.startsWith('plugins.d/') ? file : asText(file))))
}

/** Formats files from elsewhere as a listing, so that they pass the same check. */
export function listingOf(files: readonly ConfigFile[]): string {
  const lines = files.map(({binary, path: name, text}) =>
    binary === undefined ? `data ${Buffer.from(text).toString('base64')} ${name}` : `${binary} ${text} ${name}`,
  )
  return [...lines, 'end'].join('\n')
}

function parseListing(listing: string): Result<Map<string, ConfigFile>, Failure> {
  const lines = listing.split('\n')
  if (lines.pop() !== 'end') return fail('refused', 'the list of its files is incomplete')

  const files = new Map<string, ConfigFile>()
  for (const line of lines) {
    const [, kind, text = '', name = ''] = LINE.exec(line) ?? []
    if (!name.split('/').every((part) => NAME.test(part))) {
      return fail('refused', `the file name ${JSON.stringify(name)} is not allowed`)
    }

    if (kind !== 'data' && kind !== 'program') return fail('refused', `${name} is a link or a special file`)

    files.set(name, {path: name, text, binary: kind})
  }

  return ok(files)
}

/** Returns the documents of a file as plain JSON values, so that no alias, merge or tag can hide a key. */
function parseValues({path: name, text}: ConfigFile): Result<unknown[], Failure> {
  const documents = [...parseAllDocuments(Buffer.from(text, 'base64').toString('utf8'), {merge: true})]
  const convert = Result.fromThrowable(
    () => JSON.parse(JSON.stringify(documents.map((document): unknown => document.toJS(CONFIG_ALIASES)))) as unknown[],
  )
  const values = documents.some(({errors}) => errors.length > 0) ? undefined : convert().unwrapOr(undefined)
  return values === undefined ? fail('refused', `${name} is not valid YAML`) : ok(values)
}

/** Checks every key at any depth, as `filesToDeploy` resolves them, and copies the secrets that they name. */
function withOwnSecrets(
  value: unknown,
  file: string,
  copying: Copying,
  keys: readonly string[] = [],
): Result<unknown, Failure> {
  const within = (key: string, inner: unknown) => withOwnSecrets(inner, file, copying, [...keys, key])
  if (Array.isArray(value)) return Result.combine(value.map((item, index) => within(String(index), item)))
  if (typeof value !== 'object' || value === null) return ok(value)

  return safeTry(function* () {
    const entries: [string, unknown][] = []
    for (const [key, inner] of Object.entries(value)) {
      // The next parser would take this key for a merge, which could bring back a removed setting.
      if (key === '<<') return fail('refused', `${file} has a quoted merge key (<<)`)

      // Such an address can name a command for rclone to run, and ordinary commands open repositories on this machine.
      if (key === 'repository' && /^\s*rclone:/i.test(String(inner))) return fail('refused', `${file} uses rclone`)
      if (RUNS.test(key)) copying.programs.add(`${key}: ${JSON.stringify(inner)}`)

      const copied = SOURCE.test(key) ? copySecret([...keys, key], inner, file, copying) : within(key, inner)
      entries.push([key, yield* copied])
    }

    return ok(Object.fromEntries(entries))
  })
}

/** Returns the path that the secret will have on this machine. */
function copySecret(keys: readonly string[], value: unknown, file: string, copying: Copying): Result<string, Failure> {
  const key = keys.at(-1)!
  if (!key.endsWith('_file')) {
    return fail('refused', `${key} in ${file} would run a command or read a variable on this machine`)
  }

  const name = typeof value === 'string' ? path.posix.relative(FOLDER, path.posix.resolve(FOLDER, value)) : ''
  const secret = copying.found.get(name)
  if (secret === undefined && /^secrets\/(?:autopilot|recovered)\//.test(name)) {
    const expected = path.join(copying.folder, SECRETS, `missing-${copying.absent.length}-${key.replace(/_file$/, '')}`)
    copying.absent.push({setting: `${keys.join('.')} in ${file}`, file: expected})
    return ok(expected)
  }

  if (secret === undefined) {
    return fail('refused', `${key} in ${file} is ${JSON.stringify(value)}, which is not among the copied files`)
  }

  const text = utf8Text(Buffer.from(secret.text, 'base64')) ?? ''
  const variables = key === 'environment_file' ? Object.keys(parseEnv(text)) : []
  const unsafe = variables.find((variable) => !PLAIN_VARIABLES.has(variable))
  if (unsafe !== undefined) {
    return fail('refused', `${key} in ${file} sets ${JSON.stringify(unsafe)}, which is no plain login`)
  }

  const target = `${SECRETS}/${copying.files.length}-${key.replace(/_file$/, '')}`
  copying.files.push({path: target, text: secret.text, binary: 'data'})
  return ok(path.join(copying.folder, target))
}
