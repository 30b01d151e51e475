import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {FailureDetails} from '../../../domain/failure-details.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {BackupSettings} from '../../core/settings/settings.js'
import {ADD_STORAGE, NO_STORAGE} from '../../core/settings/target.js'
import type {ClusterReads} from '../../platforms/proxmox/reads.js'

/**
 * Returns the Proxmox storage for a guest's backups, or fails with `config-invalid`. The backup settings decide, in
 * this order of precedence: `server`, `path`, `storage`, `root`. With a fallback storage, `root` is only for files.
 */
export function backupStorage(
  reads: ClusterReads,
  settings: BackupSettings,
  guest: Pick<Guest, 'node'> | undefined,
): ResultAsync<string, Failure> {
  const node = guest?.node ?? ''
  const {fallbackStorage, nodePaths, server, storage} = settings
  const root = fallbackStorage === undefined ? settings.root : undefined
  const path = nodePaths[node] ?? settings.path
  return safeTry(async function* () {
    if (server === undefined && path === undefined && storage !== undefined) return ok(storage)

    const definitions = yield* reads.definitions()
    const usable = definitions.filter(
      ({content, enabled, nodes}) =>
        content.includes('backup') && enabled && (guest === undefined || (nodes?.includes(node) ?? true)),
    )
    if (server !== undefined) {
      const found = storageOn(usable, server)
      if (found !== undefined) return ok(found)

      const isOffered = settings.serverLogin !== undefined && storageOn(definitions, server) === undefined
      return err({...noServer(server), ...(isOffered && {hint: ADD_STORAGE})})
    }

    const found = storageAt(usable, path) ?? storage ?? storageAt(usable, root)
    if (found !== undefined) return ok(found)
    if (path !== undefined && storageAt(definitions, path) === undefined) {
      return err({...noStorage(node, usable), hint: ADD_STORAGE})
    }

    const isNamed = path !== undefined || storageAt(definitions, root) !== undefined
    return err({...noStorage(node, usable), ...(!isNamed && {details: {reason: NO_STORAGE} satisfies FailureDetails})})
  })
}

/** Returns the name of the first storage for a datastore of a Proxmox Backup Server. */
export function storageOn(
  definitions: readonly StorageDefinition[],
  {datastore, server}: NonNullable<BackupSettings['server']>,
): string | undefined {
  return definitions.find(
    ({options, type}) => type === 'pbs' && options['server'] === server && options['datastore'] === datastore,
  )?.storage
}

/** Returns the name of the first storage at a path on the nodes. */
export function storageAt(definitions: readonly StorageDefinition[], path: string | undefined): string | undefined {
  if (path === undefined) return undefined
  return definitions.find(({options}) => withoutTrailingSlash(options['path']) === withoutTrailingSlash(path))?.storage
}

function withoutTrailingSlash(path: number | string | undefined): string {
  return String(path ?? '').replace(/(.)\/+$/, '$1')
}

function noServer({datastore, server}: {readonly server: string; readonly datastore: string}): Failure {
  return failure('config-invalid', `the cluster has no storage for datastore ${datastore} on ${server}`, {
    hint: prose`Add the storage: ${homelab`proxmox storage add pbs pbs --server ${server} --datastore ${datastore} --username USER@pbs`}`,
  })
}

function noStorage(node: string, usable: readonly StorageDefinition[]): Failure {
  const names = usable.map(({storage}) => storage).join(', ')
  return failure('config-invalid', `no storage is configured for guest backups on ${node}`, {
    hint: names === '' ? 'Add a storage with the content type backup' : `Set backup.storage to one of: ${names}`,
  })
}
