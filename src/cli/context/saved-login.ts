import type {Configuration, ContextSettings, Login} from '../../config/configuration.js'
import {contextNameOf} from './login.js'

/** The flags of `auth login` that say which login is wanted. */
export interface WantedLogin {
  readonly name?: string | undefined
  readonly user?: string | undefined
  readonly role?: string | undefined
  readonly 'token-id'?: string | undefined
  readonly 'token-name'?: string | undefined
  readonly 'create-token'?: boolean | undefined
}

/** The user's contexts that list an endpoint. A login never changes or uses the contexts of a project file. */
export function ownContextsAt({contexts}: Configuration, endpoint: string): ContextSettings[] {
  return Object.values(contexts).filter((context) => context.project !== true && context.endpoints.includes(endpoint))
}

/**
 * Returns the context whose login the flags repeat; undefined if they ask for another name, user or token. Roles are
 * not compared, because only the server knows them.
 * @param contexts the user's contexts at the endpoint
 * @param current name of the context that other commands would use
 */
export function repeatedContext(
  contexts: readonly ContextSettings[],
  wanted: WantedLogin,
  {current, endpoint}: {readonly current: string | undefined; readonly endpoint: string},
): ContextSettings | undefined {
  const matching = contexts.filter(({login}) => login === undefined || isWanted(login, wanted))
  const named = (name: string | undefined) => matching.find((context) => context.name === name)
  if (wanted.name !== undefined) return named(wanted.name)

  // A script that names its login means the context of its first run. Without flags, the user follows a hint.
  const withDefaultName = named(contextNameOf(endpoint))
  if (namesLogin(wanted) && withDefaultName !== undefined) return withDefaultName
  return named(current) ?? withDefaultName ?? matching.find(({login}) => login !== undefined)
}

function namesLogin(wanted: WantedLogin): boolean {
  const flags = ['user', 'role', 'token-id', 'token-name', 'create-token'] as const
  return flags.some((flag) => wanted[flag] !== undefined)
}

function isWanted(login: Login, wanted: WantedLogin): boolean {
  if (login.kind === 'password') return !namesLogin(wanted)
  if (wanted['create-token'] === false) return false

  const [user, name] = login.id.split('!')
  const wantedId = wanted['token-id'] ?? `${wanted.user ?? user}!${wanted['token-name'] ?? name}`
  return wantedId === login.id
}
