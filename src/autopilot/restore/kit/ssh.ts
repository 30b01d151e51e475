import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {sftpServer} from '../../../domain/shell/ssh-address.js'
import {finalEndpoint, settingValues, sshLabel} from '../../../domain/shell/ssh-command.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {expandSshPath, trustedHostKeys} from '../../core/programs/known-hosts.js'
import type {Programs} from '../../core/programs/program.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {smallText} from './access.js'
import type {KitAccess} from './file.js'

/**
 * Matches default SSH key names. Such keys give access to much more than the backups, so the recovery kit never
 * contains them.
 */
const GENERAL_KEY = /\/id_(?:dsa|ecdsa|ed25519|rsa|xmss)(?:_sk)?$/

/** The SSH settings and keys that a new machine needs to log in to an SFTP repository. */
type SshAccess = NonNullable<KitAccess['ssh']>

/** Returns the file name of a destination's SSH key, relative to ~/.ssh. */
export const sshKeyName = (destination: string): string => `${destination}.key`

/**
 * Returns the SSH settings, key and host keys of an SFTP repository; undefined for other destinations. Without a key,
 * `missing` has the `keyAdvice`.
 */
export async function sshInKit(
  {backup, name}: DestinationSettings,
  programs: Programs,
): Promise<{readonly ssh: SshAccess; readonly missing: readonly string[]; readonly keyAdvice: string} | undefined> {
  const server = sftpServer(backup.repository ?? '')
  if (server === undefined) return undefined

  const {host, port, user} = server
  const words = [...(port === undefined ? [] : ['-p', String(port)]), sshLabel(server)]
  const known: Record<string, string> = {hostname: host, port: String(port ?? 22), ...(user && {user})}
  const settings = await settingsOf(words, programs)
  const own = ['hostname', 'port', 'proxyjump', 'user'].flatMap((key) =>
    settingValues(settings, key)
      .filter((value) => value !== known[key])
      .map((value) => `${key} ${value}`),
  )
  const general = settingValues(await settingsOf(['any-other-host.invalid'], programs), 'identityfile')
  const keyFiles = settingValues(settings, 'identityfile').filter(
    (file) => !GENERAL_KEY.test(file) && !general.includes(file),
  )
  const [key] = compact(keyFiles.map((file) => smallText(expandSshPath(file))))
  if (key !== undefined) own.push(`identityfile ~/.ssh/${sshKeyName(name)}`)

  const config = own.length === 0 ? [] : [`Host ${host}`, ...own.map((line) => `  ${line}`)]
  const textOf = (lines: readonly string[]) => (lines.length === 0 ? undefined : `${lines.join('\n')}\n`)
  const keyAdvice = `an SSH key for ${name}. To recover without that key, first run on the new machine: ${shellLine(['ssh-copy-id', ...words])}. To include a key in the recovery kit, give ${host} its own IdentityFile in ~/.ssh/config`
  return {
    ssh: defined({config: textOf(config), known_hosts: textOf(await hostKeys(settings, programs)), key}),
    missing: key === undefined ? [keyAdvice] : [],
    keyAdvice,
  }
}

/** Returns the effective OpenSSH settings for a host, as `ssh -G` prints them; empty if ssh fails. */
async function settingsOf(words: readonly string[], programs: Programs): Promise<string> {
  return (await programs.run({command: 'ssh', args: ['-G', '-T', ...words]})).unwrapOr('')
}

/** Returns a host's lines for known_hosts. */
async function hostKeys(settings: string, programs: Programs): Promise<string[]> {
  const endpoint = finalEndpoint(settings)
  return endpoint === undefined ? [] : trustedHostKeys(endpoint, settings, programs).unwrapOr([])
}
