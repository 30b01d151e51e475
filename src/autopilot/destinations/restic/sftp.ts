import {compact} from '../../../domain/compact.js'
import {sftpServer} from '../../../domain/shell/ssh-address.js'
import {sshLabel} from '../../../domain/shell/ssh-command.js'
import {UNATTENDED_SSH} from '../../core/programs/remote-host.js'

/** The minor version from which restic is given the option `sftp.args`. */
export const SFTP_ARGS_SINCE = 17

const SSH_OPTIONS = UNATTENDED_SSH.join(' ')
/** Matches a `USER@HOST` that needs no quoting or decoding. */
const PLAIN_DESTINATION = /^(?:\w[\w.@-]*@)?[\w:][\w.:-]*$/

export function isSftp(address: string): boolean {
  return address.startsWith('sftp:')
}

/**
 * Returns the options that pass `UNATTENDED_SSH` to restic's ssh. An old restic takes only one whole command for
 * all repositories, so it gets none for a copy between two servers, or for an unusual name.
 * @param addresses the `sftp:` repositories of one restic command
 * @param hasSftpArgs true if restic knows the option `sftp.args`
 */
export function sftpOptions(addresses: readonly string[], hasSftpArgs: boolean): string[] {
  if (hasSftpArgs) return [`--option=sftp.args=${SSH_OPTIONS}`]

  const [command, ...others] = new Set(addresses.map((address) => sshCommand(address)))
  return command === undefined || others.length > 0 ? [] : [`--option=sftp.command=${command}`]
}

function sshCommand(address: string): string | undefined {
  const server = sftpServer(address)
  if (server === undefined || !PLAIN_DESTINATION.test(sshLabel(server))) return undefined

  const port = server.port === undefined ? undefined : `-p ${server.port}`
  return compact(['ssh', sshLabel(server), port, SSH_OPTIONS, '-s sftp']).join(' ')
}
