import {die, errorText, PveError} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {checkActivation} from '../storage/activation.js'
import {contentDirectory} from '../storage/volume-name.js'
import {hasContent, storageConfig, storageOnNode} from '../storage/volumes.js'
import type {JobOptions} from './job-options.js'

/** Where a backup job stores its archives. */
export interface Destination {
  /** Absent if root has chosen a directory of the node. */
  readonly storage: StorageRecord | undefined
  readonly dumpdir: string
}

/** Opens the destination. If its storage cannot be used, both messages are reported in one line. */
export function openDestination(world: World, node: string, options: JobOptions): Destination {
  const dumpdir = options['dumpdir']
  if (dumpdir !== undefined) return {storage: undefined, dumpdir: String(dumpdir)}

  const id = String(options['storage'] ?? 'local')
  const errors: string[] = []
  const attempt = (what: string, check: () => void): void => {
    try {
      check()
    } catch (error) {
      errors.push(`${what} '${id}': ${errorText(error)}`)
    }
  }

  attempt('could not activate storage', () => checkActivation(storageOnNode(world, id, node), node))
  attempt('could not get storage information for', () => {
    if (!hasContent(storageConfig(world, id), 'backup')) {
      die(`can't use storage '${id}' for backups - wrong content type`)
    }
  })
  if (errors.length > 0) throw new PveError(500, errors.join(' '))

  const storage = storageConfig(world, id)
  return {storage, dumpdir: storage.type === 'pbs' ? '' : contentDirectory(storage, 'backup')}
}
