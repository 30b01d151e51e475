import type {NodeStorage} from '../../../domain/storage/storage.js'
import {formatSize} from '../../../domain/text/size.js'
import type {Methods} from './recommendation.js'

/** The Proxmox storage and node that receive a guest's backups. */
export interface GuestBackupStorage {
  readonly storage: string
  readonly node: string
}

/**
 * Compares the space that guest backups need on a Proxmox storage with the space available. It assumes the maximum
 * number of backups that the retention policy keeps.
 */
export interface StorageCapacity {
  readonly storage: string
  /** The node that the storage belongs to. Absent for shared storages. */
  readonly node?: string
  readonly neededBytes: number
  /** Free space on the storage, plus the space that the existing backups use. */
  readonly availableBytes: number
  /** How many more bytes the storage would need. Absent if the backups fit. */
  readonly missingBytes?: number
}

interface Placed extends Methods {
  readonly place?: GuestBackupStorage
  readonly backups: {readonly now: number}
}

/** Compares the space that guest backups will need with the space available on each storage. */
export function storageCapacities(storages: readonly NodeStorage[], estimates: readonly Placed[]): StorageCapacity[] {
  const capacities = new Map<string, StorageCapacity>()
  for (const {backups, pbs, place, vzdump} of estimates) {
    const found = storages.find(({node, storage}) => storage === place?.storage && node === place.node)
    const use = found?.type === 'pbs' ? pbs : vzdump
    if (found?.totalBytes === undefined || use === undefined) continue

    const {node, shared, storage, totalBytes, usedBytes = 0} = found
    const key = shared ? storage : `${node}/${storage}`
    const known = capacities.get(key) ?? {neededBytes: 0, availableBytes: totalBytes - usedBytes}
    const neededBytes = known.neededBytes + use.fullBytes
    const availableBytes = known.availableBytes + (backups.now > 0 ? use.nowBytes : 0)
    const missingBytes = neededBytes - availableBytes
    const where = {storage, ...(!shared && {node})}
    capacities.set(key, {...where, neededBytes, availableBytes, ...(missingBytes > 0 && {missingBytes})})
  }

  return [...capacities.values()]
}

/** Returns a storage's display name: `nas` for a shared storage, or `local on pve1` for the storage of one node. */
export function storageLabel({node, storage}: StorageCapacity): string {
  return node === undefined ? storage : `${storage} on ${node}`
}

/** Formats the warning that a storage is too small for the backups. */
export function shortageText(capacity: StorageCapacity): string {
  const {availableBytes, missingBytes = 0, neededBytes} = capacity
  const where = storageLabel(capacity)
  return `The backups will not fit on storage ${where}: they will need about ${formatSize(neededBytes)}, but only ${formatSize(availableBytes)} is available (${formatSize(missingBytes)} short). Keep fewer backups, or use a larger storage.`
}
