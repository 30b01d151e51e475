import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {isRecord} from '../unknown-value.js'
import {itemsOf, COMPUTED_BY_GUEST, type Settings} from './user-data-settings.js'
import type {UserData} from './user-data.js'

/** The accounts of a cloud-config, by the rules of cloud-init's `distros/ug_util.py`. */
interface Accounts {
  /** The entries of `users`, each as a mapping with a `name`. */
  readonly listed: readonly Settings[]
  /** The keys `user` and `system_info.default_user` as one mapping. It changes the image's default account. */
  readonly defaultUser: Settings | undefined
  /** True if cloud-init creates the default account, which usually has sudo without a password. */
  readonly hasDefault: boolean
}

/** Returns undefined if only the guest can tell which accounts the file defines. */
export function accountsOf({system_info: systemInfo, user, users}: Settings): Accounts | undefined {
  if (user === COMPUTED_BY_GUEST || users === COMPUTED_BY_GUEST || systemInfo === COMPUTED_BY_GUEST) return undefined

  const entries = isRecord(users) ? entriesOfMapping(users) : itemsOf(users ?? 'default')
  const listed = entries.flat().flatMap((entry) => accountsIn(entry))
  const [ofUser] = accountsIn(user)
  const hasDefault = ofUser !== undefined || listed.some(({name}) => name === 'default')
  const [ofSystem] = isRecord(systemInfo) ? accountsIn(systemInfo['default_user']) : []
  // Unlike `user`, `system_info` only describes the default account, and does not create it.
  const systemName = hasDefault ? nameOf(ofSystem) : undefined
  const defaultUser = systemName === undefined ? ofUser : {...ofSystem, ...ofUser, name: nameOf(ofUser) ?? systemName}
  return {listed, defaultUser, hasDefault}
}

function entriesOfMapping(users: Settings): Settings[] {
  const enabled = Object.entries(users).filter(([, options]) => Boolean(options))
  return enabled.map(([name, options]) => (isRecord(options) ? {...options, name} : {name}))
}

function accountsIn(entry: unknown): Settings[] {
  if (typeof entry === 'string') return (entry.match(/[^\s,]+/g) ?? []).map((name) => ({name}))
  if (!isRecord(entry)) return []

  const options = Object.entries(entry).map(([key, value]) => [key.replaceAll('-', '_'), value] as const)
  return [{name: 'default', ...Object.fromEntries(options)}]
}

/**
 * Sets the file's `loginUser`. Fails with `usage` if the file gives the default account another name than `--user`.
 * @param requested the value of `--user`, which wins over the entries of `users`
 */
export function withLoginUser(file: UserData, requested: string | undefined): Result<UserData, Failure> {
  const accounts = file.format === 'other' ? undefined : accountsOf(file.settings())
  const defaultName = nameOf(accounts?.defaultUser)
  if (requested !== undefined && defaultName !== undefined && requested !== defaultName) {
    return fail('usage', '--user differs from the name in "user" or "system_info" of --user-data', {
      hint: 'Omit one of them',
    })
  }

  const listedName = accounts && nameOf(listedLogin(accounts, file.text.reveal()))
  return ok({...file, loginUser: requested ?? defaultName ?? listedName})
}

/** The first entry of `users` that can log in; undefined if the default account is the better choice. */
function listedLogin({defaultUser, hasDefault, listed}: Accounts, text: string): Settings | undefined {
  if (defaultUser !== undefined) return undefined

  const candidates = listed.filter((account) => canLogIn(account))
  const allowUsersLines = text.match(/^[^#\n]*AllowUsers .*/gm) ?? []
  const allowedNames = allowUsersLines.flatMap((line) => line.replace(/.*AllowUsers/, '').split(/[^\w.-]+/))
  const allowed = candidates.filter(({name}) => allowedNames.includes(String(name)))
  const choices = allowed.length > 0 || hasDefault ? allowed : candidates
  return choices.find(({name}) => name !== 'root') ?? choices[0]
}

function canLogIn(account: Settings): boolean {
  const isService = Boolean(account['system']) && !account['ssh_authorized_keys']
  const refusesKeys = Boolean(account['no_create_home']) || Boolean(account['ssh_redirect_user'])
  return !isService && !refusesKeys && !/\/(?:nologin|false|git-shell)$/.test(String(account['shell']))
}

function nameOf(account: Settings | undefined): string | undefined {
  const name = account?.['name']
  return typeof name === 'string' && name !== 'default' ? name : undefined
}
