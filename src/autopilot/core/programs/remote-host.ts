import {jumpOptions, type JumpHost} from '../../../domain/shell/ssh-command.js'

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
 * @param text e.g. `root@pve1`, `ssh://root@pve1:22` or `sudo://ops@apps`
 */
export function hostOf(text: string): RemoteHost {
  const [, destination = text, port] = /^(?:(?:ssh|sudo):\/\/)?(.*?)(?::(\d+))?$/.exec(text) ?? []
  return {destination, ...(port !== undefined && {port: Number(port)}), ...(text.startsWith('sudo://') && {sudo: true})}
}

/** Returns the address under which a host is recorded in backups: its SSH destination and port, or `localhost`. */
export function addressOf(host: RemoteHost | undefined): string {
  return host === undefined ? 'localhost' : `${host.destination}${host.port === undefined ? '' : `:${host.port}`}`
}

/** Returns a host as the config file and `--host` write it. */
export function hostSetting(host: RemoteHost): string {
  return (host.sudo ? 'sudo://' : '') + addressOf(host)
}

/**
 * The options of every ssh that logs in for the autopilot. Without a terminal, ssh would answer a password prompt with
 * empty passwords, for which servers ban the address. A forwarded agent would let a compromised host log in to the others.
 */
export const UNATTENDED_SSH: readonly string[] = ['-oBatchMode=yes', '-oForwardAgent=no']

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
