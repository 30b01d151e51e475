/** Runs programs as root on a host that is written `sudo://USER@HOST`. */

import {failure, type Failure} from '../../../domain/failure.js'
import {mapCommands, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import type {Token} from '../../../domain/text/command-line.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {addressOf, type RemoteHost} from './remote-host.js'

/** The variable that has the home folder of the SSH user. `HOME` is root's, so that root's files stay out of it. */
export const LOGIN_HOME = 'SSH_LOGIN_HOME'

/**
 * Shell script that runs "$@" as root. `$0` is the home folder of the SSH user. Unless root has Docker settings of its
 * own, Docker gets that user's registry logins and plugins. They are linked, because a build writes beside them.
 */
const AS_ROOT = `export ${LOGIN_HOME}="$0"
if [ -d "$0/.docker" ] && [ ! -e "$HOME/.docker/config.json" ]; then
  export DOCKER_CONFIG="$HOME/.docker/homelab-$SUDO_UID"
  if [ ! -L "$DOCKER_CONFIG/contexts" ]; then
    mkdir -p "$DOCKER_CONFIG"
    ln -s "$0/.docker/config.json" "$0/.docker/cli-plugins" "$0/.docker/contexts" "$DOCKER_CONFIG"
  fi 2>/dev/null
fi
exec "$@"`

/** The start of a remote command line that runs the rest of it as root. */
export const SUDO_PREFIX = `${shellLine(['sudo', '-n', '-H', 'sh', '-c', AS_ROOT])} "$HOME" `

/** sudo prints this before every command if the host's name is missing from /etc/hosts, as on many cloud images. */
export const SUDO_NOISE = /^sudo: unable to resolve host .*\n/m

/** The refusals of sudo and sudo-rs. */
const REFUSAL =
  /^sudo(?:-rs)?: (?:a password is required|interactive authentication is required|I'm sorry)|is not in the sudoers file|^Sorry, user \S+ (?:is not allowed|may not)/m
const NOT_INSTALLED = /\bsudo: (?:command )?not found|(?:command not found|Unknown command): sudo/

/** Returns a `permission` failure if sudo did not run the program whose error output this is. */
export function sudoFailure(host: RemoteHost, stderr: string): Failure | undefined {
  const {destination} = host
  if (NOT_INSTALLED.test(stderr)) {
    return failure('permission', `sudo is not installed on ${destination}`, {
      hint: prose`Install it as root, e.g. ${runOn('host', destination)`apt install sudo`}`,
    })
  }

  const refusal = stderr.split('\n').find((line) => REFUSAL.test(line))
  if (refusal === undefined) return undefined
  return failure('permission', `cannot become root on ${destination}: ${refusal}`, {hint: passwordlessAdvice(host)})
}

/** Says how a host's user gets sudo without a password, and what that grants. */
function passwordlessAdvice({destination}: RemoteHost): Prose {
  const allow = runOn(
    'host',
    destination,
  )`echo "$USER" ${'ALL=(ALL) NOPASSWD: ALL'} | sudo tee /etc/sudoers.d/zz-homelab`
  return prose`sudo must work without a password, which makes every program and SSH key of that user root there. To allow that, run as ${destination}: ${allow}`
}

/** Says how the autopilot becomes root on a host, or on this machine. */
export function rootAdvice(host: RemoteHost | undefined): Prose {
  if (host === undefined) return 'Run the autopilot as root'
  return prose`Write the host as sudo://${addressOf(host)} in the config file. ${passwordlessAdvice(host)}`
}

/** Like `runOn('host')`, for commands that need the rights which the autopilot has on that host. */
export function runOnHost(host: RemoteHost | undefined): ReturnType<typeof runOn> {
  const run = runOn('host', host?.destination)
  if (!host?.sudo) return run
  return (...parts) => mapCommands(run(...parts), (line) => ({...line, commands: line.commands.map(withSudo)}))
}

function withSudo(words: readonly Token[]): Token[] {
  // A Compose file may build its paths from these variables, and `~` stands for HOME.
  const keepUser = words[1] === 'compose' ? ['env', {syntax: 'HOME="$HOME" USER="$USER"'}] : []
  return ['sudo', ...keepUser, ...words]
}
