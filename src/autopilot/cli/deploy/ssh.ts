import {errAsync, okAsync, type ResultAsync} from 'neverthrow'

import type {ProcessEnd} from '../../../cli/process/run.js'
import type {Ssh} from '../../../cli/shell/ssh.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {SshTarget} from '../../../domain/shell/ssh-command.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {hostOf} from '../../programs/program.js'
import type {AutopilotSettings} from '../../settings/settings.js'

const KEY = /^(?:ssh|ecdsa)-[\w@.-]+ [\w+/=]+/

/** Adds a line to the keys that a host accepts, and prints the host's own keys. The last line may have no end. */
const ACCEPT = `umask 077; mkdir -p ~/.ssh && cd ~/.ssh && touch authorized_keys || exit 1
grep -qxF "$1" authorized_keys || { [ -z "$(tail -c 1 authorized_keys)" ] || echo >>authorized_keys; echo "$1" >>authorized_keys; } || exit 1
cat /etc/ssh/ssh_host_*_key.pub`
/** Removes it. All other keys stay, also if the file cannot be read. It is written in place, because on Proxmox VE nodes it is a link. */
const FORGET = `cd ~/.ssh 2>/dev/null && [ -f authorized_keys ] && grep -q " $1$" authorized_keys || exit 0
kept=$(grep -v " $1$" authorized_keys); [ $? -le 1 ] || exit 1
cp -p authorized_keys authorized_keys.homelab && printf '%s\\n' "$kept" >authorized_keys && rm authorized_keys.homelab`

/** A host that the autopilot logs in to, as this computer's ssh knows it. */
export interface ReachedHost {
  /** `root@docker1`, or a name from the configuration of OpenSSH. */
  readonly label: string
  readonly target: SshTarget
}

/** The hosts that an autopilot file names. */
export function hostsOf({copies, services}: Pick<AutopilotSettings, 'copies' | 'services'>): readonly ReachedHost[] {
  const named = services.flatMap(({host, update}) => [host ?? [], update?.host ?? []].flat())
  const stores = copies.flatMap(({backup}) => {
    const [, destination] = /^sftp:(?:\/\/)?([^:/]+)/.exec(backup.repository ?? '') ?? []
    return destination === undefined ? [] : [hostOf(destination)]
  })
  const all = [...named, ...stores].map(({destination, identityFile, port}): ReachedHost => {
    const target = {
      host: destination,
      ...(port !== undefined && {port}),
      ...(identityFile !== undefined && {identityFile}),
    }
    return {label: destination, target}
  })
  return all.filter((one, index) => all.findIndex(({label}) => label === one.label) === index)
}

/** What the container has to know about a host: the lines for its `config` and `known_hosts`. */
export interface KnownHost {
  readonly config: string
  readonly keys: string
}

/**
 * Lets the autopilot log in to a host. This computer's ssh makes the connection, so the host's keys come from a host that it trusts.
 * @param key public key of the container
 */
export function acceptOn({label, target}: ReachedHost, key: string, ssh: Ssh): ResultAsync<KnownHost, Failure> {
  return ssh
    .settingsOf(target.host)
    .andThen(outputOf)
    .andThen((settings) =>
      remotely(ssh, target, ACCEPT, key).map((printed) => {
        const setting = (name: string): string => new RegExp(`^${name} (\\S+)$`, 'm').exec(settings)?.[1] ?? ''
        const [host, port] = [setting('hostname'), String(target.port ?? setting('port'))]
        const address = port === '22' ? host : `[${host}]:${port}`
        const keys = printed.split('\n').flatMap((line) => KEY.exec(line)?.[0] ?? [])
        const alias = target.host.replace(/^.*@/, '')
        return {
          config: `Host ${alias}\n  HostName ${host}\n  Port ${port}\n  User ${setting('user')}\n`,
          keys: keys.map((one) => `${address} ${one}\n`).join(''),
        }
      }),
    )
    .mapErr((failed) => ({...failed, message: `${label}: ${failed.message}`}))
}

/** @param comment the comment of the key */
export function forgetOn({target}: ReachedHost, comment: string, ssh: Ssh): ResultAsync<string, Failure> {
  return remotely(ssh, target, FORGET, comment)
}

function remotely(ssh: Ssh, target: SshTarget, script: string, word: string): ResultAsync<string, Failure> {
  const line = shellLine(['/bin/sh', '-c', script, 'sh', word])
  return ssh
    .run(target, {line, tty: false, batch: true, stdin: 'none', stdout: 'keep', stderr: 'keep'})
    .andThen(outputOf)
}

function outputOf({exitCode, stderr, stdout}: ProcessEnd): ResultAsync<string, Failure> {
  return exitCode === 0
    ? okAsync(Buffer.from(stdout).toString('utf8'))
    : errAsync(failure('unreachable', Buffer.from(stderr).toString('utf8').trim() || `ssh ended with ${exitCode}`))
}
