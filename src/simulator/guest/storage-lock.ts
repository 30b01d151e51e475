import {die} from '../kernel/pve-error.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'
import {isShared} from '../views/node-figures.js'

/** How often a node tries to get a lock of the cluster, once a second. */
const ATTEMPTS = 9
/** An estimate: on a real cluster, the fourth of four parallel deletions timed out in one of two runs. */
const RBD_REMOVAL_SECONDS = 3
const CLUSTER = 'cluster'

/**
 * Waits for the cluster lock of a shared storage, which is not available without quorum. Local storages need no lock.
 * @throws PveError 500 `cfs-lock 'storage-x' error: no quorum!`, or `… got lock request timeout` if other tasks hold it
 */
export async function awaitStorageLock(world: World, task: Task, storageId: string): Promise<void> {
  const storage = world.store.of('storages').get(storageId)
  if (!storage || !isShared(storage)) return

  for (let attempt = 0; !world.isQuorate(task.node) || world.fileLocks.isHeld(CLUSTER, storageId); attempt++) {
    const reason = world.isQuorate(task.node) ? 'got lock request timeout' : 'no quorum!'
    if (attempt === ATTEMPTS) die(`cfs-lock 'storage-${storageId}' error: ${reason}`)

    task.log(`trying to acquire cfs lock 'storage-${storageId}' ...`)
    await task.sleep(1)
  }
}

/**
 * Holds the lock of a storage for as long as the removal of one disk takes. Only RBD is slow enough to block other tasks.
 * @throws PveError like `awaitStorageLock`
 */
export async function awaitDiskRemoval(world: World, task: Task, storageId: string): Promise<void> {
  await awaitStorageLock(world, task, storageId)
  if (world.store.of('storages').get(storageId)?.type !== 'rbd') return

  await world.fileLocks.hold(CLUSTER, storageId, {task}, () => task.sleep(RBD_REMOVAL_SECONDS))
}
