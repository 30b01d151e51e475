import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import {Document, isAlias, isMap, isPair, isScalar, isSeq, parseAllDocuments, visit, type Pair} from 'yaml'
import {AUTOPILOT_FILE, filesOf} from '../../../config/autopilot-files.js'
import {absolute} from '../../../config/format/settings-of.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {readCaFile} from '../../../config/network/authorities.js'
import {readText} from '../../../config/read-text.js'
import type {Failure} from '../../../domain/failure.js'
import {CONFIG_ALIASES, LIMITS} from '../../../domain/limits.js'
import {replaceMachineSettings} from '../../config/hypervisor.js'
import {secretOf, variablesOf, type ConfigContext} from '../../core/config-context.js'
import {secretCommandEnvironment, withoutOtherStorages} from '../../core/programs/environment.js'
import {secretsOf} from '../../core/programs/plugin.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {isSecret} from '../../notifications/channels/kind.js'
import {CHANNELS} from '../../notifications/channels/list.js'
import {environmentFiles, portableVariables} from '../kit/access.js'

/** The folder of recovered secrets, relative to the config file. */
export const SECRETS = 'secrets/recovered'
export const YAML_STYLE = {lineWidth: 0, flowCollectionPadding: false} as const
const SOURCE = /^(\w+)_(?:command|env|file)$/
const URL_LOGIN = /\/\/[^/\s"@:]*:[^/\s"]*@/g

/** A config file, service file or plugin, with its path relative to the config folder. */
export interface ConfigFile {
  readonly path: string
  readonly text: string
  /** Set if the file's contents are encoded as base64, as they are for plugins. */
  readonly binary?: 'data' | 'program' | undefined
}

export interface PortableConfig {
  readonly files: ConfigFile[]
  /** Descriptions of the secrets and files that are missing from this exported config. */
  readonly lacks: string[]
}

/**
 * Exports the config file, services and plugins for another machine. Never includes the cluster login.
 * @param withSecrets true to export each secret as a file; false to strip inline secrets and comments
 * @param main the path of the config file, or of a saved copy
 * @throws file system errors if the config file cannot be read
 */
export async function portableConfig(
  settings: AutopilotSettings,
  environment: AppEnvironment,
  {
    main = settings.file,
    signal,
    withSecrets,
  }: {readonly main?: string; readonly signal: AbortSignal; readonly withSecrets: boolean},
): Promise<PortableConfig> {
  const {file, timeZone} = settings
  const {env, home, uid} = environment
  const commandEnv = secretCommandEnvironment(env, settings.environment)
  const reading = {file, env, home, uid, signal, timeZone, commandEnv}
  const config: PortableConfig = {files: [], lacks: []}
  for (const source of filesOf(main)) {
    const name = source === main ? AUTOPILOT_FILE : path.relative(path.dirname(main), source)
    if (name.startsWith('plugins.d')) addPlugin(config, source, name, withSecrets)
    if (source !== main && !/^services\.d\/[^./][^/]*\.ya?ml$/.test(name)) continue

    const parsed = parseAllDocuments(readText(source).unwrapOr(''), {merge: true})
    // When secrets must be left out, also strip YAML comments and anchors, because they can contain secrets too.
    const documents: Document[] = parsed.map((document) =>
      withSecrets && !hasReferences(document)
        ? document
        : new Document(document.toJS(CONFIG_ALIASES), {aliasDuplicateObjects: false}),
    )
    for (const [index, document] of documents.entries()) {
      if (source === main) replaceMachineSettings(document, {type: 'proxmox'})

      for (const field of fieldsOf(document, prefixOf(name, index))) {
        if (withSecrets) await storeSecret(config, field, reading)
        else removeSecret(config, field)
      }
    }

    const texts = documents.map((document) => document.toString({...YAML_STYLE, directives: false}))
    config.files.push({path: name, text: texts.join('---\n')})
  }

  return config
}

/** Removes the inline secrets from settings files that have no comments or aliases. Secret files stay named. */
export function strippedSettings(files: readonly ConfigFile[]): PortableConfig {
  const config: PortableConfig = {files: [], lacks: []}
  for (const {path: name, text} of files) {
    const texts = parseAllDocuments(text).map((document, index) => {
      for (const field of fieldsOf(document, prefixOf(name, index))) {
        // A setting that names a file still shows what is missing.
        removeSecret(field.isInlineSecret || SOURCE.test(field.key) ? {files: [], lacks: []} : config, field)
      }

      return document.toString({...YAML_STYLE, directives: false})
    })
    config.files.push({path: name, text: texts.join('---\n')})
  }

  return config
}

/** Returns the start of the titles of the settings in one document of a file. */
function prefixOf(name: string, index: number): string[] {
  return name === AUTOPILOT_FILE ? [] : [path.parse(name).name, ...(index === 0 ? [] : [String(index)])]
}

/** True if a document has aliases or merge keys. Its settings then cannot be found and replaced by their path. */
function hasReferences(document: Document): boolean {
  let isFound = false
  visit(document, (_, node) => {
    isFound ||= isAlias(node) || (isScalar(node) && node.source === '<<')
  })
  return isFound
}

function addPlugin({files, lacks}: PortableConfig, source: string, name: string, withSecrets: boolean): void {
  const {mode, size} = fs.statSync(source)
  const binary = (mode & 0o100) === 0 ? 'data' : 'program'
  const isPrivate = binary === 'data' && (mode & 0o044) === 0
  const isWanted = size <= LIMITS.bundledPluginBytes && (withSecrets || !isPrivate)
  const text = isWanted
    ? Result.fromThrowable(() => fs.readFileSync(source, 'base64'))().unwrapOr(undefined)
    : undefined
  if (text === undefined) lacks.push(`the file ${name}`)
  else files.push({path: name, text, binary})
}

interface Field {
  readonly key: string
  readonly value: unknown
  /** The setting's dotted path, e.g. `notifications.0.token`. */
  readonly title: string
  /**
   * For an `environment_file` setting, the address of the restic repository that uses the file. Empty for other
   * settings.
   */
  readonly repository: string
  /** True if the setting's key is chosen by the user, as it is in a plugin's `options` and a request's `headers`. */
  readonly isFreeForm: boolean
  /**
   * True if the setting is a secret that is written directly in the config file, and could be read from a separate file
   * instead.
   */
  readonly isInlineSecret: boolean
  replace(key: string, value: unknown): void
  remove(): void
}

/** Returns the settings of a YAML document whose values are scalars or lists of scalars. */
function fieldsOf(document: Document, prefix: readonly string[]): Field[] {
  const fields: Field[] = []
  visit(document, {
    Pair(_, pair, ancestors) {
      const parent = ancestors.at(-1)
      if (!isMap(parent) || isMap(pair.value)) return
      if (isSeq(pair.value) && !pair.value.items.every((item) => isScalar(item))) return

      const keys = keyPath([...ancestors, pair])
      const key = keyOf(pair)
      const channel = keys.includes('notifications')
        ? CHANNELS.find(({type}) => type === parent.get('type'))
        : undefined
      const setting = Object.entries(channel?.settings ?? {}).find(([name]) => name === key)?.[1]
      const isFreeForm = keys.slice(0, -1).some((name) => name === 'options' || name === 'headers')
      fields.push({
        key,
        value: (pair.value as {toJS?(document: Document): unknown} | null)?.toJS?.(document),
        title: [...prefix, ...keys].join('.'),
        repository: key === 'environment_file' ? repositoryIn(parent.toJS(document, CONFIG_ALIASES)) : '',
        isFreeForm,
        isInlineSecret: !isFreeForm && (key.endsWith('password') || (setting !== undefined && isSecret(setting))),
        replace(name, value) {
          if (isScalar(pair.key)) pair.key.value = name

          pair.value = document.createNode(value)
        },
        remove: () => void parent.delete(pair.key),
      })
    },
  })
  return fields
}

/** Returns the keys and list indexes that lead along a chain of nested YAML nodes. */
function keyPath(nodes: readonly unknown[]): string[] {
  const keys: string[] = []
  for (const [index, node] of nodes.entries()) {
    if (isPair(node)) keys.push(keyOf(node))
    else if (isSeq(node)) keys.push(String(node.items.indexOf(nodes[index + 1])))
  }

  return keys
}

const repositoryIn = ({repository = ''}: {readonly repository?: unknown}): string => String(repository)
const keyOf = ({key}: Pair): string => String(isScalar(key) ? key.value : key)
const fileFor = (title: string): string =>
  `${SECRETS}/${title.replace(/_(?:command|env|file)$/, '').replaceAll(/[^\w.-]/g, '_')}`

async function storeSecret({files, lacks}: PortableConfig, field: Field, reading: ConfigContext): Promise<void> {
  const {isFreeForm, key, title} = field
  const base = SOURCE.exec(key)?.[1]
  if (base === undefined || isFreeForm) return

  const file = fileFor(title)
  const read = await filesFor(field, base, file, reading)
  if (read?.isOk() !== true) return void lacks.push(`the secret for the setting ${title}, which could not be read`)

  files.push(...read.value)
  field.replace(`${base}_file`, file)
}

/** Reads what a setting refers to, and returns it as the contents of `file`. */
async function filesFor(
  {key, repository, value}: Field,
  base: string,
  file: string,
  reading: ConfigContext,
): Promise<Result<ConfigFile[], Failure> | undefined> {
  if (key === 'ca_file') return readCaFile(absolute(String(value), reading)).map((text) => [{path: file, text}])
  if (key === 'environment_file') {
    return variablesOf(String(value), reading)().map((variables) =>
      environmentFiles(file, portableVariables(repository, withoutOtherStorages(repository, variables))),
    )
  }

  return secretOf({[key]: value}, base, reading)?.().map((secret) => [{path: file, text: `${secret.reveal()}\n`}])
}

function removeSecret({lacks}: PortableConfig, field: Field): void {
  const {isFreeForm, isInlineSecret, key, title, value} = field
  const inline = Object.fromEntries(title.split('.').map((name) => [name, value]))
  const isFreeSecret = isFreeForm && (title.includes('headers.') || secretsOf(inline).length > 0)
  const withoutLogins = JSON.stringify(value ?? '').replaceAll(URL_LOGIN, '//')
  const base = isInlineSecret ? key : /^(\w+)_command$/.exec(key)?.[1]
  if (base !== undefined && !isFreeForm) {
    field.replace(`${base}_file`, fileFor(title))
    lacks.push(`the secret for the setting ${title} (save it as ${fileFor(title)} in the config folder)`)
  } else if (isFreeSecret || key === 'heartbeat') {
    field.remove()
    lacks.push(`the setting ${title}`)
  } else if (withoutLogins !== JSON.stringify(value ?? '')) {
    field.replace(key, JSON.parse(withoutLogins))
    lacks.push(`the user name and password in the URL of ${title}`)
  } else if (SOURCE.test(key) && !isFreeForm) {
    lacks.push(`the secret that the setting ${title} refers to`)
  }
}
