/** Runs programs as root on a host that is written `sudo://USER@HOST`. */

import {failure, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {mapCommands, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import type {Token} from '../../../domain/text/command-line.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import asRoot from './as-root.sh'
import {addressOf, type RemoteHost} from './remote-host.js'
import {isSudoMissing, sudoRefusal} from './sudo-messages.js'

/** The variable in which as-root.sh keeps the SSH user's home folder. `HOME` is root's, so root's files stay out of it. */
export const LOGIN_HOME = 'SSH_LOGIN_HOME'

/** The start of a remote command line that runs the rest of it as root. */
export const SUDO_PREFIX = `${shellLine(['sudo', '-n', '-H', 'sh', '-c', shellScript([asRoot])])} "$HOME" `

/** Returns a `permission` failure if sudo did not run the program whose error output this is. */
export function sudoFailure(host: RemoteHost, stderr: string): Failure | undefined {
  const {destination} = host
  if (isSudoMissing(stderr)) {
    return failure('permission', `sudo is not installed on ${destination}`, {
      hint: prose`Install it as root, e.g. ${runOn('host', destination)`apt install sudo`}`,
    })
  }

  const refusal = sudoRefusal(stderr)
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
