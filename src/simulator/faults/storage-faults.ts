import {type StorageRecord, volumeKey} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {isEnabledOn} from '../views/node-figures.js'
import {FaultError, type FaultEvent} from './fault.js'

/** How much of an archive is left after each kind of damage. */
const REMAINING_SHARE = {truncated: 0.1, 'bit-flip': 1, empty: 0}

/** Stops the server of a network storage. @throws FaultError for other storages */
export function takeOffline(world: World, id: string): void {
  const storage = storageOfType(world, id, ['cifs', 'nfs', 'pbs'])
  if (storage.isOffline) throw new FaultError('refused', `storage ${id} is offline already`)

  world.store.of('storages').update(id, {isOffline: true, lostAt: world.clock.nowMs()})
}

/** Stops nfsd on the server of an NFS storage, while mountd still answers. @throws FaultError for other storages */
export function stopNfsd(world: World, id: string): void {
  storageOfType(world, id, ['nfs'])
  takeOffline(world, id)
  world.store.of('storages').update(id, {waitingForNfsd: []})
}

/** Undoes `takeOffline` and `stopNfsd`, if the storage still exists. */
export function bringOnline({store}: World, id: string): void {
  if (store.of('storages').has(id)) {
    store.of('storages').update(id, {isOffline: undefined, lostAt: undefined, waitingForNfsd: undefined})
  }
}

/** Lets a mounted share hang, and with it the pvestatd of its nodes. @throws FaultError for other storages */
export function hang(world: World, id: string): void {
  const storage = storageOfType(world, id, ['cifs', 'dir', 'nfs'])
  if (storage.isHung) throw new FaultError('refused', `storage ${id} hangs already`)

  world.store.of('storages').update(id, {isHung: true})
  for (const {node} of world.members()) if (isEnabledOn(storage, node)) world.broadcasts.silence(node)
}

/** Unmounts the disk of a directory storage on all nodes. @throws FaultError for other storages */
export function unmount(world: World, id: string): void {
  const storage = storageOfType(world, id, ['dir'])
  if (storage.isUnmounted) throw new FaultError('refused', `storage ${id} is unmounted already`)

  swapFilesystem(world, storage)
  world.store.of('storages').update(id, {isUnmounted: true, lostAt: world.clock.nowMs()})
}

/** Undoes `unmount`, which hides the files that were written in between. */
export function mount(world: World, id: string): void {
  const storage = world.store.of('storages').get(id)
  if (!storage?.isUnmounted) return

  swapFilesystem(world, storage)
  world.store.of('storages').update(id, {isUnmounted: undefined, lostAt: undefined})
}

function swapFilesystem(world: World, storage: StorageRecord): void {
  const {totalBytes, usedBytes, filesystem} = storage
  // A storage has the same size on all nodes, so the first node's root file system stands for all.
  const {rootfsTotalBytes, rootfsUsedBytes} = world.members()[0]!
  const root = {totalBytes: rootfsTotalBytes, usedBytes: rootfsUsedBytes, filesystem: 'root', volumes: []}
  const {volumes: appearing, ...space} = storage.hidden ?? root
  const volumes = world.store.of('volumes')
  const vanishing = [...volumes.values()].filter((volume) => volume.storage === storage.storage)
  for (const volume of vanishing) volumes.delete(volumeKey(volume))

  for (const volume of appearing) volumes.put(volumeKey(volume), volume)

  const hidden = {totalBytes, usedBytes, filesystem: filesystem ?? storage.storage, volumes: vanishing}
  world.store.of('storages').update(storage.storage, {...space, hidden})
}

/** Damages the newest backup of a guest for good. @throws FaultError if there is none */
export function damageBackup(
  world: World,
  {vmid, storage, damage = 'truncated'}: FaultEvent & {kind: 'backup-damage'},
): void {
  const volumes = world.store.of('volumes')
  const [newest] = [...volumes.values()]
    .filter((volume) => volume.content === 'backup' && volume.vmid === vmid)
    .filter((volume) => storage === undefined || volume.storage === storage)
    .sort((a, b) => b.ctime - a.ctime)
  if (!newest) throw new FaultError('not-found', `guest ${vmid} has no backup on ${storage ?? 'any storage'}`)

  const share = newest.format.startsWith('pbs-') ? 1 : REMAINING_SHARE[damage]
  const size = Math.floor(newest.size * share)
  volumes.update(volumeKey(newest), {damage, size, used: size})
}

/** Lets a backup server verify all snapshots. @throws FaultError for other storages */
export function verifyBackups(world: World, id: string): void {
  storageOfType(world, id, ['pbs'])
  const volumes = world.store.of('volumes')
  for (const [key, {damage, storage}] of volumes.entries()) {
    if (storage === id) volumes.update(key, {verification: damage ? 'failed' : 'ok', verifiedAt: world.clock.now()})
  }
}

/** Finds the storage of a fault. @throws FaultError if it is missing, or has another type */
export function storageOfType(world: World, id: string, types: readonly string[]): StorageRecord {
  const storage = world.store.of('storages').get(id)
  if (!storage) throw new FaultError('not-found', `there is no storage ${id}`)
  if (!types.includes(storage.type)) {
    throw new FaultError(
      'refused',
      `storage ${id} has the type ${storage.type}, but this fault needs ${types.join(' or ')}`,
    )
  }

  return storage
}
