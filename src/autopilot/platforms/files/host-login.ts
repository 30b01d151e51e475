import type {Prose} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import {hostOf, hostSetting} from '../../core/programs/remote-host.js'

/** Shell command that succeeds if the user's Docker is rootless. Root would not see its containers. */
export const IS_ROOTLESS = `docker info --format '{{.SecurityOptions}}' 2>/dev/null | grep -q rootless`

const CAN_USE_SUDO = `[ "$(id -u)" != 0 ] && ! ${IS_ROOTLESS} && sudo -n true && echo sudo`

/**
 * Returns the `host` setting for a new service: with `sudo://` if the user is not root, sudo needs no password and
 * Docker is not rootless. An address with a scheme stays as it is, so `ssh://` declines sudo.
 */
export async function chooseLogin(typed: string, programs: Programs, onChosen: (note: Prose) => void): Promise<string> {
  if (typed === 'localhost' || typed.includes('://') || typed.startsWith('root@')) return typed

  const host = hostOf(typed)
  // The next step reports a host that cannot be reached.
  const answer = (await programs.run({command: 'sh', args: ['-c', CAN_USE_SUDO], host})).unwrapOr('')
  if (answer.trim() !== 'sudo') return typed

  const setting = hostSetting({...host, sudo: true})
  onChosen(`using ${setting}, which runs commands there as root. To decline, write the host as ssh://${typed}`)
  return setting
}
