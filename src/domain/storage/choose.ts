import {ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {guestNoun, type GuestType} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {didYouMean} from '../text/suggest.js'
import {describeStorage} from './affinity.js'
import {holdsDisksOf, type NodeStorage} from './storage.js'

/**
 * Returns the default storage for new disks of a guest: the only suitable one on the node. Fails with `refused` if
 * there is none, and with `usage` if there are several.
 * @param flag name of the flag for messages: `--storage`
 */
export function defaultStorage(
  node: string,
  type: GuestType,
  storages: readonly NodeStorage[],
  flag: string,
): Result<string, Failure> {
  const able = storages.filter((entry) => entry.node === node && entry.available && holdsDisksOf(entry, type))
  const [only, another] = able
  if (only !== undefined && another === undefined) return ok(only.storage)
  const what = `disks of a ${guestNoun(type)}`
  if (only === undefined) {
    return fail('refused', `no storage on ${node} can hold ${what}`, {
      hint: `Enable the content type ${type === 'qemu' ? 'images' : 'rootdir'} for a storage, or choose another node`,
      details: {node},
    })
  }

  return fail(
    'usage',
    `${node} has more than one storage for ${what}: ${able.map((entry) => entry.storage).join(', ')}`,
    {
      hint: `Choose one with ${flag}, or set it as a default in the configuration: ${able.map((entry) => describeStorage(entry, storages)).join(', ')}`,
      details: {node, storages: able.map((entry) => entry.storage)},
    },
  )
}

/** Where the name of a storage comes from. */
export type StorageNamedBy = 'configuration' | 'request'

/** `not-found` for a storage that no node has; undefined for any other. Disabled storages and those the user may not see are missing in the list. */
export function unknownStorage(
  storage: string,
  storages: readonly Pick<NodeStorage, 'storage'>[],
  by: StorageNamedBy = 'request',
): Failure | undefined {
  const names = [...new Set(storages.map((entry) => entry.storage))].sort(naturalOrder)
  if (names.includes(storage)) return undefined
  const why = `storage "${storage}" not found, disabled or not accessible`
  const remedy =
    by === 'request'
      ? 'To list them: homelab proxmox storage list'
      : 'Choose another one with --storage, or change the default: homelab config show'
  return failure('not-found', by === 'request' ? why : `${why}; it is the default in the configuration`, {
    hint: `${didYouMean(storage, names)}Storages: ${names.join(', ') || 'none'}. ${remedy}`,
    details: {reason: 'storage-unknown', storage, storages: names, namedBy: by},
  })
}
