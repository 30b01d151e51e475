import {shellLine} from '../text/shell-words.js'

/** SSH settings. Absent values come from OpenSSH's configuration; the default user is root. */
export interface SshSettings {
  readonly user?: string
  readonly port?: number
  readonly identityFile?: string
  /** Host name or address of each node, if it differs from the name in the cluster. */
  readonly hosts?: Readonly<Record<string, string>>
}

/** Target of an SSH connection. Absent values come from OpenSSH's configuration. */
export interface SshTarget {
  readonly host: string
  readonly user?: string
  readonly port?: number
  readonly identityFile?: string
}

export interface SshOptions {
  /** True: request a terminal on the node; absent: ssh decides. */
  readonly tty?: boolean
  /** Never prompt: fail if a password or the confirmation of a host key would be needed. */
  readonly batch?: boolean
  /** Print only errors, and not e.g. that the connection was closed. */
  readonly isQuiet?: boolean
  /** Arguments of the user for ssh itself, which follow the host: options and a command. The host must not look like an option then. */
  readonly more?: readonly string[]
}

/** Connection timeout in seconds. By default, ssh waits for minutes. */
const CONNECT_TIMEOUT = 10

/** Arguments of `ssh`, without the command to run. Checking host keys is never switched off. */
export function sshArguments(
  {host, user, port, identityFile}: SshTarget,
  {tty, batch = false, isQuiet = false, more}: SshOptions = {},
): string[] {
  // ssh uses the first value of an option, so ours would override the user's.
  const hasTimeout = more?.some((word) => /^(?:-o)?\s*ConnectTimeout\b/i.test(word)) ?? false
  return [
    ...(tty === undefined ? [] : [tty ? '-t' : '-T']),
    ...(batch ? ['-o', 'BatchMode=yes'] : []),
    ...(isQuiet ? ['-o', 'LogLevel=ERROR'] : []),
    ...(hasTimeout ? [] : ['-o', `ConnectTimeout=${CONNECT_TIMEOUT}`]),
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

/** True if arguments for ssh set the user. Options end at the remote command, so `ls -l` does not count. */
export function setsUser(words: readonly string[]): boolean {
  const remaining = [...words]
  while (/^-[^-]/.test(remaining[0] ?? '')) {
    const [, option, attached] = OPTION_WITH_VALUE.exec(remaining.shift() ?? '') ?? []
    const value = attached === '' ? remaining.shift() : attached
    if (option === 'l' || (option === 'o' && /^\s*User\b/i.test(value ?? ''))) return true
  }

  return false
}

/** The host and TCP port that ssh connects to. */
export interface SshEndpoint {
  readonly host: string
  readonly port: number
}

/** Reads the endpoint from the output of `ssh -G`; undefined if it has none, or if ssh connects through a proxy. */
export function directEndpoint(settings: string): SshEndpoint | undefined {
  const host = /^hostname (\S+)/m.exec(settings)?.[1]
  const port = /^port (\d+)/m.exec(settings)?.[1]
  if (host === undefined || port === undefined || /^proxy(?:jump|command) /m.test(settings)) return undefined
  return {host, port: Number(port)}
}

/** `root@192.0.2.11`, for messages. */
export function sshLabel({host, user}: SshTarget): string {
  return user === undefined ? host : `${user}@${host}`
}

/**
 * The command line for the node's shell that runs a command in a container. Quoted so that the arguments arrive unchanged. Only
 * root may call `pct`, so other users need sudo.
 */
export function containerLine(vmid: number, words: readonly string[], user = 'root'): string {
  return rootLine({user}, ['pct', 'exec', String(vmid), '--', ...words])
}

/** Returns the line for the shell of a node that runs a command as root. */
export function rootLine({user}: Pick<SshTarget, 'user'>, words: readonly string[]): string {
  return shellLine([...(user === 'root' ? [] : ['sudo']), ...words])
}
