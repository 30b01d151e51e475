import os from 'node:os'
import path from 'node:path'
import {trimmedLines} from '../../domain/text/lines.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {smallText} from '../recovery/passwords.js'
import type {Programs} from '../programs/program.js'
import type {BackupSettings} from '../settings/settings.js'

const FILE = 'ssh-config'
const HOSTS = 'ssh-known-hosts'
/** Default SSH keys give access to much more than the backups, so the kit never contains them. */
const GENERAL_KEY = /\/id_(?:dsa|ecdsa|ed25519|rsa|xmss)(?:_sk)?$/
/** `sftp:ann@attic:/lab` or `sftp://ann@attic:22//lab` */
const ADDRESS = /^sftp:(\/\/)?((?:([^/@]*)@)?(\[[^\]]+\]|[^/:]+))(?::(\d+))?/

interface SshInKit {
  readonly files: readonly {readonly name: string; readonly text: string}[]
  readonly steps: readonly {readonly why: string; readonly command: string}[]
  readonly missing: readonly string[]
}

/** Returns the SSH settings, keys and host keys that a new machine needs for the SFTP repositories. */
export async function sshInKit(
  destinations: readonly {readonly name: string; readonly backup: BackupSettings}[],
  programs: Programs,
): Promise<SshInKit> {
  const found = await Promise.all(
    destinations.map(async ({backup, name}) => {
      const [, isUrl, login, user, host = '', typed] = ADDRESS.exec(backup.repository ?? '') ?? []
      if (login === undefined) return []
      const port = isUrl ? typed : undefined
      const words = [...(port === undefined ? [] : ['-p', port]), login]
      const known: Record<string, string> = {
        hostname: host.replaceAll(/[[\]]/g, ''),
        port: port ?? '22',
        ...(user && {user}),
      }
      const valuesOf = await settingsOf(words, programs)
      const own = ['hostname', 'port', 'proxyjump', 'user'].flatMap((key) =>
        valuesOf(key).flatMap((value) => (value === known[key] ? [] : `${key} ${value}`)),
      )
      const general = (await settingsOf(['any-other-host.invalid'], programs))('identityfile')
      const [text] = valuesOf('identityfile').flatMap((file) =>
        GENERAL_KEY.test(file) || general.includes(file) ? [] : (smallText(atHome(file)) ?? []),
      )
      const key = text === undefined ? undefined : {name: `${name}.key`, text}
      if (key !== undefined) own.push(`identityfile ~/.ssh/${key.name}`)
      return {
        ...{key, hosts: await hostKeys(valuesOf, programs)},
        settings: own.length === 0 ? [] : [`Host ${known['hostname']}`, ...own.map((line) => `  ${line}`)],
        step: {
          why: `Let this computer log in to ${name}`,
          command: key ? `install -D -m 600 ${key.name} ~/.ssh/${key.name}` : shellLine(['ssh-copy-id', ...words]),
        },
        missing: key
          ? []
          : `an SSH key for ${name}: without a password there, its owner has to accept a new key. To print one, give ${host} a key of its own: IdentityFile in ~/.ssh/config`,
      }
    }),
  )
  const all = found.flat()
  const added = [
    {name: FILE, why: 'Add the SSH settings', to: 'config', lines: all.flatMap(({settings}) => settings)},
    {name: HOSTS, why: 'Add the SSH host keys', to: 'known_hosts', lines: all.flatMap(({hosts}) => hosts)},
  ].filter(({lines}) => lines.length > 0)
  return {
    files: [
      ...added.map(({lines, name}) => ({name, text: `${lines.join('\n')}\n`})),
      ...all.flatMap(({key}) => key ?? []),
    ],
    steps: [
      ...added.map(({name, to, why}) => ({why, command: `install -d -m 700 ~/.ssh && cat ${name} >>~/.ssh/${to}`})),
      ...all.map(({step}) => step),
    ],
    missing: all.flatMap(({missing}) => missing),
  }
}

type SshSettings = (key: string) => string[]

/** Returns the settings of SSH for a host. */
async function settingsOf(words: readonly string[], programs: Programs): Promise<SshSettings> {
  const args = ['-G', '-T', ...words.map((word) => word.replaceAll(/[[\]]/g, ''))]
  const lines = trimmedLines((await programs.run({command: 'ssh', args})).unwrapOr(''))
  return (key) => lines.flatMap((line) => (line.startsWith(`${key} `) ? line.slice(key.length + 1) : []))
}

/** Returns a host's lines in known_hosts. */
async function hostKeys(valuesOf: SshSettings, programs: Programs): Promise<string[]> {
  const [[host = ''], [port], [files = '']] = [valuesOf('hostname'), valuesOf('port'), valuesOf('userknownhostsfile')]
  const [name = port === '22' ? host : `[${host}]:${port}`] = valuesOf('hostkeyalias')
  const args = ['-F', name, '-f', atHome(files.split(' ')[0] ?? '')]
  const found = await programs.run({command: 'ssh-keygen', args})
  return trimmedLines(found.unwrapOr('')).filter((line) => !line.startsWith('#'))
}

/** ssh takes the home folder from the account, not from HOME. */
const atHome = (file: string): string =>
  file.startsWith('~/') ? path.join(os.userInfo().homedir, file.slice(2)) : file
