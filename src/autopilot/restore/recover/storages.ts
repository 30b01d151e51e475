import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {isMasked} from '../../../domain/resource/masks.js'
import {splitList, type Settings} from '../../../domain/resource/settings.js'
import {prose} from '../../../domain/text/advice.js'
import {Secret} from '../../../domain/text/secret.js'
import type {Pve} from '../../../repositories/pve.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import type {BackupStorage, Bundle} from '../bundle/bundle.js'
import {distinct} from './cluster/mapping.js'
import {readSaved, savedSettingsOf} from './cluster/saved.js'
import type {NameMapping, Note} from './cluster/types.js'

/**
 * Storage options that are not copied to the new cluster as they are. For example, Proxmox VE sets `shared` itself for
 * network storages, and rejects it in a request.
 */
const UNPORTABLE: ReadonlySet<string> = new Set(['disable', 'nodes', 'shared', 'type'])

/**
 * Returns the backup storages that are in the recovery bundle but not yet in the new cluster. Their backups cannot be
 * listed until they are added. Fails if the cluster's storages cannot be listed.
 */
export function missingStorages(pve: Pve, {storages}: Bundle): ResultAsync<BackupStorage[], Failure> {
  return pve
    .repository(StorageRepository)
    .list()
    .map((present) => storages.filter(({storage}) => !present.some((other) => other.storage === storage)))
}

/** Returns a warning for each password or encryption key that is needed to add a Proxmox Backup Server, but unknown. */
export function missingSecrets(storages: readonly BackupStorage[]): Note[] {
  return storages.flatMap(({command, encryptionKey, keyFingerprint, password, storage, type}) => {
    const note = (secret: string, flag: string): Note => ({
      subject: `storage ${storage}`,
      message: `its ${secret} is in neither the recovery kit nor the bundle, so its backups cannot be read`,
      hint: prose`Add the storage yourself, with the flag ${flag}: ${command}`,
    })
    const notes: Note[] = []
    if (type === 'pbs' && password === undefined) notes.push(note('password', '--password-stdin'))
    if (keyFingerprint !== undefined && encryptionKey === undefined) {
      notes.push(note('encryption key', '--encryption-key-file FILE'))
    }

    return notes
  })
}

/** Adds the missing storages with their passwords and keys, which the cluster export lacks. Returns a note for each failure. */
export function addStorages(pve: Pve, bundle: Bundle, mapping: readonly NameMapping[]): ResultAsync<Note[], Failure> {
  return safeTry(async function* () {
    const notes: Note[] = []
    const {saved} = yield* readSaved(bundle.exportFiles)
    for (const missing of yield* missingStorages(pve, bundle)) {
      // Without its key, the storage would accept new backups and store them unencrypted.
      if (missing.keyFingerprint !== undefined && missing.encryptionKey === undefined) continue

      const {encryptionKey, options, password, storage, type} = missing
      const settings = savedSettingsOf(saved, 'storage', storage)
      const nodes = newNodes(settings, mapping)
      const add = (exported: Record<string, string>) =>
        pve.repository(StorageRepository).add(storage, type, {
          content: 'backup',
          ...exported,
          ...options,
          ...(nodes !== '' && {nodes}),
          ...(password !== undefined && {password: new Secret(password)}),
          ...(encryptionKey !== undefined && {'encryption-key': new Secret(encryptionKey)}),
        })
      // If the new Proxmox VE release rejects the storage's old options, add the storage without them, so that its
      // backups are accessible. The recovery report lists the difference.
      const added = await add(exportedOptions(settings)).orElse(() => add({}))
      if (added.isErr()) notes.push({subject: `storage ${storage}`, message: added.error.message})
    }

    return ok(notes)
  })
}

/**
 * Translates a storage's `nodes` option to the node names of the new cluster. Empty if the storage was not limited to
 * certain nodes.
 */
function newNodes(settings: Settings | undefined, mapping: readonly NameMapping[]): string {
  const renamed = (name: string): string => mapping.find(({from, kind}) => kind === 'node' && from === name)?.to ?? name
  return distinct(splitList(settings?.['nodes']).map((name) => renamed(name))).join(',')
}

/**
 * Returns the options that a storage had in the old cluster. They must be set at the moment the storage is recreated,
 * because later recovery steps never change a storage that already exists.
 */
function exportedOptions(settings: Settings = {}): Record<string, string> {
  const usable = Object.entries(settings).filter(([key, value]) => !UNPORTABLE.has(key) && !isMasked(value))
  return Object.fromEntries(usable.map(([key, value]) => [key, String(value)]))
}
