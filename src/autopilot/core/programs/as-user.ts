/** Command prefixes that give up root's rights. Each replaces itself with the command that follows it. */

import {shellScript} from '../../../domain/shell/script.js'
import withoutTerminal from './without-terminal.sh'

export const WITHOUT_TERMINAL = ['sh', '-c', shellScript([withoutTerminal]), 'sh']

/**
 * Returns the prefix with which root runs a command as another user, without its groups, capabilities and environment.
 * @param user `UID:GID`
 * @param directory the working directory. The user may be unable to read root's.
 */
export function asUser(user: string, directory: '.' | '/' = '/'): string[] {
  const [uid, gid] = user.split(':')
  const enter = directory === '.' ? '' : 'cd / && '
  const clean = ['sh', '-c', `${enter}exec env -i PATH="$PATH" LC_ALL=C "$@"`, 'sh']
  return [...clean, 'setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--no-new-privs']
}
