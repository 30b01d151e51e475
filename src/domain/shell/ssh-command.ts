import {defined} from '../defined.js'
import {prose, runOn, type Advice, type Prose} from '../text/advice.js'
import {trimmedLines} from '../text/lines.js'
import {shellLine} from '../text/shell-words.js'
import {CONTAINER_ENVIRONMENT} from './container-environment.js'
import {proxyCommand} from './proxy-command.js'
import {parseSshAddress} from './ssh-address.js'
import {changedHostKey} from './ssh-messages.js'

/** SSH settings. Absent values come from OpenSSH's configuration; the default user is root. */
export interface SshSettings {
  readonly user?: string
  readonly port?: number
  readonly identityFile?: string
  /** Host name or address of each node, if it differs from the name in the cluster. */
  readonly hosts?: Readonly<Record<string, string>>
  /** True to reach guests and other nodes through the node at the login's address. */
  readonly jump?: boolean
}

/** Target of an SSH connection. Absent values come from OpenSSH's configuration. */
export interface SshTarget {
  readonly host: string
  readonly user?: string
  readonly port?: number
  readonly identityFile?: string
  /** With a jump host, `host` must satisfy `isPlainHost`. */
  readonly jump?: JumpHost
}

export interface NodeTarget extends SshTarget {
  readonly user: string
}

export interface JumpHost extends NodeTarget {
  /** True if the local ssh runs on Windows, which needs other quotes. */
  readonly isWindows: boolean
}

/** The entry of `ssh.hosts` for a node. */
export function configuredHost({hosts = {}}: SshSettings, node: string): string | undefined {
  return Object.hasOwn(hosts, node) ? hosts[node] : undefined
}

/** The context's SSH login at an address of a node. */
export function nodeTarget({identityFile, port, user = 'root'}: SshSettings, host: string): NodeTarget {
  return {host, user, ...defined({port, identityFile})}
}

export interface SshOptions {
  /** True: request a terminal on the node; absent: ssh decides. */
  readonly tty?: boolean
  /** Never prompt: fail if a password or the confirmation of a host key would be needed. */
  readonly batch?: boolean
  /** True for `ssh -W`, which by itself ignores the settings for a terminal, except for `LocalCommand`. */
  readonly onlyForwards?: boolean
  /** Print only errors, and not e.g. that the connection was closed. */
  readonly isQuiet?: boolean
  /** Options of ssh_config(5) by name. Those in `more` win. */
  readonly config?: Readonly<Record<string, string>>
  /** Arguments of the user for ssh itself, which follow the host: options and a command. The host must not look like an option then. */
  readonly more?: readonly string[]
}

/** Connection timeout in seconds. By default, ssh waits for minutes. */
const CONNECT_TIMEOUT = 10
/** With a jump host, the timeout includes the login there, during which the user may have to answer a prompt. */
const JUMP_TIMEOUT = {batch: 20, interactive: 60}

/**
 * The options of ssh_config(5) for a login that runs a command. The user's settings for interactive sessions would
 * replace the command, change its input or output, or fail on a port that another session has forwarded.
 */
export const COMMAND_LOGIN = {
  RemoteCommand: 'none',
  RequestTTY: 'no',
  PermitLocalCommand: 'no',
  ClearAllForwardings: 'yes',
} as const

/** The options of `COMMAND_LOGIN` that a login needs. A shell keeps the user's settings. */
function commandOptions({more, onlyForwards, tty}: SshOptions): Partial<typeof COMMAND_LOGIN> {
  if (onlyForwards) return {PermitLocalCommand: COMMAND_LOGIN.PermitLocalCommand}
  if (more !== undefined && parseWords(more).command.length === 0) return {}

  const {RequestTTY, ...others} = COMMAND_LOGIN
  return tty === undefined ? {RequestTTY, ...others} : others
}

/** The options of ssh_config(5) that connect through a jump host. Its key is checked against the user's own files. */
export function jumpOptions(jump: JumpHost, options?: Pick<SshOptions, 'batch' | 'isQuiet'>) {
  const login = sshArguments(jump, {...options, onlyForwards: true})
  return {ProxyCommand: proxyCommand(login, jump.isWindows), ForwardAgent: 'no'}
}

/** Arguments of `ssh`, without the command to run. Checking host keys is never switched off. */
export function sshArguments({host, user, port, identityFile, jump}: SshTarget, sshOptions: SshOptions = {}): string[] {
  const {tty, batch = false, isQuiet = false, config, more} = sshOptions
  const defaults = {
    ...(batch && {BatchMode: 'yes'}),
    ...(isQuiet && {LogLevel: 'ERROR'}),
    ConnectTimeout: jump === undefined ? CONNECT_TIMEOUT : JUMP_TIMEOUT[batch ? 'batch' : 'interactive'],
    ...(jump && jumpOptions(jump, {batch, isQuiet})),
    ...commandOptions(sshOptions),
    ...config,
  }
  // ssh uses the first value of an option, so ours would override the user's.
  const options = Object.entries(defaults).filter(([name]) => !setsOption(more ?? [], name))
  return [
    ...(tty === undefined ? [] : [tty ? '-t' : '-T']),
    ...options.flatMap(([name, value]) => ['-o', `${name}=${value}`]),
    ...(user === undefined ? [] : ['-l', user]),
    ...(port === undefined ? [] : ['-p', String(port)]),
    ...(identityFile === undefined ? [] : ['-i', identityFile]),
    // After `--`, ssh accepts no more options, not even after the host.
    ...(more === undefined ? ['--'] : []),
    host,
    ...(more ?? []),
  ]
}

/** An option of ssh that takes a value, possibly after options without one, as in `-vp22`. From ssh(1). */
const OPTION_WITH_VALUE = /^-[46AaCfGgKkMNnqsTtVvXxYy]*([BbcDEeFIiJLlmOoPpQRSWw])(.*)$/s

/** The options of ssh_config(5) that `ClearAllForwardings` would also remove from the command line. */
const FORWARDING = /^(?:(?:local|remote|dynamic)forward|tunnel)$/

/** Splits arguments for ssh into the lower-case names of the options that they decide, and the remote command. */
function parseWords(words: readonly string[]): {names: string[]; command: string[]} {
  const names: string[] = []
  const remaining = [...words]
  while (/^-[^-]/.test(remaining[0] ?? '')) {
    const [, option, attached] = OPTION_WITH_VALUE.exec(remaining.shift() ?? '') ?? []
    const value = attached === '' ? remaining.shift() : attached
    if (option === 'l') names.push('user')
    if (option === 'J') names.push('proxyjump')
    if (option === 'o') names.push(/\w+/.exec(value ?? '')?.[0].toLowerCase() ?? '')
    if (/[DLRw]/.test(option ?? '')) names.push('clearallforwardings')
  }

  if (names.some((name) => FORWARDING.test(name))) names.push('clearallforwardings')
  if (names.includes('localcommand')) names.push('permitlocalcommand')
  return {names, command: remaining[0] === '--' ? remaining.slice(1) : remaining}
}

/** True if arguments for ssh set an option of ssh_config(5). Options end at the remote command, so `ls -l` sets no `User`. */
export function setsOption(words: readonly string[], name: string): boolean {
  return parseWords(words).names.includes(name.toLowerCase())
}

/** True if arguments for ssh contain a remote command, and not only options. */
export function hasRemoteCommand(words: readonly string[]): boolean {
  return parseWords(words).command.length > 0 || setsOption(words, 'RemoteCommand')
}

/** The host and TCP port that ssh connects to. */
export interface SshEndpoint {
  readonly host: string
  readonly port: number
}

/**
 * Returns the values of an option in the output of `ssh -G`.
 * @param name in lower case, such as `identityfile`
 */
export function settingValues(settings: string, name: string): string[] {
  const lines = trimmedLines(settings).filter((line) => line.startsWith(`${name} `))
  return lines.map((line) => line.slice(name.length + 1))
}

/** Reads the server's endpoint from the output of `ssh -G`, also behind a proxy; undefined if it has none. */
export function finalEndpoint(settings: string): SshEndpoint | undefined {
  const [host] = settingValues(settings, 'hostname')
  const [port] = settingValues(settings, 'port')
  return host === undefined || port === undefined ? undefined : {host, port: Number(port)}
}

/** Like `finalEndpoint`, but also undefined if ssh connects through a proxy. */
export function directEndpoint(settings: string): SshEndpoint | undefined {
  return /^proxy(?:jump|command) /m.test(settings) ? undefined : finalEndpoint(settings)
}

/** `root@192.0.2.11`, for messages. */
export function sshLabel({host, user}: SshTarget): string {
  return user === undefined ? host : `${user}@${host}`
}

/** The arguments that `ssh` and `ssh-copy-id` need to reach a target. */
function loginWords(target: SshTarget): string[] {
  const port = target.port === undefined ? [] : ['-p', String(target.port)]
  const key = target.identityFile === undefined ? [] : ['-i', target.identityFile]
  const jump = target.jump === undefined ? [] : ['-o', `ProxyCommand=${jumpOptions(target.jump).ProxyCommand}`]
  return [...jump, ...port, ...key, sshLabel(target)]
}

/** The command that asks about a target's host key and password once, and authorizes the user's key there. */
export function copyKeyCommand(target: SshTarget): Advice {
  return runOn('this-computer')`ssh-copy-id ${loginWords(target)}`
}

/**
 * The command that removes a host's key from `known_hosts`, which never has the user in a name.
 * @param stderr the error output of ssh, which has the real name behind an alias
 */
export function forgetKeyCommand({host, port = 22}: Pick<SshTarget, 'host' | 'port'>, stderr: string): Advice {
  const name = parseSshAddress(host).host
  return runOn('this-computer')`ssh-keygen -R ${changedHostKey(stderr) ?? (port === 22 ? name : `[${name}]:${port}`)}`
}

/** The hint for a failed connection to a node. Its command lets OpenSSH ask about an unknown host key. */
export function nodeSshHint(node: string, target: SshTarget): Prose {
  const test = runOn('this-computer')`ssh ${loginWords(target)} true`
  return prose`Try it: ${test}. To use another address, user, port or key, add it to the context: ssh: {user: root, identityFile: …, hosts: {${node}: ADDRESS}}`
}

/**
 * The command line for the node's shell that runs a command in a container. Quoted so that the arguments arrive unchanged. Only
 * root may call `pct`, so other users need sudo.
 */
export function containerLine(vmid: number, words: readonly string[], user = 'root'): string {
  return rootLine({user}, ['pct', 'exec', String(vmid), '--', ...words])
}

/**
 * Like `containerLine`, but the command gets these variables if the container has `env`, which an OCI image may
 * lack. The node tests that first, because exit code 127 would not tell whether the command has run.
 */
export function containerLineWithEnvironment(
  vmid: number,
  words: readonly string[],
  user = 'root',
  environment: readonly string[] = CONTAINER_ENVIRONMENT,
): string {
  // `env` would take such a program for a variable.
  if (words[0]?.includes('=') === true) return containerLine(vmid, words, user)

  const enter = containerLine(vmid, [], user)
  const hasEnv = `${enter} /usr/bin/env </dev/null >/dev/null 2>&1`
  const prependEnv = `set -- /usr/bin/env ${environment.join(' ')} "$@"`
  return shellLine(['sh', '-c', `${hasEnv} && ${prependEnv}; ${enter} "$@"`, 'sh', ...words])
}

/** Returns the line for the shell of a node that runs a command as root. */
export function rootLine({user}: Pick<SshTarget, 'user'>, words: readonly string[]): string {
  return shellLine([...(user === 'root' ? [] : ['sudo']), ...words])
}
