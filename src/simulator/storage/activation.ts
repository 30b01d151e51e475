import {die} from '../kernel/pve-error.js'
import {isEnabledOn} from '../views/node-figures.js'

import type {StorageRecord} from '../kernel/state.js'

/** True if a node can use a storage that is configured for it. */
export function isActiveOn(storage: StorageRecord, node: string): boolean {
  return isEnabledOn(storage, node) && storage.missingOn?.includes(node) !== true
}

/**
 * Activates a storage on a node.
 * @throws PveError 500 for a missing volume group or pool, or a failed login
 */
export function checkActivation(storage: StorageRecord, node: string): void {
  if (!isEnabledOn(storage, node) || isActiveOn(storage, node)) return
  if (storage.activationError !== undefined) die(storage.activationError)
  const {config, storage: id, type} = storage
  if (type !== 'zfspool') die(`no such volume group '${config['vgname']}'`)
  die(
    `could not activate storage '${id}', zfs error: cannot import '${String(config['pool']).split('/')[0]}': no such pool available`,
  )
}
