import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {loadContext} from '../../cli/connect.js'
import type {ContextSettings} from '../../config/configuration.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {ENVIRONMENT_CONTEXT} from '../../config/resolve-context.js'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {normalizeEndpoint} from '../../domain/text/fingerprint.js'
import type {AutopilotSettings} from '../core/settings/settings.js'

/**
 * Returns the connection settings for a config file's cluster. Fails if the saved connection or its password cannot be
 * loaded. Fails with `config-invalid` if the file names a `hypervisor.host` that the user has never logged in to.
 * @param typed the saved connection that the user chose with `--context`
 */
export async function clusterContext(
  environment: AppEnvironment,
  {context, file, login}: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<Result<ContextSettings, Failure>> {
  if (login === undefined || typed !== undefined) {
    return loadContext(
      typed === undefined && context !== undefined ? withoutEndpointOverrides(environment) : environment,
      typed ?? context,
      () => {},
    )
  }

  const {endpoints, password, username} = login
  const configuration = await loadConfiguration(environment)
  if (configuration.isErr()) return err(configuration.error)

  const urls = endpoints.map((endpoint) => endpointUrl(endpoint))
  const known = Object.values(configuration.value.contexts).find((candidate) =>
    candidate.endpoints.some((url) => urls.includes(url)),
  )
  if (known === undefined) {
    return err(
      failure('config-invalid', `the TLS certificate of ${endpoints[0]} has not been trusted yet`, {
        hint: prose`Log in once: ${homelab`auth login ${urls[0]!}`}. Or set hypervisor.context in ${file}`,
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

/**
 * Removes the environment variables that override the cluster's address and certificate, because they may be meant for
 * another cluster.
 */
function withoutEndpointOverrides(environment: AppEnvironment): AppEnvironment {
  const {HOMELAB_CA_FILE: _, HOMELAB_ENDPOINTS: __, HOMELAB_FINGERPRINT: ___, ...env} = environment.env
  return {...environment, env}
}

function endpointUrl(endpoint: string): string {
  return normalizeEndpoint(endpoint) ?? endpoint
}

/**
 * Returns the context (saved cluster connection) to write into a new config file, or undefined if there is none. `name`
 * is absent if the connection comes from environment variables.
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

/** Describes a likely mistake: the config file is for one cluster, but the user seems to be working with another. */
export interface ClusterMismatch {
  /** The config file's cluster, as named in messages, e.g. `context "lab"`. */
  readonly configured: string
  /** Display name of the cluster that the user probably meant to use. */
  readonly other: string
  /**
   * The name of a saved connection to a real cluster, to suggest as `--context`. Set only if the user is still working
   * with the simulator.
   */
  readonly context?: string
}

/**
 * Detects a config file that probably points to the wrong cluster. There are two cases:
 * - The file shares no API endpoint with the user's current context (saved connection).
 * - The file uses the simulator, although the user has logged in to a real cluster.
 * @param typed the value of `--context`
 */
export async function clusterMismatch(
  environment: AppEnvironment,
  {context, login}: Pick<AutopilotSettings, 'context' | 'login'>,
  typed: string | undefined,
): Promise<ClusterMismatch | undefined> {
  const current = await loadContext(environment, typed, () => {})
  if (current.isErr() || (context === undefined && login === undefined)) return undefined

  // Ignore a failure to load the context (saved connection) that the config file names, because it may have been
  // deleted. For example, `simulator stop` deletes the simulator's context.
  const urls =
    login?.endpoints.map((endpoint) => endpointUrl(endpoint)) ??
    (await loadContext(withoutEndpointOverrides(environment), context, () => {})).unwrapOr(undefined)?.endpoints
  const configured = login === undefined ? `context "${context}"` : `the cluster at ${urls?.[0]}`
  const isOther = ({endpoints}: Pick<ContextSettings, 'endpoints'>): boolean =>
    !endpoints.some((url) => urls?.includes(url))
  const {endpoints, name} = current.value
  const isTrial = typed === undefined && isSimulator(environment, current.value)
  if (isOther(current.value)) {
    // The CLI is connected to the simulator, but the config file names a real cluster. The user is probably just
    // experimenting, so do not report the mismatch.
    if (isTrial && urls !== undefined && !isSimulator(environment, {name: context ?? '', endpoints: urls})) {
      return undefined
    }

    const isNamed = name !== ENVIRONMENT_CONTEXT && name !== context
    return {configured, other: isNamed ? `context "${name}"` : `the cluster at ${endpoints[0]}`}
  }

  if (!isTrial) return undefined

  const contexts = (await loadConfiguration(environment)).map((loaded) => Object.values(loaded.contexts)).unwrapOr([])
  const real = contexts.find((candidate) => isOther(candidate) && !isSimulator(environment, candidate))
  return real && {configured: `the simulator (${configured})`, other: `context "${real.name}"`, context: real.name}
}

/**
 * Returns the name of the simulator that a config file uses; undefined for a real cluster. Reads no secrets. Fails if
 * the context cannot be loaded.
 * @param typed the value of `--context`
 */
export async function simulatorOf(
  environment: AppEnvironment,
  settings: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<Result<string | undefined, Failure>> {
  const context = await contextWithoutSecrets(environment, settings, typed)
  return context.map((found) => (isSimulator(environment, found) ? found.name : undefined))
}

/** Like `clusterContext`, but leaves out the password, because reading it may run a command. */
export function contextWithoutSecrets(
  environment: AppEnvironment,
  settings: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<Result<ContextSettings, Failure>> {
  const {login} = settings
  return clusterContext(environment, {...settings, ...(login && {login: {endpoints: login.endpoints}})}, typed)
}

/**
 * Returns a checksum that changes with the endpoints, trust or login of a config file's cluster; undefined if they
 * cannot be read. Runs no secret command.
 */
export async function loginDigest(
  environment: AppEnvironment,
  settings: Pick<AutopilotSettings, 'context' | 'file' | 'login'>,
  typed: string | undefined,
): Promise<string | undefined> {
  const context = await contextWithoutSecrets(environment, settings, typed)
  if (context.isErr()) return undefined

  const {endpoints, login, trust} = context.value
  const hash = createHash('sha256').update(JSON.stringify([endpoints, trust, login]))
  const secret = login?.kind === 'token' ? login.secret : login?.password
  if (secret?.kind === 'value') hash.update(secret.value.reveal())

  try {
    if (secret?.kind === 'file' && fs.statSync(secret.path).isFile()) hash.update(fs.readFileSync(secret.path))
    if (trust.kind === 'ca') hash.update(fs.readFileSync(trust.file))
    return hash.digest('hex')
  } catch {
    return undefined
  }
}

function isSimulator(
  environment: AppEnvironment,
  {endpoints, name}: Pick<ContextSettings, 'endpoints' | 'name'>,
): boolean {
  const isLocal = endpoints.every((url) => url.includes('://127.'))
  return isLocal && fs.existsSync(path.join(stateFolder(environment), 'simulators', name))
}
