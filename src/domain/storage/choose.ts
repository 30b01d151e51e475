import {ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {guestNoun, type GuestType} from '../guest.js'
import {homelab, prose} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {didYouMean} from '../text/suggest.js'
import {canHoldDisks, type NodeStorage} from './storage.js'

/** A storage that was chosen for the user. */
export interface StorageChoice {
  readonly storage: string
  /** The flag that chooses another one, such as `--storage`. */
  readonly flag: string
  /** The other suitable storages. */
  readonly alternatives: readonly string[]
}

/** Describes the choice of one of the suitable storages. */
export function choiceAmong({storage}: NodeStorage, suitable: readonly NodeStorage[], flag: string): StorageChoice {
  return {storage, flag, alternatives: suitable.map((entry) => entry.storage).filter((name) => name !== storage)}
}

const NETWORK_SHARES: ReadonlySet<string | undefined> = new Set(['cifs', 'glusterfs', 'nfs'])
/** A storage with less than this share of free space is the last choice. */
const MIN_FREE_SHARE = 0.1

/**
 * Chooses the storage for new disks of a guest. Disk pools come first, then directories, which are often on the system
 * disk, then network shares. Among equals, the one with the most free space wins. Fails with `refused` if the node has
 * no suitable storage.
 */
export function defaultStorage(
  node: string,
  type: GuestType,
  storages: readonly NodeStorage[],
): Result<StorageChoice, Failure> {
  const ranked = storages
    .filter((entry) => entry.node === node && entry.available && canHoldDisks(entry, type))
    .toSorted((a, b) => diskRank(a) - diskRank(b) || freeBytes(b) - freeBytes(a) || naturalOrder(a.storage, b.storage))
  const [best] = ranked
  if (best !== undefined) return ok(choiceAmong(best, ranked, '--storage'))
  return fail('refused', `no storage on ${node} can hold disks of a ${guestNoun(type)}`, {
    hint: `Enable the content type ${type === 'qemu' ? 'images' : 'rootdir'} for a storage, or choose another node`,
    details: {node},
  })
}

/** The storage for new disks, and the choice that was made if the user has named none. */
export interface DiskStorage {
  readonly storage: string
  readonly choice?: StorageChoice
}

/** Returns the named storage, or else `defaultStorage`. */
export function storageOrDefault(
  named: string | undefined,
  node: string,
  type: GuestType,
  storages: readonly NodeStorage[],
): Result<DiskStorage, Failure> {
  if (named !== undefined) return ok({storage: named})
  return defaultStorage(node, type, storages).map((choice) => ({storage: choice.storage, choice}))
}

function diskRank(storage: NodeStorage): number {
  if (freeBytes(storage) < (storage.totalBytes ?? 0) * MIN_FREE_SHARE) return 3
  if (NETWORK_SHARES.has(storage.type)) return 2
  return storage.type === 'dir' ? 1 : 0
}

function freeBytes({totalBytes = 0, usedBytes = 0}: NodeStorage): number {
  return totalBytes - usedBytes
}

/**
 * Chooses among the storages that can hold a downloaded file: `local`, as Proxmox VE does, or else the first by name.
 * Free space does not count, so that the next command finds the file instead of downloading it again.
 */
export function defaultFileStorage(suitable: readonly NodeStorage[]): NodeStorage | undefined {
  const byName = suitable.toSorted((a, b) => naturalOrder(a.storage, b.storage))
  return byName.find(({storage}) => storage === 'local') ?? byName[0]
}

/** Where the name of a storage comes from. */
type StorageNamedBy = 'configuration' | 'request'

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
      ? prose`To list them: ${homelab`proxmox storage list`}`
      : prose`Choose another one with --storage, or change the default: ${homelab`config show`}`
  return failure('not-found', by === 'request' ? why : `${why}; it is the default in the configuration`, {
    hint: prose`${didYouMean(storage, names)}Storages: ${names.join(', ') || 'none'}. ${remedy}`,
    details: {reason: 'storage-unknown', storage, storages: names, namedBy: by},
  })
}
