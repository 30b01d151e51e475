import {accountsOf} from './user-data-accounts.js'
import {itemsOf, COMPUTED_BY_GUEST, type Settings} from './user-data-settings.js'
import type {UserData} from './user-data.js'

/** What a seed needs besides the user's file, so that the data of Proxmox VE does not change the file's meaning. */
interface MergedData {
  /** A cloud-config whose keys replace those of the file; undefined if none is needed. */
  readonly overrides: string | undefined
  /** The cloud-config of Proxmox VE, adapted to the file. */
  readonly generated: string
  /** Lines to add to the meta data. */
  readonly meta: string
}

interface Changes {
  /** Keys to replace in the user's file. */
  readonly overrides?: Settings
  /** Keys to set in the cloud-config of Proxmox VE. An undefined value removes its key. */
  readonly generated?: Settings
  /** Settings for later boots, when cloud-init reads the drive of Proxmox VE instead of the seed. */
  readonly lasting?: Settings
}

/** cloud-init drops the seed's items of these lists if the file has an empty value or a string in their place. */
const JOINED_LISTS = ['bootcmd', 'runcmd', 'ssh_authorized_keys', 'write_files']
const PASSWORD_KEYS = ['passwd', 'hashed_passwd', 'plain_text_passwd']
const RIGHTS_KEYS = new Set(['name', 'sudo', 'doas', 'groups', 'shell', 'lock_passwd'])
const NO_RIGHTS = {sudo: null, doas: [], groups: []}
const NO_DEFAULT_ACCOUNT = {user: undefined, users: undefined}

/**
 * Combines the user's file with the data of Proxmox VE. The result may contain secrets.
 * @param generated the reply to `GET …/cloudinit/dump?type=user`
 */
export function mergeUserData(file: UserData, generated: string, isTemplate: boolean): MergedData {
  const settings = file.settings()
  const account = accountChanges(file, generated, isTemplate)
  const keepsHostname = setsHostname(settings) && !isTemplate
  // Separate files, so that the user data of a clone replaces only the settings that it has.
  const files = [
    ...configFile('user', account.lasting, '0644'),
    ...configFile('hostname', keepsHostname ? {preserve_hostname: true} : undefined, '0644'),
    ...configFile('bootcmd', Array.isArray(settings['bootcmd']) ? {bootcmd: settings['bootcmd']} : undefined, '0600'),
  ]
  const overrides = yamlOf({...repairedLists(settings), ...account.overrides})
  return {
    overrides: overrides === '' ? undefined : `#cloud-config\n${overrides}`,
    generated: withKeys(generated, {
      ...account.generated,
      ...hostnameKeys(settings, generated),
      ...(files.length > 0 && {write_files: files}),
    }),
    meta: yamlOf({'local-hostname': localHostname(settings, generated)}),
  }
}

/** True if the file chooses the host name, which is otherwise the name of the VM. */
export function setsHostname(settings: Settings): boolean {
  return ['hostname', 'fqdn', 'preserve_hostname'].some((key) => Boolean(settings[key]))
}

/** Each of the keys `user` and `users` of Proxmox VE creates the default account, and overrides one of the same name. */
function accountChanges(file: UserData, generated: string, isTemplate: boolean): Changes {
  const settings = file.settings()
  const accounts = accountsOf(settings)
  const name = file.loginUser ?? valueIn(generated, 'user')
  // This names the default account, but leaves it to the file whether there is one.
  if (accounts === undefined) return {generated: {...NO_DEFAULT_ACCOUNT, system_info: {default_user: {name}}}}

  const {defaultUser, hasDefault, listed} = accounts
  const login = listed.find((account) => account['name'] === name)
  const describesDefault = hasDefault && login !== undefined && file.loginUser === undefined
  if (defaultUser !== undefined || describesDefault) {
    const user = {...login, ...defaultUser, name}
    return {overrides: {user}, lasting: asDefaultUser(user, settings)}
  }

  const withoutDefault = {...NO_DEFAULT_ACCOUNT, ...(!hasDefault && {password: undefined})}
  if (login !== undefined && file.loginUser !== undefined) {
    const users = listed.map((account) => (account === login ? withCredentials(login, generated) : account))
    return {
      overrides: {users},
      generated: withoutDefault,
      lasting: asDefaultUser({...NO_RIGHTS, ...login}, settings),
    }
  }

  if (hasDefault) return {}
  if (file.loginUser === undefined) return {generated: withoutDefault, lasting: asDefaultUser(NO_RIGHTS, settings)}
  // `--user` asks for one more account. A template leaves its creation to the clones.
  return isTemplate ? {generated: withoutDefault} : {}
}

/** Adds the VM's SSH keys and password, which cloud-init gives only to the default account. */
function withCredentials(account: Settings, generated: string): Settings {
  const vmKeys =
    blockOf('ssh_authorized_keys')
      .exec(generated)?.[0]
      .match(/(?<=^ +- ).+/gm) ?? []
  const keys = [...itemsOf(account['ssh_authorized_keys']), ...vmKeys]
  const hash = PASSWORD_KEYS.some((key) => key in account) ? undefined : valueIn(generated, 'password')
  return {
    ...account,
    ...(hash !== undefined && {hashed_passwd: hash, lock_passwd: false}),
    ssh_authorized_keys: keys.length > 0 ? keys : undefined,
  }
}

/**
 * A clone, or a new name, key or address, changes the instance ID. cloud-init then applies the image's `default_user` to
 * the VM's `ciuser`, which would lock its password and grant sudo without one. These settings replace that definition.
 */
function asDefaultUser(account: Settings, {chpasswd, password}: Settings): Settings {
  const rights = Object.fromEntries(Object.entries(account).filter(([key]) => RIGHTS_KEYS.has(key)))
  const namesInChpasswd = JSON.stringify(chpasswd)?.split(/\\n|[^\w.-]/) ?? []
  const getsPassword = Boolean(password) || namesInChpasswd.includes(String(account['name']))
  return {system_info: {default_user: {...(getsPassword && {lock_passwd: false}), ...rights}}}
}

/** Debian takes its name from `hostname`, and the Red Hat family from `fqdn`, so both must follow the file. */
function hostnameKeys({fqdn, hostname}: Settings, generated: string): Settings {
  if (fqdn) return {hostname: undefined}
  if (hostname === COMPUTED_BY_GUEST) return {prefer_fqdn_over_hostname: false}
  if (typeof hostname !== 'string') return {}

  const domain = /\..*/.exec(valueIn(generated, 'fqdn') ?? '')?.[0] ?? ''
  return {fqdn: hostname.includes('.') ? undefined : `${hostname}${domain}`}
}

/** The name for Jinja's `v1.local_hostname` and for the first DHCP request, which precedes the user data. */
function localHostname(settings: Settings, generated: string): unknown {
  if (settings['preserve_hostname'] === true) return undefined

  const names = [settings['hostname'], settings['fqdn'], valueIn(generated, 'hostname')]
  return names.find((name) => typeof name === 'string')
}

function repairedLists(settings: Settings): Settings {
  const keys = JOINED_LISTS.filter((key) => settings[key] === null || typeof settings[key] === 'string')
  return Object.fromEntries(keys.map((key) => [key, itemsOf(settings[key])]))
}

/** The `write_files` entries that add settings to the guest's own cloud-init configuration. */
function configFile(topic: string, settings: Settings | undefined, permissions: string): Settings[] {
  if (settings === undefined) return []
  return [{path: `/etc/cloud/cloud.cfg.d/99_homelab_${topic}.cfg`, permissions, content: yamlOf(settings)}]
}

/** Matches a top-level key with its indented lines. Proxmox VE writes its cloud-config line by line, without quotes. */
function blockOf(key: string): RegExp {
  return new RegExp(`^${key}:(.*)\\n(?: .*\\n)*`, 'm')
}

function valueIn(generated: string, key: string): string | undefined {
  return blockOf(key).exec(generated)?.[1]?.trim()
}

function withKeys(generated: string, settings: Settings): string {
  let kept = generated
  for (const key of Object.keys(settings)) kept = kept.replace(blockOf(key), '')
  return kept + yamlOf(settings)
}

/** Writes the values as JSON, which is also YAML. */
function yamlOf(settings: Settings): string {
  const entries = Object.entries(settings).filter(([, value]) => value !== undefined)
  return entries.map(([key, value]) => `${key}: ${JSON.stringify(value)}\n`).join('')
}
