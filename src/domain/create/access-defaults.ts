import {cloudInitDrive, encodeSshKeys} from '../guest-config/cloud-init.js'
import type {GuestOptions} from '../guest-config/options.js'
import type {UserData} from '../guest-config/user-data.js'
import {parseNics} from '../guest/address.js'
import {homelab, mapCommands, type Advice, type Prose} from '../text/advice.js'
import type {Token} from '../text/command-line.js'
import {parsePropertyString} from '../text/property-string.js'

type Config = Readonly<Record<string, unknown>>

/** The user's default SSH public key; `missing` if there is none, `declined` with `--no-ssh-key`. */
export type DefaultKey = 'declined' | 'missing' | {readonly file: string; readonly keys: readonly string[]}

/** What a new guest gets so that its owner can reach it and log in. */
export interface AccessDefaults {
  readonly options: GuestOptions
  /** The same options as arguments of `vm cloudinit set`. */
  readonly flags: readonly Token[]
  readonly notes: readonly string[]
  readonly warnings: readonly Prose[]
}

export const NO_DEFAULTS: AccessDefaults = {options: {}, flags: [], notes: [], warnings: []}

/** The options that Proxmox VE ignores if `cicustom` has a file of this kind. */
const REPLACED_BY = {
  user: /^(?:ciuser|cipassword|sshkeys|ciupgrade)$/,
  network: /^(?:ipconfig\d+|nameserver|searchdomain)$/,
}

/** The files of a VM's `cicustom`, by their kind. */
export function customFiles(config: Config): ReadonlyMap<string, string> {
  return parsePropertyString(String(config['cicustom'] ?? ''))
}

/** True if cloud-init installs an SSH key. A custom user file cannot be read, so it is assumed to have one. */
function hasKey(config: Config): boolean {
  return config['sshkeys'] !== undefined || customFiles(config).has('user')
}

/** The default key for a VM with this user data, which may replace the key. */
export function keyWithUserData(key: DefaultKey, userData: UserData | undefined): DefaultKey {
  return userData?.format === 'other' ? 'declined' : keyWithSetup(key, userData !== undefined)
}

/** A guest with user data may set up a login itself, or need none, so a missing key deserves no warning. */
export function keyWithSetup(key: DefaultKey, hasUserData: boolean): DefaultKey {
  return key === 'missing' && hasUserData ? 'declined' : key
}

/**
 * The defaults of a guest without an SSH key. Its options are those of a container. A password does not replace the
 * key, because the publishers' images accept passwords only on the console.
 */
export function loginDefaults(key: DefaultKey, hasPassword = false): AccessDefaults {
  if (key === 'declined' || (key === 'missing' && hasPassword)) return NO_DEFAULTS
  if (key === 'missing') {
    const warning = 'no login is set, and ~/.ssh has no default public key: use --ssh-key FILE or --password-stdin'
    return {...NO_DEFAULTS, warnings: [warning]}
  }

  return {
    options: {'ssh-public-keys': key.keys.join('\n')},
    // The shell has to expand the `~`. The name is one of OpenSSH's defaults, so it needs no quotes.
    flags: ['--ssh-key', {syntax: key.file}],
    notes: [`using the SSH key ${key.file}`],
    warnings: [],
  }
}

/** The defaults of a VM that uses cloud-init, with warnings about requested options that have no effect. */
export function cloudInitDefaults(key: DefaultKey, inherited: Config, requested: GuestOptions): AccessDefaults {
  const config = {...inherited, ...requested}
  const network = networkDefaults(config)
  const login = hasKey(config) ? NO_DEFAULTS : vmLoginDefaults(key, config['cipassword'] !== undefined)
  return {
    options: {...network.options, ...login.options},
    flags: [...network.flags, ...login.flags],
    notes: [...network.notes, ...login.notes],
    warnings: [...login.warnings, ...ignoredOptions(config, requested)],
  }
}

/** Like `cloudInitDefaults`, but a clone without a cloud-init drive gets none. */
export function cloneDefaults(key: DefaultKey | undefined, inherited: Config, requested: GuestOptions): AccessDefaults {
  const hasDrive = cloudInitDrive({...inherited, ...requested}) !== undefined
  return key !== undefined && hasDrive ? cloudInitDefaults(key, inherited, requested) : NO_DEFAULTS
}

/** The command that sets the defaults in an existing VM. */
export function defaultsCommand(vm: number | string, {flags}: AccessDefaults): Advice {
  return mapCommands(homelab`proxmox vm cloudinit set ${vm}`, (line) => ({
    ...line,
    commands: line.commands.map((words) => [...words, ...flags]),
  }))
}

function vmLoginDefaults(key: DefaultKey, hasPassword: boolean): AccessDefaults {
  if (typeof key === 'string') return loginDefaults(key, hasPassword)
  return encodeSshKeys(key.keys).match(
    (sshkeys) => ({...loginDefaults(key), options: {sshkeys}}),
    ({message}) => ({...NO_DEFAULTS, warnings: [`no SSH key is set, because ${key.file} cannot be used: ${message}`]}),
  )
}

/** Proxmox VE leaves a NIC without `ipconfigN` out of the cloud-init data, so it would get no address. */
function networkDefaults(config: Config): AccessDefaults {
  const nics = parseNics('qemu', config).map(({net}) => ({net, option: net.replace('net', 'ipconfig')}))
  const isConfigured = customFiles(config).has('network') || nics.some(({option}) => config[option] !== undefined)
  const [first] = nics
  if (first === undefined || isConfigured) return NO_DEFAULTS
  return {
    options: {[first.option]: 'ip=dhcp'},
    flags: ['--ip', `${first.net}=dhcp`],
    notes: ['using DHCP (change with --ip)'],
    warnings: [],
  }
}

function ignoredOptions(config: Config, requested: GuestOptions): string[] {
  const warnings: string[] = []
  for (const [kind, pattern] of Object.entries(REPLACED_BY)) {
    const file = customFiles(config).get(kind)
    const ignored = Object.keys(requested).filter((option) => pattern.test(option))
    if (file === undefined || ignored.length === 0) continue

    warnings.push(
      `${ignored.join(', ')} will have no effect, because cicustom replaces the ${kind} settings with ${file}`,
    )
  }

  return warnings
}
