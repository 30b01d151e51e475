import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import type {DeletedVolume} from '../../domain/device/deletion.js'
import {storageOf} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import {MIN_RESERVE_BYTES, type ReserveLimits} from '../../domain/storage/pool-watch.js'
import {formatSize} from '../../domain/text/size.js'
import {GIB, MIB} from '../../domain/units.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository, type StorageState} from '../../repositories/storage/node-storages.js'
import {insufficientSpace, isThick} from '../storage/check.js'
import type {TaskWrites} from '../storage/pool-guard.js'
import type {PreparedRestore, RestoreSpace} from './restore-request.js'

/** The usual ratio of data to its compressed archive. `PoolGuard` covers data that compresses better. */
const COMPRESSION = 2
/** What a restore test leaves free, because nobody needs its guest. */
const TEST_RESERVE = {share: 0.05, minBytes: 5 * GIB}
/** The least reserve of a restore in place. */
const IN_PLACE_RESERVE_BYTES = 256 * MIB

type Restore = Pick<PreparedRestore, 'backup' | 'kind' | 'plan' | 'request' | 'type'>

/** True if a restore puts a guest's safety copy back, which no estimate and no guard may prevent. */
export function isPuttingBack({backup, kind, request}: Restore): boolean {
  return request.isRollback === true || (backup.safetyCopy === true && kind !== 'copy')
}

/**
 * Compares a restore with the free space of a node. Fails with `no-capacity` if not even the archive fits. For a restore
 * test, it also fails if the estimated data does not fit, or if a storage cannot be read.
 * @param freed the volumes that Proxmox VE deletes before it allocates the new ones
 */
export async function restoreSpace(
  pve: Pve,
  restore: Restore,
  node: string,
  freed: readonly DeletedVolume[] = [],
): Promise<Result<RestoreSpace, Failure>> {
  const {backup, plan, request} = restore
  const isTest = request.isIsolatedLater === true
  const space = {mayNotFit: false, reserves: new Map<string, ReserveLimits>(), warnings: [] as string[]}
  const content = [...new Set(plan.storages.map((need) => need.content))]
  const states = await pve.repository(NodeStorageRepository).list(node, content).unwrapOr([])
  for (const {bytes = 0, storage} of plan.storages) {
    const state = states.find((candidate) => candidate.storage === storage)
    if (state?.freeBytes === undefined) {
      const unread = `cannot read the free space of storage "${storage}" on node ${node}`
      if (isTest) return fail('no-capacity', unread)
      space.warnings.push(`${unread}, so the restore cannot be stopped before that storage is full`)
      continue
    }

    if (restore.kind === 'in-place' && !isPuttingBack(restore)) {
      // A guest whose data has not grown must come back, even if the pool was already below the usual reserve.
      space.reserves.set(storage, {minBytes: 0, maxBytes: Math.max(IN_PLACE_RESERVE_BYTES, state.freeBytes / 2)})
      if (state.freeBytes < MIN_RESERVE_BYTES && !isThick(state))
        space.warnings.push(
          `storage "${storage}" is almost full, so the restore may be stopped after it has deleted the old disks`,
        )
    }

    const freeBytes = state.freeBytes + freedBytes(state, freed)
    // A container volume without a size limit has the size 0.
    const diskBytes = bytes || Infinity
    if (diskBytes <= freeBytes) continue
    const archiveBytes = plan.storages.length === 1 && !isOnServer(restore) ? (backup.sizeBytes ?? 0) : 0
    const overflow = insufficientSpace({...state, freeBytes}, node, archiveBytes)
    if (overflow !== undefined && !isPuttingBack(restore)) return err(overflow)

    const dataBytes = estimateData(restore, bytes) ?? (isTest ? maxData(restore, state) : undefined)
    const reserveBytes = isTest ? testReserve(state) : MIN_RESERVE_BYTES
    if (isTest) space.reserves.set(storage, {minBytes: reserveBytes, maxBytes: reserveBytes})
    const neededBytes = dataBytes === undefined ? 0 : Math.min(diskBytes, dataBytes) + reserveBytes
    if (neededBytes <= freeBytes) continue
    const shortage = `storage "${storage}" has ${formatSize(freeBytes)} free on node ${node}, but the data and a reserve need about ${formatSize(neededBytes)}`
    if (isTest) return fail('no-capacity', shortage, {details: {reason: 'storage-full'}})
    space.mayNotFit = !isPuttingBack(restore)
    const outcome = space.mayNotFit
      ? 'The restore is stopped if the storage is about to fill up'
      : 'The restore of a safety copy is never stopped, so free up space first'
    space.warnings.push(`${shortage}. ${outcome}`)
  }

  return ok(space)
}

/** What `PoolGuard` watches during a restore. */
export function restoreWrites(prepared: PreparedRestore): TaskWrites {
  const {node, plan, space, type} = prepared
  // Disks that are moved after the restore first go to the storage of the largest one.
  const hasMoves = Object.keys(plan.moves).length > 0
  const volumes = plan.storages.map(({bytes, storage}) => ({
    storage,
    bytes: hasMoves ? totalBytes(prepared) : bytes,
    reserve: space.reserves.get(storage),
  }))
  return {
    node,
    type,
    volumes,
    neverStops: isPuttingBack(prepared),
    isStoppedByCaller: prepared.request.isIsolatedLater === true,
  }
}

/** An upper limit, because LVM-thin and ZFS do not list how much space a volume takes. */
function freedBytes({storage, usedBytes = Infinity}: StorageState, freed: readonly DeletedVolume[]): number {
  const own = freed.filter(({volume}) => storageOf(volume) === storage)
  const diskBytes = own.reduce((sum, {sizeBytes = 0}) => sum + sizeBytes, 0)
  return Math.min(usedBytes, diskBytes)
}

/** Estimates the data in `diskBytes` of a guest's disks. For a VM, a backup server reports only the size of the disks. */
function estimateData(restore: Restore, diskBytes: number): number | undefined {
  const {sizeBytes, volume} = restore.backup
  if (sizeBytes === undefined || (isOnServer(restore) && restore.type === 'qemu')) return undefined
  const isCompressed = !isOnServer(restore) && !/\.(?:tar|vma)$/.test(volume)
  const share = diskBytes === 0 ? 1 : diskBytes / totalBytes(restore)
  return sizeBytes * share * (isCompressed ? COMPRESSION : 1)
}

/** The original cannot hold more data than its whole storage. */
function maxData({plan}: Restore, {storage, usedBytes = Infinity}: StorageState): number {
  const isOnStorage = Object.values(plan.saved.values).some((value) => value.startsWith(`${storage}:`))
  return isOnStorage ? usedBytes : Infinity
}

function testReserve(state: StorageState): number {
  return Math.max(TEST_RESERVE.minBytes, (state.totalBytes ?? 0) * TEST_RESERVE.share)
}

function totalBytes({plan}: Restore): number {
  return plan.storages.reduce((sum, {bytes = 0}) => sum + bytes, 0)
}

function isOnServer({backup}: Restore): boolean {
  return parseBackupVolume(backup.volume)?.server === true
}
