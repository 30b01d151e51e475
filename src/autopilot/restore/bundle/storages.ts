import {ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {nodeCommand, type NodeCommand} from '../../../domain/shell/node-commands.js'
import {homelab, type Advice} from '../../../domain/text/advice.js'
import type {Pve} from '../../../repositories/pve.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {Autopilot} from '../../core/autopilot.js'
import {asRoot} from '../../core/programs/guest-programs.js'
import type {BackupStorage} from './bundle.js'

/** The storage options that a new cluster needs to connect to a storage server. */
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

/**
 * Returns the Proxmox network storages that hold backups. The result has the fingerprints of their encryption keys, but
 * no secrets. Fails if the cluster cannot be reached.
 */
export function backupStorages(autopilot: Autopilot): ResultAsync<BackupStorage[], Failure> {
  return new ResultAsync(autopilot.cluster())
    .andThen((pve) => pve.repository(StorageRepository).list())
    .map((all) =>
      all
        .filter(({content, options}) => content.includes('backup') && options['server'] !== undefined)
        .toSorted((a, b) => a.storage.localeCompare(b.storage, 'en'))
        .map(({options, storage, type}) => ({
          storage,
          type,
          options: Object.fromEntries(
            OPTIONS.flatMap((option) => (options[option] === undefined ? [] : [[option, String(options[option])]])),
          ),
          ...defined({keyFingerprint: options['encryption-key']?.toString()}),
        })),
    )
}

/**
 * Adds the passwords and keys of Proxmox Backup Server storages, which can be read only over SSH. `missing` lists those
 * that could not be read.
 */
export async function withStorageSecrets(
  autopilot: Autopilot,
  storages: readonly BackupStorage[],
): Promise<{readonly storages: BackupStorage[]; readonly missing: string[]}> {
  const pve = (await autopilot.cluster()).unwrapOr(undefined)
  const completed: BackupStorage[] = []
  const missing: string[] = []
  for (const storage of storages) {
    const read = async (end: 'enc' | 'pw', passwordOrKey: string): Promise<string | undefined> => {
      const file = secretFile(storage.storage, end)
      const command = nodeCommand(end === 'pw' ? 'readStoragePassword' : 'readStorageKey', file)
      const text = pve && (await readOnNode(autopilot, pve, command))
      if (text === undefined) missing.push(`the ${passwordOrKey} of ${storage.storage}: copy ${file} from a node`)
      return text?.trim() || undefined
    }

    const password = storage.type === 'pbs' ? await read('pw', 'password') : undefined
    const encryptionKey = storage.keyFingerprint === undefined ? undefined : await read('enc', 'encryption key')
    completed.push({...storage, ...defined({password, encryptionKey})})
  }

  return {storages: completed, missing}
}

/**
 * Returns the command that adds a storage to a new cluster.
 * @param save stores a secret in a private file, and returns its path
 */
export function addCommand(
  {encryptionKey, options, password, storage, type}: BackupStorage,
  save: (name: string, text: string) => string,
): Advice {
  const words = [
    ...OPTIONS.flatMap((option) => (options[option] === undefined ? [] : [`--${option}`, options[option]])),
    ...(type === 'pbs' ? [] : ['--content', 'backup']),
    ...(encryptionKey === undefined ? [] : ['--encryption-key-file', save(`${storage}.enc`, encryptionKey)]),
  ]
  if (password === undefined) return homelab`proxmox storage add ${type} ${storage} ${words}`
  return homelab`proxmox storage add ${type} ${storage} ${words} --password-stdin < ${save(`${storage}.pw`, password)}`
}

const secretFile = (storage: string, end: string): string => `/etc/pve/priv/storage/${storage}.${end}`

/**
 * Reads a file in /etc/pve from any online node. Returns an empty string if it does not exist, and undefined if it
 * cannot be read.
 */
async function readOnNode(autopilot: Autopilot, pve: Pve, command: NodeCommand): Promise<string | undefined> {
  const {nodes} = (await pve.repository(Inventory).resources('node')).unwrapOr({nodes: []})
  for (const {node, status} of nodes) {
    const target = status === 'online' ? await autopilot.installation.nodeRoute(pve, node) : undefined
    if (target?.isOk() !== true) continue

    const printed = await autopilot.programs.run(asRoot(target.value, command))
    if (printed.isOk()) return printed.value
  }

  return undefined
}
