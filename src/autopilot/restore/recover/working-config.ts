import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import {isMap, isSeq, parseDocument, type Document, type YAMLMap} from 'yaml'
import {AUTOPILOT_FILE} from '../../../config/autopilot-files.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {replaceFile} from '../../../config/replace-file.js'
import {defined} from '../../../domain/defined.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {isResticFolder} from '../../core/backup-folder.js'
import {passwordFile} from '../../destinations/restic/login.js'
import {SECRETS, YAML_STYLE, type ConfigFile} from '../bundle/portable-config.js'
import {environmentFiles} from '../kit/access.js'
import type {KitAccess, KitContent} from '../kit/file.js'
import {sshKeyName} from '../kit/ssh.js'

/** A destination's settings for the config file, and the secret files that they refer to. */
export interface DestinationConfig {
  readonly keys: Readonly<Record<string, string>>
  readonly files: readonly ConfigFile[]
}

/** The settings of the destination at a position in the config file. The primary destination has position 0. */
export interface PlacedConfig extends DestinationConfig {
  readonly position: number
}

const REPLACED = /^(?:backend|environment_file|repository(?:_password.*)?)$/

/**
 * Builds the settings of a backup destination from the address and credentials in a recovery kit. For a folder, detects
 * whether it holds a restic repository or plain archives.
 */
export function destinationConfig(kit: KitAccess): DestinationConfig {
  const {folder} = kit
  const repository = folder !== undefined && isResticFolder(folder) ? folder : kit.repository
  const address = repository ?? path.join(folder ?? '', 'restic')
  if (repository === undefined && !fs.existsSync(path.join(address, 'config'))) {
    return {keys: {root: folder ?? '', backend: 'files'}, files: []}
  }

  const hasPasswordFile = path.isAbsolute(address) && fs.existsSync(passwordFile(address))
  const password = kit.password ?? (hasPasswordFile ? undefined : kit.generated_password)
  return resticConfig({...kit, repository, password}, 'kit')
}

/**
 * Builds the settings of a restic repository, which need not be reachable.
 * @param prefix starts the names of the secret files
 */
export function resticConfig(access: KitAccess, prefix: string): DestinationConfig {
  const {files, folder, password, repository, variables} = access
  const [passwordPath, variablesPath] = [`${SECRETS}/${prefix}-password`, `${SECRETS}/${prefix}-environment`]
  const hasVariables = (variables ?? files) !== undefined
  return {
    keys: {
      ...(repository === undefined ? {root: folder ?? ''} : {repository}),
      backend: 'restic',
      ...(password !== undefined && {repository_password_file: passwordPath}),
      ...(hasVariables && {environment_file: variablesPath}),
    },
    files: [
      ...(password === undefined ? [] : [{path: passwordPath, text: `${password}\n`}]),
      ...(hasVariables ? environmentFiles(variablesPath, defined({variables, files})) : []),
    ],
  }
}

/**
 * Adapts the config files from a disaster recovery so that they work on this machine.
 * @param logins the destinations whose address and credentials the user has supplied
 */
export function adaptConfig(
  saved: readonly ConfigFile[],
  context: string | undefined,
  logins: readonly PlacedConfig[] = [],
): ConfigFile[] {
  const adapted = saved.map((file) => {
    if (file.path !== AUTOPILOT_FILE) return file

    const document = parseDocument(file.text, {merge: true})
    const hypervisor = sectionOf(document, 'hypervisor')
    if (context !== undefined) hypervisor?.set('context', context)

    for (const {keys, position} of logins) setAddress(document, position, keys)

    return {...file, text: document.toString(YAML_STYLE)}
  })
  return [...adapted, ...logins.flatMap(({files}) => files)]
}

function sectionOf(document: Document, key: string): YAMLMap | undefined {
  return [document.getIn([key]), document.getIn(['global', key])].find((node) => isMap(node))
}

function setAddress(document: Document, position: number, keys: DestinationConfig['keys']): void {
  const backup = sectionOf(document, 'backup')
  const copies: unknown = backup?.get('copies')
  const destination = [backup, ...(isSeq(copies) ? copies.items : [])][position]
  if (!isMap(destination)) return

  for (const key of Object.keys(destination.toJSON() as object)) if (REPLACED.test(key)) destination.delete(key)

  for (const [key, value] of Object.entries(keys)) destination.set(key, value)
}

/**
 * Writes private files into a folder, each one atomically. Fails with `refused` if a file cannot be written.
 * @param mode `keep` does not overwrite existing files
 * @returns the existing files with different content that were kept
 */
export function writeFiles(
  folder: string,
  files: readonly ConfigFile[],
  mode: 'keep' | 'replace',
  environment: AppEnvironment,
): Result<string[], Failure> {
  const write = ({path: name, binary, text}: ConfigFile): string[] => {
    const file = path.join(folder, name)
    const content = Buffer.from(text, binary === undefined ? 'utf8' : 'base64')
    if (fs.existsSync(file)) {
      if (fs.readFileSync(file).equals(content)) return []
      if (mode === 'keep') return [file]
    }

    fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
    replaceFile(file, content, environment.unique(), binary === 'program' ? {mode: 0o700} : undefined)
    return []
  }

  // Write the config file last, so that after an interruption it never refers to a missing file.
  const ordered = files.toSorted((a, b) => Number(a.path === AUTOPILOT_FILE) - Number(b.path === AUTOPILOT_FILE))
  const latest = new Map(ordered.map((file) => [file.path, file]))
  return tryWriting(folder, () => [...latest.values()].flatMap((file) => write(file)))
}

/**
 * Adds the SSH keys and settings of a kit to ~/.ssh, where restic's `ssh` reads them. Overwrites nothing. Fails
 * with `refused` if ~/.ssh cannot be written.
 * @returns a function that removes the additions
 */
export function installSsh(kit: KitContent, environment: AppEnvironment): Result<() => Result<void, Failure>, Failure> {
  const folder = path.join(environment.home, '.ssh')
  const additions: [file: string, text: string][] = []
  const add = (name: string, text: string): void => {
    fs.mkdirSync(folder, {recursive: true, mode: 0o700})
    fs.appendFileSync(path.join(folder, name), text, {mode: 0o600})
    additions.unshift([path.join(folder, name), text])
  }

  const install = ({destination = 'backup', ssh}: KitAccess): void => {
    const keyName = sshKeyName(destination)
    if (ssh?.key !== undefined && !fs.existsSync(path.join(folder, keyName))) add(keyName, `${ssh.key.trim()}\n`)

    for (const name of ['config', 'known_hosts'] as const) {
      const [file, text] = [path.join(folder, name), ssh?.[name]?.trim()]
      if (text === undefined || (fs.existsSync(file) && fs.readFileSync(file, 'utf8').includes(text))) continue

      add(name, `\n${text}\n`)
    }
  }

  const remove = (): void => {
    for (const [file, text] of additions) {
      const rest = fs.readFileSync(file, 'utf8').replace(text, '')
      if (rest === '') fs.rmSync(file)
      else fs.writeFileSync(file, rest)
    }
  }

  const installAll = (): void => {
    for (const access of [kit, ...(kit.others ?? [])]) install(access)
  }

  return tryWriting(folder, installAll).map(() => () => tryWriting(folder, remove))
}

/** Runs a function that writes to a folder. Fails with `refused` if the function throws. */
export function tryWriting<T>(folder: string, work: () => T): Result<T, Failure> {
  return Result.fromThrowable(work, (error) =>
    failure('refused', `cannot write to ${folder} (${(error as NodeJS.ErrnoException).code})`, {
      hint: 'Check the permissions and free space of the folder',
    }),
  )()
}
