import {err} from 'neverthrow'
import {Inventory} from '../../services/lookup/inventory.js'
import {NodeSshService} from '../../services/node/ssh.js'
import {shellLine, shellWord} from '../../domain/text/shell-words.js'
import type {Pve} from '../../repositories/pve.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import type {Autopilot} from '../autopilot.js'
import {asRoot} from '../programs/guest-programs.js'

/** The options of storages on servers that a new cluster needs; each is also a flag. */
const OPTIONS = [
  'server',
  'port',
  'datastore',
  'namespace',
  'export',
  'share',
  'subdir',
  'domain',
  'username',
  'fingerprint',
] as const
/** $1: the file with a key or password */
const PRINT = 'cat "$1" 2>/dev/null || test ! -e "$1"'

interface StoragesInKit {
  readonly files: readonly {readonly name: string; readonly text: string}[]
  readonly steps: readonly {readonly why: string; readonly command: string}[]
  /** The fingerprints of the encryption keys among the files, by their storage. */
  readonly keys: Readonly<Record<string, string>>
  /** Keys and passwords that could not be read. */
  readonly missing: readonly string[]
}

/** Returns what a new cluster needs to see the backups on servers, with the keys that only the lost nodes had. */
export async function storagesInKit(autopilot: Autopilot): Promise<StoragesInKit> {
  const pve = await autopilot.cluster()
  const all = pve.isErr() ? err(pve.error) : await pve.value.repository(StorageRepository).list()
  if (all.isErr())
    return {files: [], keys: {}, steps: [], missing: [`the storages of the cluster: ${all.error.message}`]}
  const used = all.value.filter(({content, options}) => content.includes('backup') && options['server'] !== undefined)
  const found = await Promise.all(
    used.map(async (storage) => {
      const {options, storage: name, type} = storage
      const read = async (end: string) =>
        type === 'pbs' && pve.isOk() ? readOnNode(autopilot, pve.value, secretFile(name, end)) : ''
      const [password, saved] = [await read('pw'), await read('enc')]
      const key = saved ?? (options['encryption-key'] === undefined ? '' : undefined)
      const secrets = [
        {what: 'password', end: 'pw', text: password},
        {what: 'encryption key', end: 'enc', text: key},
      ]
      const flags = OPTIONS.flatMap((option) =>
        options[option] === undefined ? [] : [`--${option}`, String(options[option])],
      )
      const command = shellLine([
        'homelab',
        'proxmox',
        'storage',
        'add',
        type,
        name,
        ...flags,
        ...(type === 'pbs' ? [] : ['--content', 'backup']),
        ...(key === '' ? [] : ['--encryption-key-file', `${name}.enc`]),
      ])
      return {
        files: secrets.flatMap(({end, text}) => (text ? {name: `${name}.${end}`, text} : [])),
        keys: key ? [[name, String(options['encryption-key'])] as const] : [],
        missing: secrets.flatMap(({end, text, what}) =>
          text === undefined ? `the ${what} of ${name}: copy ${secretFile(name, end)} from a node` : [],
        ),
        step: {
          why: `Add the storage ${name}`,
          command: password ? `${command} --password-stdin <${shellWord(`${name}.pw`)}` : command,
        },
      }
    }),
  )
  return {
    files: found.flatMap(({files}) => files),
    keys: Object.fromEntries(found.flatMap(({keys}) => keys)),
    missing: found.flatMap(({missing}) => missing),
    steps: found.map(({step}) => step),
  }
}

const secretFile = (storage: string, end: string): string => `/etc/pve/priv/storage/${storage}.${end}`

/** Returns a file that all nodes have; empty if there is none, undefined if it cannot be read. */
async function readOnNode(autopilot: Autopilot, pve: Pve, file: string): Promise<string | undefined> {
  const ssh = new NodeSshService(pve, await autopilot.installation.ssh())
  const {nodes} = (await pve.repository(Inventory).resources('node')).unwrapOr({nodes: []})
  for (const {node, status} of nodes) {
    const target = status === 'online' ? await ssh.target(node) : undefined
    if (target?.isOk() !== true) continue
    const printed = await autopilot.programs.run(asRoot(target.value, ['sh', '-c', PRINT, 'sh', file]))
    if (printed.isOk()) return printed.value
  }

  return undefined
}
