import {err, ok, type Result} from 'neverthrow'
import type {BackupSettings} from '../settings/settings.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {Pve} from '../../repositories/pve.js'
import {StorageRepository} from '../../repositories/storage/storages.js'

/**
 * Returns the storage for the backups of a guest. The settings are tried in this order: the backup server, the path, the name of
 * a storage, and the path of the folder for files (`root`).
 */
export async function backupStorage(
  pve: Pve,
  settings: BackupSettings,
  guest: Pick<Guest, 'node'> | undefined,
): Promise<Result<string, Failure>> {
  const node = guest?.node ?? ''
  const {nodePaths, path, root, server, storage} = settings
  if (server === undefined && path === undefined && storage !== undefined && nodePaths[node] === undefined)
    return ok(storage)
  return (await pve.repository(StorageRepository).list()).andThen((all) => {
    const usable = all.filter(
      ({content, enabled, nodes}) =>
        content.includes('backup') && enabled && (!guest || (nodes?.includes(node) ?? true)),
    )
    const withPath = (wanted: string | undefined): StorageDefinition | undefined =>
      wanted === undefined ? undefined : usable.find(({options}) => trimmed(options['path']) === trimmed(wanted))
    if (server !== undefined) {
      const found = usable.find(
        ({options, type}) =>
          type === 'pbs' && options['server'] === server.server && options['datastore'] === server.datastore,
      )
      return found === undefined ? err(noServer(server)) : ok(found.storage)
    }

    const found = withPath(nodePaths[node] ?? path)?.storage ?? storage ?? withPath(root)?.storage
    return found === undefined ? err(noStorage(node, usable)) : ok(found)
  })
}

/** Returns the storage for backups of all guests, if the settings name it. */
export function namedStorage({nodePaths, path, server, storage}: BackupSettings): string | undefined {
  return server === undefined && path === undefined && Object.keys(nodePaths).length === 0 ? storage : undefined
}

function trimmed(path: number | string | undefined): string {
  return String(path ?? '').replace(/(.)\/+$/, '$1')
}

function noServer({datastore, server}: {readonly server: string; readonly datastore: string}): Failure {
  return failure('config-invalid', `the cluster has no storage for datastore ${datastore} on ${server}`, {
    hint: `Add it: homelab proxmox storage add pbs pbs --server ${server} --datastore ${datastore} --username USER@pbs`,
  })
}

function noStorage(node: string, usable: readonly StorageDefinition[]): Failure {
  const names = usable.map(({storage}) => storage).join(', ')
  return failure('config-invalid', `no storage chosen for backups of guests on ${node}`, {
    hint: names === '' ? 'Add a storage with content backup' : `Set backup.storage to one of: ${names}`,
  })
}
