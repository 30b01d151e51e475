import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'

import {loadContext} from '../../cli/connect.js'
import type {ContextSettings} from '../../config/configuration.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {ENVIRONMENT_CONTEXT} from '../../config/resolve-context.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {AutopilotSettings} from '../settings/settings.js'

/**
 * Returns the connection settings for the cluster of an autopilot file. If the file has `hypervisor.host`, the certificate and a
 * missing login are taken from a context for the same server.
 * @param typed name of the context given by `--context`
 */
export async function clusterContext(
  environment: AppEnvironment,
  {context, file, login}: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<Result<ContextSettings, Failure>> {
  if (login === undefined || typed !== undefined)
    return loadContext(
      typed === undefined && context !== undefined ? withoutPlace(environment) : environment,
      typed ?? context,
      () => {},
    )
  const {endpoints, password, username} = login
  const configuration = await loadConfiguration(environment)
  if (configuration.isErr()) return err(configuration.error)
  const urls = endpoints.map((endpoint) => endpointUrl(endpoint))
  const known = Object.values(configuration.value.contexts).find((one) =>
    one.endpoints.some((url) => urls.includes(url)),
  )
  if (known === undefined) {
    return err(
      failure('config-invalid', `the certificate of ${endpoints[0]} is not known`, {
        hint: `Log in once: homelab auth login ${urls[0]}. Or set hypervisor.context in ${file}`,
      }),
    )
  }

  const secret = password === undefined ? ok(undefined) : await password()
  if (secret.isErr()) return err(secret.error)
  const value = secret.value
  return ok({
    ...known,
    endpoints: urls,
    ...(username !== undefined && {
      login: {kind: 'password', username, ...(value && {password: {kind: 'value', value}})},
    }),
  })
}

/** Leaves out the variables that would replace the cluster of a context. They may be set for another task. */
function withoutPlace(environment: AppEnvironment): AppEnvironment {
  const {HOMELAB_CA_FILE: _, HOMELAB_ENDPOINTS: __, HOMELAB_FINGERPRINT: ___, ...env} = environment.env
  return {...environment, env}
}

function endpointUrl(endpoint: string): string {
  const url = /^https?:/.test(endpoint) ? endpoint : `https://${endpoint}`
  return /:\d+$/.test(url) ? url : `${url}:8006`
}

/**
 * Returns the context to write into a new autopilot file. `name` is absent if the connection comes from the environment and has
 * no name; the result is undefined if there is no context.
 */
export async function currentContext(
  environment: AppEnvironment,
  typed: string | undefined,
): Promise<{readonly name?: string} | undefined> {
  const context = await loadContext(environment, typed, () => {})
  return context.match(
    ({name}) => (name === ENVIRONMENT_CONTEXT ? {} : {name}),
    () => undefined,
  )
}

/** The cluster of a config file, and another one that the user probably means. */
export interface ClusterMismatch {
  /** The cluster of the file as messages call it, e.g. `context "lab"`. */
  readonly configured: string
  /** The other cluster as messages call it. */
  readonly other: string
  /** Set if the other cluster is not the current context, so that it has to be selected with `--context`. */
  readonly context?: string
}

/**
 * Compares the cluster of a config file with that of the current context. Returns undefined if there is no current context, if
 * the file names no cluster, or if both have an endpoint in common, as two logins to one cluster do. A simulator stays the current
 * context after a login to a real cluster, so a file for a simulator is compared with that real cluster.
 * @param typed name of the context given by `--context`
 */
export async function clusterMismatch(
  environment: AppEnvironment,
  {context, login}: Pick<AutopilotSettings, 'context' | 'login'>,
  typed: string | undefined,
): Promise<ClusterMismatch | undefined> {
  const current = await loadContext(environment, typed, () => {})
  if (current.isErr() || (context === undefined && login === undefined)) return undefined
  // The context of the file may have been deleted, e.g. together with a simulator.
  const urls =
    login?.endpoints.map((endpoint) => endpointUrl(endpoint)) ??
    (await loadContext(withoutPlace(environment), context, () => {})).unwrapOr(undefined)?.endpoints
  const configured = login === undefined ? `context "${context}"` : `the cluster at ${urls?.[0]}`
  const isOther = ({endpoints}: Pick<ContextSettings, 'endpoints'>): boolean =>
    !endpoints.some((url) => urls?.includes(url))
  const {endpoints, name} = current.value
  const isTrial = typed === undefined && isSimulator(environment, current.value)
  if (isOther(current.value)) {
    // Someone who tries the simulator does not want to stop backing up a real cluster.
    if (isTrial && urls !== undefined && !isSimulator(environment, {name: context ?? '', endpoints: urls}))
      return undefined
    const isNamed = name !== ENVIRONMENT_CONTEXT && name !== context
    return {configured, other: isNamed ? `context "${name}"` : `the cluster at ${endpoints[0]}`}
  }

  if (!isTrial) return undefined
  const contexts = (await loadConfiguration(environment)).map((loaded) => Object.values(loaded.contexts)).unwrapOr([])
  const real = contexts.find((candidate) => isOther(candidate) && !isSimulator(environment, candidate))
  return real && {configured: `the simulator (${configured})`, other: `context "${real.name}"`, context: real.name}
}

/**
 * Returns the name of the simulator that a config file is used with; undefined for a real cluster. Reads no secrets. Fails if
 * there is no such context.
 * @param typed name of the context given by `--context`
 */
export async function simulatorOf(
  environment: AppEnvironment,
  settings: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<Result<string | undefined, Failure>> {
  const {login} = settings
  const withoutPassword = {...settings, ...(login && {login: {endpoints: login.endpoints}})}
  const context = await clusterContext(environment, withoutPassword, typed)
  return context.map((found) => (isSimulator(environment, found) ? found.name : undefined))
}

function isSimulator(
  environment: AppEnvironment,
  {endpoints, name}: Pick<ContextSettings, 'endpoints' | 'name'>,
): boolean {
  const isLocal = endpoints.every((url) => url.includes('://127.'))
  return isLocal && fs.existsSync(path.join(stateFolder(environment), 'simulators', name))
}
