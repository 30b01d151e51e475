import type {Prose} from '../../../domain/text/advice.js'
import type {BackupSettings, ServiceSettings} from './settings.js'

/** A key of the config file that names the Proxmox storage for guest backups. */
export interface StorageSetting {
  readonly key: string
  readonly storage: string
  /** The advice for when the storage is no longer the right one. */
  readonly edit: string
}

/** True if the config file names a backup server or a path on the nodes. Both take precedence over a storage name. */
export function namesServerOrPath({nodePaths, path, server}: BackupSettings): boolean {
  return server !== undefined || path !== undefined || Object.keys(nodePaths).length > 0
}

/** Returns the key that ties a guest to one storage, whatever its Proxmox jobs do. */
export function pinnedSetting(backup: BackupSettings, service: ServiceSettings): StorageSetting | undefined {
  if (service.storage !== undefined) {
    const edit = `In the config file, set the storage of ${service.name} to the one that its Proxmox job uses, or remove that key`
    return {key: `the storage key of service ${service.name}`, storage: service.storage, edit}
  }

  const {storage} = backup
  if (storage === undefined || namesServerOrPath(backup)) return undefined

  const edit =
    'To follow the Proxmox jobs, replace backup.storage in the config file with backup.fallback_storage, and set it to the storage for guests without a job'
  return {key: 'backup.storage', storage, edit}
}

/** Returns the key for the guests that no enabled job covers, if it is set. */
export function fallbackSetting({fallbackStorage: storage}: BackupSettings): StorageSetting | undefined {
  const edit = 'In the config file, set backup.fallback_storage to the storage for guests without a job'
  return storage === undefined ? undefined : {key: 'backup.fallback_storage', storage, edit}
}

/** Returns the texts of a failure or finding about a key whose storage is gone. */
export function removedStorage({edit, key, storage}: StorageSetting): {message: string; hint: Prose} {
  return {message: `${key} names the storage ${storage}, which does not exist`, hint: edit}
}
