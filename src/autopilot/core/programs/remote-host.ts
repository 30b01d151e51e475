import {defined} from '../../../domain/defined.js'
import {bracketedDestination, parseSshAddress, type SshAddress} from '../../../domain/shell/ssh-address.js'
import {COMMAND_LOGIN, jumpOptions, sshLabel, type JumpHost} from '../../../domain/shell/ssh-command.js'

/** A remote host that is reached with OpenSSH. */
export interface RemoteHost {
  /** The SSH destination: `root@pve1`, or a host alias from the OpenSSH configuration. */
  readonly destination: string
  readonly port?: number
  readonly identityFile?: string
  /** Only for cluster nodes, whose route comes from `Installation.nodeRoute`. */
  readonly jump?: JumpHost
  /** Runs every program there through sudo. It is not part of the host's address. */
  readonly sudo?: true
}

/**
 * Parses the SSH destination of a host.
 * @param text e.g. `root@pve1`, `ssh://root@[fd00::10]:22` or `sudo://ops@apps`
 */
export function hostOf(text: string): RemoteHost {
  const host = remoteHost(parseSshAddress(text.replace(/^(?:ssh|sudo):\/\//, '')))
  return text.startsWith('sudo://') ? {...host, sudo: true} : host
}

/** Returns the host that ssh reaches at an address. */
export function remoteHost(address: SshAddress): RemoteHost {
  return {destination: sshLabel(address), ...defined({port: address.port})}
}

/** Returns the address under which a host is recorded in backups: its SSH destination and port, or `localhost`. */
export function addressOf(host: RemoteHost | undefined): string {
  if (host === undefined) return 'localhost'
  if (host.port === undefined) return host.destination
  return `${bracketedDestination(parseSshAddress(host.destination))}:${host.port}`
}

/** Returns a host as the config file and `--host` write it. */
export function hostSetting(host: RemoteHost): string {
  return (host.sudo ? 'sudo://' : '') + addressOf(host)
}

/**
 * The options of every ssh that logs in for the autopilot. Without a terminal, ssh would answer a password prompt with
 * empty passwords, for which servers ban the address. A forwarded agent would let a compromised host log in to the others.
 */
export const UNATTENDED_SSH: readonly string[] = Object.entries({
  BatchMode: 'yes',
  ForwardAgent: 'no',
  ForwardX11: 'no',
  ...COMMAND_LOGIN,
}).map(([name, value]) => `-o${name}=${value}`)

/**
 * Returns the options of `ssh` for a host's key, port and jump host.
 * @param batch true if the login at the jump host must not prompt
 */
export function sshOptions({identityFile, jump, port}: RemoteHost, {batch = false} = {}): string[] {
  return [
    ...(jump === undefined ? [] : ['-o', `ProxyCommand=${jumpOptions(jump, {batch}).ProxyCommand}`]),
    ...(identityFile === undefined ? [] : ['-i', identityFile]),
    ...(port === undefined ? [] : ['-p', String(port)]),
  ]
}
