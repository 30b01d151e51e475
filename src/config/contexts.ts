import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {isMap, isSeq, type Document, type YAMLMap} from 'yaml'
import {fail, failure, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import {closest} from '../domain/text/suggest.js'
import type {ContextSettings, SecretSource, TrustSetting} from './configuration.js'
import {editConfiguration} from './edit-configuration.js'
import {configFolder, secretsFolder, userFile, type AppEnvironment} from './locations.js'
import {replaceFile} from './replace-file.js'
import {forgetTickets} from './saved-ticket.js'

export type NewLogin =
  | {readonly kind: 'token'; readonly id: string; readonly secret: SecretSource}
  | {readonly kind: 'password'; readonly username: string; readonly password?: SecretSource | undefined}

/** A context to save. Its secret is written to a separate file (0600), so that the config file can be shared. */
export interface NewContext {
  readonly name: string
  readonly endpoints: readonly string[]
  readonly fingerprint?: string | undefined
  readonly caFile?: string | undefined
  readonly login?: NewLogin | undefined
}

interface PutOptions {
  /** Replace an existing context: its address, trust and login change, its defaults stay. */
  readonly replace: boolean
  /** When to make the new context the current one: always, or only if there is no current one. */
  readonly use: 'always' | 'if-none'
}

export interface StoredContext {
  readonly file: string
  readonly secretFile?: string
  readonly current: boolean
}

/** Adding a context again replaces these keys and the login keys; all others are kept. */
const ADDRESS_KEYS = ['endpoints', 'fingerprint', 'caFile']
const LOGIN_KEYS = ['token', 'user', 'password', 'passwordFile', 'passwordEnv', 'passwordCommand']

/**
 * Writes a context into the user's config file, and deletes the tickets of its previous login. Fails with
 * `already-exists` if the context exists and `replace` is false, and otherwise like `editConfiguration`.
 */
export function putContext(
  environment: AppEnvironment,
  context: NewContext,
  options: PutOptions,
): ResultAsync<StoredContext, Failure> {
  const file = userFile(environment)
  let stored: StoredContext = {file, current: false}
  let undoSecret: (() => void) | undefined
  return editConfiguration(file, environment, (document) => {
    const contexts = mapAt(document, 'contexts')
    const existing = contexts.get(context.name)
    if (existing !== undefined && !options.replace) return err(alreadyExists(context.name, file))

    const target = isMap(existing) ? existing : (document.createNode({}) as YAMLMap)
    for (const key of [...ADDRESS_KEYS, ...LOGIN_KEYS]) target.delete(key)

    const secret = storeSecret(context, environment)
    undoSecret = secret?.undo
    for (const [key, value] of Object.entries(fieldsOf(context))) target.set(key, document.createNode(value))
    if (existing !== target) contexts.set(context.name, target)

    const previous = document.get('currentContext')
    if (options.use === 'always' || typeof previous !== 'string') setFirst(document, 'currentContext', context.name)

    stored = {
      file,
      current: document.get('currentContext') === context.name,
      ...(secret !== undefined && {secretFile: secret.file}),
    }
    return ok()
  })
    .map(() => {
      forgetTickets(context.name, environment)
      return stored
    })
    .orTee(() => undoSecret?.())
}

/** Replaces the fingerprint or CA file of contexts in the user's config file. Fails like `editConfiguration`. */
export function setTrust(
  environment: AppEnvironment,
  names: readonly string[],
  trust: Exclude<TrustSetting, {kind: 'system'}>,
): ResultAsync<void, Failure> {
  return editConfiguration(userFile(environment), environment, (document) => {
    for (const name of names) {
      document.deleteIn(['contexts', name, trust.kind === 'pin' ? 'caFile' : 'fingerprint'])
      if (trust.kind === 'pin') document.setIn(['contexts', name, 'fingerprint'], trust.fingerprint)
      else document.setIn(['contexts', name, 'caFile'], trust.file)
    }

    return ok()
  })
}

/** Returns the existing files with secrets of a context: that of its login, and those from `keepTokenSecret`. */
export function secretFilesOf(environment: AppEnvironment, {login, name}: ContextSettings): string[] {
  const folder = secretsFolder(environment)
  const entries = fs.existsSync(folder) ? fs.readdirSync(folder) : []
  const files = new Set(
    entries.filter((entry) => entry.startsWith(`${name}+`)).map((entry) => path.join(folder, entry)),
  )
  const source = login?.kind === 'token' ? login.secret : login?.password
  if (source?.kind === 'file' && fs.existsSync(source.path)) files.add(source.path)
  return [...files]
}

/**
 * Copies the secret of a context's token to its own file, if another login would overwrite it: Proxmox VE shows a secret
 * only once. Returns that file, or undefined if nothing would be lost. Fails with `config-invalid` if the copy fails.
 */
export function keepTokenSecret(
  environment: AppEnvironment,
  {login, name}: ContextSettings,
  replacement: NewLogin,
): Result<string | undefined, Failure> {
  if (login?.kind !== 'token') return ok(undefined)
  if (replacement.kind === 'token' && replacement.id === login.id) return ok(undefined)

  const {id, secret} = login
  const file = secretFileOf(name, environment)
  const isInFile = secret.kind === 'file' && path.resolve(secret.path) === path.resolve(file) && fs.existsSync(file)
  if (!isInFile && secret.kind !== 'value') return ok(undefined)

  // No context name contains a plus sign.
  const copy = `${file}+${id.replaceAll(/[^\w.@-]/g, '+')}`
  try {
    const text = secret.kind === 'value' ? `${secret.value.reveal()}\n` : fs.readFileSync(file, 'utf8')
    fs.mkdirSync(path.dirname(copy), {mode: 0o700, recursive: true})
    replaceFile(copy, text, environment.unique())
    return ok(copy)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error'
    return fail('config-invalid', `cannot keep the secret of token ${id} in ${copy} (${code})`, {
      hint: 'save the new login as another context: --name NAME',
    })
  }
}

/**
 * Removes a context, its stored secret and its tickets. Fails like `editConfiguration`.
 * @returns false if the context was not in the file
 */
export function removeContext(environment: AppEnvironment, name: string, file: string): ResultAsync<boolean, Failure> {
  let removed = false
  return editConfiguration(file, environment, (document) => {
    removed = document.deleteIn(['contexts', name])
    if (document.get('currentContext') === name) document.delete('currentContext')
    return ok()
  }).map(() => {
    if (removed) fs.rmSync(secretFileOf(name, environment), {force: true})

    forgetTickets(name, environment)
    return removed
  })
}

/**
 * Removes the login from a context, and deletes its stored secret and tickets. Fails like `editConfiguration`.
 * @returns false if there was no login
 */
export function forgetLogin(environment: AppEnvironment, name: string, file: string): ResultAsync<boolean, Failure> {
  let forgotten = false
  return editConfiguration(file, environment, (document) => {
    for (const key of LOGIN_KEYS) forgotten = document.deleteIn(['contexts', name, key]) || forgotten
    return ok()
  }).map(() => {
    fs.rmSync(secretFileOf(name, environment), {force: true})
    forgetTickets(name, environment)
    return forgotten
  })
}

/**
 * Fails with `config-invalid` if the config folder is not writable. Call this before creating a token, whose secret
 * would otherwise be lost.
 */
export function checkConfigWritable(environment: AppEnvironment): Result<void, Failure> {
  const folder = secretsFolder(environment)
  const file = path.join(folder, `${environment.unique()}.tmp`)
  try {
    fs.mkdirSync(folder, {mode: 0o700, recursive: true})
    fs.writeFileSync(file, '', {flag: 'wx', mode: 0o600})
    fs.rmSync(file)
    fs.accessSync(configFolder(environment), fs.constants.W_OK)
    return ok()
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error'
    return fail('config-invalid', `cannot store the login: ${folder} is not writable (${code})`, {
      hint: 'change its permissions, or set HOMELAB_CONFIG_DIR to another folder',
    })
  }
}

/** Adds defaults for new guests on one node to a context. Fails like `editConfiguration`. */
export function saveNodeDefaults(
  environment: AppEnvironment,
  {file, name}: {readonly file: string; readonly name: string},
  node: string,
  defaults: Readonly<Record<string, string>>,
): ResultAsync<void, Failure> {
  return editConfiguration(file, environment, (document) => {
    for (const [key, value] of Object.entries(defaults)) document.setIn(['contexts', name, 'nodes', node, key], value)
    return ok()
  })
}

/** Adds the entries that are missing to `audit.ignore` of a context. Fails like `editConfiguration`. */
export function addAuditIgnore(
  environment: AppEnvironment,
  {file, name}: {readonly file: string; readonly name: string},
  entries: readonly string[],
): ResultAsync<void, Failure> {
  const keys = ['contexts', name, 'audit', 'ignore']
  return editConfiguration(file, environment, (document) => {
    const present = document.getIn(keys)
    const list = isSeq(present) ? present : document.createNode([])
    for (const entry of entries) if (!list.toJSON().includes(entry)) list.add(entry)

    document.setIn(keys, list)
    return ok()
  })
}

/**
 * Makes a context the current one in the user's config file. Fails with `not-found` for an unknown context, and
 * otherwise like `editConfiguration`.
 */
export function setCurrentContext(
  environment: AppEnvironment,
  name: string,
  known: readonly string[],
): ResultAsync<void, Failure> {
  return editConfiguration(userFile(environment), environment, (document): Result<void, Failure> => {
    if (!known.includes(name)) return err(unknownContext(name, known))

    setFirst(document, 'currentContext', name)
    return ok()
  })
}

export function unknownContext(name: string, known: readonly string[]): Failure {
  const near = closest(name, known)
  return failure('not-found', `context "${name}" not found`, {
    isDefinite: true,
    hint:
      near === undefined
        ? prose`see: ${homelab`context list`}`
        : prose`did you mean ${near}? see: ${homelab`context list`}`,
    details: {contexts: known},
  })
}

function alreadyExists(name: string, file: string): Failure {
  return failure('already-exists', `context "${name}" already exists in ${file}`, {
    isDefinite: true,
    hint: 'choose another name, or use --replace',
  })
}

function fieldsOf(context: NewContext): Record<string, unknown> {
  const {caFile, endpoints, fingerprint, login} = context
  return {
    endpoints: [...endpoints],
    ...(fingerprint !== undefined && {fingerprint}),
    ...(caFile !== undefined && {caFile}),
    ...(login?.kind === 'token' && {token: {id: login.id, ...sourceFields('secret', login.secret, context.name)}}),
    ...(login?.kind === 'password' && {
      user: login.username,
      ...(login.password !== undefined && sourceFields('password', login.password, context.name)),
    }),
  }
}

function sourceFields(key: 'password' | 'secret', source: SecretSource, name: string): Record<string, unknown> {
  switch (source.kind) {
    case 'value':
      return {[`${key}File`]: `secrets/${name}`}
    case 'file':
      return {[`${key}File`]: source.path}
    case 'env':
      return {[`${key}Env`]: source.variable}
    case 'command':
      return {[`${key}Command`]: [...source.argv]}
  }
}

function secretFileOf(name: string, environment: AppEnvironment): string {
  return path.join(secretsFolder(environment), path.basename(name))
}

function storeSecret(
  {login, name}: NewContext,
  environment: AppEnvironment,
): {file: string; undo: () => void} | undefined {
  const source = login?.kind === 'token' ? login.secret : login?.password
  if (source?.kind !== 'value') return undefined

  const file = secretFileOf(name, environment)
  fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
  const previous = fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : undefined
  replaceFile(file, `${source.value.reveal()}\n`, environment.unique())
  const undo = (): void => {
    if (previous === undefined) fs.rmSync(file, {force: true})
    else replaceFile(file, previous, environment.unique())
  }

  return {file, undo}
}

function mapAt(document: Document, key: string): YAMLMap {
  const present = document.get(key)
  if (isMap(present)) return present

  const created = document.createNode({}) as YAMLMap
  document.set(key, created)
  return created
}

/** Sets a key in a YAML map. A new key is inserted at the top. */
function setFirst(document: Document, key: string, value: string): void {
  const isNew = !document.has(key)
  document.set(key, value)
  if (!isNew || !isMap(document.contents)) return

  const {items} = document.contents
  const pair = items.pop()
  if (pair !== undefined) items.unshift(pair)
}
