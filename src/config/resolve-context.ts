import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import {normalizeEndpoint, normalizeFingerprint} from '../domain/text/fingerprint.js'
import {closest} from '../domain/text/suggest.js'
import type {Configuration, ContextSettings, Login, TrustSetting} from './configuration.js'

type Environment = Readonly<Record<string, string | undefined>>

/** The name of a context that only environment variables define. */
export const ENVIRONMENT_CONTEXT = 'environment'

/**
 * Chooses the cluster to connect to, in this order: the context named by the flag or by `HOMELAB_CONTEXT`; the cluster
 * in `HOMELAB_ENDPOINTS`; the current context; the only context. The variables `HOMELAB_ENDPOINTS`,
 * `HOMELAB_FINGERPRINT`, `HOMELAB_CA_FILE`, `HOMELAB_TOKEN_ID` + `HOMELAB_TOKEN_SECRET` and `HOMELAB_USER` +
 * `HOMELAB_PASSWORD` each replace a part of a named context. If no context is named, endpoints from the environment
 * never get credentials from a file. Fails with `not-found` for an unknown name, and with `config-invalid` if there is
 * no context to choose or a variable is invalid.
 */
export function resolveContext(
  configuration: Configuration,
  env: Environment,
  name?: string,
): Result<ContextSettings, Failure> {
  const desired = name ?? (env.HOMELAB_CONTEXT || undefined)
  if (desired === undefined && env.HOMELAB_ENDPOINTS) {
    const {defaults = {}, nodes = {}} = configuration
    return override({name: ENVIRONMENT_CONTEXT, endpoints: [], trust: {kind: 'system'}, defaults, nodes}, env)
  }

  return chosen(configuration, desired).andThen((context) =>
    context.project === true ? checkCredentialSource(context, env) : override(context, env),
  )
}

/** Credentials from the environment are never sent to endpoints of a project file. */
function checkCredentialSource(context: ContextSettings, env: Environment): Result<ContextSettings, Failure> {
  const mixed = ['HOMELAB_ENDPOINTS', 'HOMELAB_TOKEN_ID', 'HOMELAB_USER'].find((name) => env[name])
  if (mixed === undefined) return ok(context)
  return invalid(
    `cannot use ${mixed} with context "${context.name}" from the project file ${context.file ?? ''}`,
    'unset the variable, or use --no-project',
  )
}

function chosen(configuration: Configuration, desired: string | undefined): Result<ContextSettings, Failure> {
  const {contexts, currentContext, unapproved} = configuration
  const names = Object.keys(contexts)
  const name = desired ?? currentContext ?? (names.length === 1 ? names[0] : undefined)
  const context = name !== undefined && Object.hasOwn(contexts, name) ? contexts[name] : undefined
  if (context) return ok(context)
  if (unapproved !== undefined && (name === undefined || unapproved.contexts.includes(name))) {
    const [defined = ''] = unapproved.contexts
    return fail('config-invalid', `context "${name ?? defined}" is in an unapproved project file`, {
      hint: prose`to approve ${unapproved.file}: ${homelab`config trust`}`,
      details: {file: unapproved.file, contexts: unapproved.contexts},
    })
  }

  if (names.length === 0 && desired === undefined) {
    return fail('config-invalid', 'no cluster is configured', {
      hint: prose`to log in: ${homelab`auth login https://HOST:8006`} (or try a simulated cluster: ${homelab`simulator start`}). In CI, set HOMELAB_ENDPOINTS, HOMELAB_TOKEN_ID and HOMELAB_TOKEN_SECRET`,
    })
  }

  if (name === undefined) {
    return fail('config-invalid', 'no current context', {
      hint: prose`to choose one: ${homelab`context use NAME`} (${names.join(', ')})`,
      details: {contexts: names},
    })
  }

  const near = closest(name, names)
  const remedy =
    near === undefined ? prose`see ${homelab`context list`}` : prose`did you mean ${near}? see ${homelab`context list`}`
  return err(
    desired === undefined
      ? failure('config-invalid', `current context "${name}" not found`, {
          hint: prose`to choose another: ${homelab`context use NAME`}`,
          details: {contexts: names},
        })
      : failure('not-found', `context "${name}" not found`, {hint: remedy, details: {contexts: names}}),
  )
}

function override(context: ContextSettings, env: Environment): Result<ContextSettings, Failure> {
  const endpoints = (env.HOMELAB_ENDPOINTS ?? '').split(/[\s,]+/).filter((part) => part !== '')
  const addresses = endpoints.map((endpoint) => normalizeEndpoint(endpoint))
  const bad = endpoints.find((_, i) => addresses[i] === undefined)
  if (bad !== undefined) {
    return invalid(`HOMELAB_ENDPOINTS: invalid URL "${bad}"`, 'use e.g. https://pve1.lan:8006')
  }

  return trustFrom(env).andThen((trust) =>
    loginFrom(env).map((login) => ({
      ...context,
      ...(endpoints.length > 0 && {endpoints: addresses.filter((address) => address !== undefined)}),
      ...(trust !== undefined && {trust}),
      ...(login !== undefined && {login}),
    })),
  )
}

function trustFrom(env: Environment): Result<TrustSetting | undefined, Failure> {
  const {HOMELAB_CA_FILE: file, HOMELAB_FINGERPRINT: fingerprint} = env
  if (fingerprint) {
    const [first, ...others] = fingerprint.split(/[\s,]+/).map((text) => normalizeFingerprint(text))
    const known = others.filter((text) => text !== undefined)
    return first === undefined || known.length < others.length
      ? invalid('HOMELAB_FINGERPRINT: invalid SHA-256 fingerprint', 'use 32 hex bytes: AA:BB:…, one for each node')
      : ok({kind: 'pin', fingerprint: first, ...(known.length > 0 && {others: known})})
  }

  return ok(file ? {kind: 'ca', file} : undefined)
}

function loginFrom(env: Environment): Result<Login | undefined, Failure> {
  if (env.HOMELAB_TOKEN_ID) {
    return ok({kind: 'token', id: env.HOMELAB_TOKEN_ID, secret: {kind: 'env', variable: 'HOMELAB_TOKEN_SECRET'}})
  }

  if (env.HOMELAB_USER) {
    return ok({
      kind: 'password',
      username: env.HOMELAB_USER,
      ...(env.HOMELAB_PASSWORD && {password: {kind: 'env', variable: 'HOMELAB_PASSWORD'} as const}),
    })
  }

  return ok(undefined)
}

function invalid(message: string, hint: string): Result<never, Failure> {
  return fail('config-invalid', message, {hint})
}

/** Identifies the cluster of a context in its records. It survives a change of the endpoints, e.g. because a node is dead. */
export function clusterKeyOf({
  endpoints,
  name,
}: {
  readonly endpoints: readonly string[]
  readonly name: string
}): string {
  // Environment variables can name another cluster each time.
  return name === ENVIRONMENT_CONTEXT ? `${name} ${endpoints[0]}` : name
}
