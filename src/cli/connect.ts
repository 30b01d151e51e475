import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result, ResultAsync} from 'neverthrow'
import type {ContextSettings, TrustSetting} from '../config/configuration.js'
import {guardFile} from '../config/file-guard.js'
import {loadConfiguration} from '../config/load-configuration.js'
import {fileNameOf, stateFolder, type AppEnvironment} from '../config/locations.js'
import {trustedAuthorities} from '../config/network/authorities.js'
import {readText} from '../config/read-text.js'
import {replaceFile} from '../config/replace-file.js'
import {ENVIRONMENT_CONTEXT, resolveContext} from '../config/resolve-context.js'
import {resolveSecret} from '../config/resolve-secret.js'
import {fail, failAsync, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import type {Secret} from '../domain/text/secret.js'
import {openConnection, type Connection} from '../proxmox/connection.js'
import {endpointCacheFile} from '../proxmox/endpoint-memory-file.js'
import type {EndpointCache} from '../proxmox/endpoint-memory.js'
import type {AroundWrite} from '../proxmox/engine.js'
import type {AskSecondFactor} from '../proxmox/second-factor.js'
import {readProxySettings, type Credentials, type Trust} from '../proxmox/settings.js'
import type {OnSlowResponse} from '../proxmox/slow-answer.js'
import type {StorageWatch} from '../proxmox/storage-watch.js'
import {Hints} from './output/hints.js'
import {printableLines} from './output/text-width.js'
import {createTiming} from './process/environment.js'
import type {Runtime} from './process/runtime.js'
import type {Prompt} from './terminal/prompt.js'

interface Caller {
  readonly runtime: Runtime
  readonly environment: AppEnvironment
  readonly prompt: Prompt
  readonly signal: AbortSignal
  /** Print all requests to stderr. */
  readonly debug: boolean
  /** True with `--all-contexts`, where a missing password is a failure of this context instead of a usage error. */
  readonly isOneOfSeveral?: boolean
  readonly onAnswer?: () => void
  readonly onSlowAnswer?: OnSlowResponse
  readonly aroundWrite?: AroundWrite | undefined
  readonly storageWatch?: StorageWatch
}

/**
 * Loads the configuration and selects the context. Fails with `config-invalid` for an invalid or missing configuration,
 * and with `not-found` for an unknown context.
 * @param onUnapproved called if parts of a project file are ignored
 */
export function loadContext(
  environment: AppEnvironment,
  name: string | undefined,
  onUnapproved: (file: string) => void,
): ResultAsync<ContextSettings, Failure> {
  return loadConfiguration(environment).andThen((configuration) =>
    resolveContext(configuration, environment.env, name).map((context) => {
      if (configuration.unapproved !== undefined) onUnapproved(configuration.unapproved.file)
      return context
    }),
  )
}

/** Returns hints that name a context, unless a command without `--context` would use it anyway. */
export async function hintsFor(
  platform: NodeJS.Platform,
  environment: AppEnvironment,
  name: string | undefined,
): Promise<Hints> {
  if (name === undefined) return new Hints(platform)

  const configuration = await loadConfiguration(environment)
  if (configuration.isErr()) return new Hints(platform, name)

  const resolve = (env: AppEnvironment['env'], wanted?: string) =>
    resolveContext(configuration.value, env, wanted).unwrapOr(undefined)
  // HOMELAB_CONTEXT may have been set for this one command, or for the whole shell.
  const usual = [resolve(environment.env)]
  const withoutVariable = resolve({...environment.env, HOMELAB_CONTEXT: ''})
  if (withoutVariable !== undefined) usual.push(withoutVariable)
  if (usual.every((context) => context?.name === name)) return new Hints(platform)

  const endpoints = resolve(environment.env, name)?.endpoints ?? []
  const isUsualServer = usual.every((context) => context?.endpoints.some((url) => endpoints.includes(url)))
  return new Hints(platform, name, {isUsualServer})
}

/**
 * Prepares a connection from the context's certificate and credentials, without sending anything. Fails with
 * `authentication` if the context has no login, and with `config-invalid` if the endpoints, the CA file or the secret
 * are missing or unusable.
 */
export function connect(context: ContextSettings, caller: Caller): ResultAsync<Connection, Failure> {
  if (context.endpoints.length === 0) {
    return failAsync('config-invalid', `context "${context.name}" has no endpoints`, {hint: 'add the URL of a node'})
  }

  return new ResultAsync(Promise.resolve(loadTrust(context.trust)))
    .andThen((trust) => loadCredentials(context, caller).map((credentials) => ({credentials, trust})))
    .map(({credentials, trust}) => {
      const {aroundWrite, debug, onAnswer, onSlowAnswer, runtime, signal, environment} = caller
      return openConnection(
        {
          endpoints: context.endpoints,
          proxy: readProxySettings(runtime.env),
          trust,
          ...(credentials !== undefined && {credentials}),
        },
        {
          aroundWrite,
          clock: createTiming(runtime),
          endpointMemory: openEndpointCache(context, environment),
          onAnswer,
          onSlowAnswer,
          otp: askSecondFactor(caller.prompt),
          random: () => runtime.random(),
          signal,
          storageWatch: caller.storageWatch,
          ...(debug && {onDebug: (line: string) => runtime.stderr.write(`${printableLines(line)}\n`)}),
        },
      )
    })
}

function openEndpointCache(context: ContextSettings, environment: AppEnvironment): EndpointCache {
  return endpointCacheFile(path.join(stateFolder(environment), 'endpoints', `${cacheKey(context)}.json`), {
    isTrusted: (file) => guardFile(file, environment.uid).length === 0,
    replace: (file, text) => replaceFile(file, text, environment.unique()),
  })
}

/**
 * Saves the confirmed fingerprint of a fallback endpoint among the learned ones, because the config file has only that
 * of the first endpoint. Does nothing for a context that is verified by a CA.
 */
export function pinFallback(
  context: ContextSettings,
  {endpoint, fingerprint}: {readonly endpoint: string; readonly fingerprint: string},
  environment: AppEnvironment,
): void {
  if (context.trust.kind !== 'pin') return

  const cache = openEndpointCache(context, environment)
  const known = cache.load() ?? {anchor: context.trust.fingerprint, nodes: {}, pins: {}, failed: {}}
  const nodes = {...known.nodes}
  for (const [name, node] of Object.entries(nodes)) {
    if (node.endpoint === endpoint) nodes[name] = {endpoint, fingerprint}
  }

  cache.save({...known, nodes, pins: {...known.pins, [endpoint]: fingerprint}})
}

/** File name for the saved state of a connection. Includes endpoints, trust and user, so that the state is never used for another cluster. */
function cacheKey({endpoints, name, trust}: ContextSettings, username?: string): string {
  const key = createHash('sha256')
    .update(JSON.stringify([endpoints, trust, ...(username === undefined ? [] : [username])]))
    .digest('hex')
    .slice(0, 16)
  return `${fileNameOf(name)}-${key}`
}

function loadTrust(trust: TrustSetting): Result<Trust, Failure> {
  if (trust.kind !== 'ca') return ok(trust)

  try {
    return readText(trust.file, `CA file ${trust.file}`)
      .map((pem): Trust => ({kind: 'ca', pem}))
      .mapErr((failed) => ({...failed, kind: 'config-invalid'}))
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error'
    return fail('config-invalid', `cannot read CA file ${trust.file} (${code})`, {
      hint: 'copy /etc/pve/pve-root-ca.pem from a node',
    })
  }
}

/**
 * Returns the CAs, as PEM, with which another machine can verify the server as this one does. They include the system's
 * store, where a CA of the home may be. Undefined if the other machine needs none.
 */
export function trustedCas(trust: TrustSetting): Buffer | undefined {
  if (trust.kind === 'ca') return fs.readFileSync(trust.file)
  return trust.kind === 'system' ? Buffer.from(trustedAuthorities()) : undefined
}

function loadCredentials(context: ContextSettings, caller: Caller): ResultAsync<Credentials | undefined, Failure> {
  const {login} = context
  if (login === undefined) {
    if (context.name === ENVIRONMENT_CONTEXT) {
      return failAsync('authentication', 'HOMELAB_ENDPOINTS is set, but no user or API token', {
        hint: 'set HOMELAB_TOKEN_ID and HOMELAB_TOKEN_SECRET, or HOMELAB_USER and HOMELAB_PASSWORD',
      })
    }

    return failAsync('authentication', `context "${context.name}" has no user or API token`, {
      hint: prose`to log in: ${homelab`auth login ${context.endpoints[0] ?? 'URL'} --name ${context.name}`}`,
    })
  }

  const {env} = caller.runtime
  const from = {env, signal: caller.signal, uid: caller.environment.uid}
  if (login.kind === 'token') {
    return resolveSecret(login.secret, from).andThen((secret) =>
      /^[!-~]+$/.test(login.id + secret.reveal())
        ? ok<Credentials, Failure>({kind: 'token', id: login.id, secret})
        : fail('config-invalid', `the API token of context "${context.name}" contains invalid characters`, {
            hint: prose`copy its ID and secret again, or log in: ${homelab`auth login`}`,
          }),
    )
  }

  const {password: source, username} = login
  if (source !== undefined) {
    return resolveSecret(source, from).map((password) => ({kind: 'password', username, password}))
  }

  return new ResultAsync(withSavedTicket(context, username, caller))
}

/**
 * Saves the ticket of a connection that has logged in with a password, so that the next command does not prompt. Call
 * it only for a context that prompts for its password, because a ticket has all privileges of its user.
 */
export async function saveTicket(
  context: ContextSettings,
  connection: Connection,
  {environment, runtime}: Pick<Caller, 'environment' | 'runtime'>,
): Promise<void> {
  const ticket = await connection.ticket()
  if (context.login?.kind !== 'password' || ticket === undefined) return

  const saved = await openSavedTicket(context, context.login.username, environment)
  saved.save(ticket, runtime.now())
}

async function openSavedTicket(context: ContextSettings, username: string, environment: AppEnvironment) {
  const {SavedTicket} = await import('../config/saved-ticket.js')
  return new SavedTicket(cacheKey(context, username), environment)
}

/** A typed password is not stored, only its ticket. */
async function withSavedTicket(
  context: ContextSettings,
  username: string,
  {prompt, runtime, environment, isOneOfSeveral}: Caller,
): Promise<Result<Credentials, Failure>> {
  const saved = await openSavedTicket(context, username, environment)
  const known = saved.load(runtime.now())
  if (known === undefined && isOneOfSeveral === true) {
    return fail('authentication', `the password of ${username} is needed`, {
      hint: prose`to enter it: ${homelab`proxmox node list`}`,
    })
  }

  const password =
    known === undefined
      ? await prompt.secret(
          `Password of ${username}`,
          prose`passwordFile, passwordEnv or passwordCommand in the configuration, or an API token: ${homelab`auth login`}`,
        )
      : ok(known)
  const onTicket = (ticket: Secret | undefined): void => saved.save(ticket, runtime.now())
  return password.map((secret) => ({kind: 'password', username, password: secret, onTicket}))
}

/** Prompts for the second factor. One-time codes and recovery keys have different formats, so one prompt is enough. */
export function askSecondFactor(prompt: Prompt): AskSecondFactor {
  return async ({attempt, kinds, username}) => {
    if (!prompt.possible) return undefined

    const again = attempt > 1 ? 'Wrong code. ' : ''
    const or = kinds.includes('recovery') ? ' (or a recovery key)' : ''
    const answer = await prompt.text(`${again}Second factor of ${username}: one-time code${or}`, '--otp')
    return answer.match(
      (text) => {
        const code = text.trim()
        if (code === '') return undefined
        if (/^[\da-f]{4}(-[\da-f]{4}){3}$/i.test(code)) return {code, kind: 'recovery'} as const
        return {
          code,
          kind: kinds.includes('totp') ? 'totp' : (kinds.find((kind) => kind !== 'recovery') ?? 'totp'),
        } as const
      },
      () => undefined,
    )
  }
}
