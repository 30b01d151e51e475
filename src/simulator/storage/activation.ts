import {die} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import {isEnabledOn} from '../views/node-figures.js'

/** True if a node can use a storage that is configured for it. */
export function isActiveOn(storage: StorageRecord, node: string): boolean {
  return isEnabledOn(storage, node) && activationError(storage, node) === undefined
}

/**
 * Activates a storage on a node.
 * @throws PveError 500 for a missing volume group or pool, a disk that is not mounted, an offline server or a failed login
 */
export function checkActivation(storage: StorageRecord, node: string): void {
  const error = isEnabledOn(storage, node) ? activationError(storage, node) : undefined
  if (error !== undefined) die(error)
  // A real task would wait for the share. API requests do not get here, because `workerGate` holds them.
  if (storage.isHung) die(`unable to activate storage '${storage.storage}' - got timeout`)
}

function activationError(storage: StorageRecord, node: string): string | undefined {
  const {config, storage: id, type} = storage
  if (storage.waitingForNfsd !== undefined) {
    return `unable to activate storage '${id}' - directory '/mnt/pve/${id}' does not exist or is unreachable`
  }

  if (storage.isOffline) {
    if (type !== 'pbs') return `storage '${id}' is not online`
    return `${id}: error fetching datastores - 500 Can't connect to ${config['server']}:${config['port'] ?? 8007} (No route to host)`
  }

  if (storage.lacksPassword) return `${id}: error fetching datastores - 401 Unauthorized`

  const mountPoint = storage.isUnmounted ? expectedMountPoint(storage) : undefined
  if (mountPoint !== undefined) {
    return `unable to activate storage '${id}' - directory is expected to be a mount point but is not mounted: '${mountPoint}'`
  }

  if (!storage.missingOn?.includes(node)) return undefined
  if (storage.activationError !== undefined) return storage.activationError
  if (type !== 'zfspool') return `no such volume group '${config['vgname']}'`
  return `could not activate storage '${id}', zfs error: cannot import '${String(config['pool']).split('/')[0]}': no such pool available`
}

/** The option `is_mountpoint` is a path or a boolean. */
function expectedMountPoint({config}: StorageRecord): string | undefined {
  const value = String(config['is_mountpoint'] ?? 0)
  if (value.startsWith('/')) return value
  return /^(?:1|on|true|yes)$/i.test(value) ? String(config['path']) : undefined
}
