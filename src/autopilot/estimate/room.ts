import {formatSize} from '../../domain/text/size.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import type {Methods} from './recommendation.js'

/** Where the backups of a guest go. */
export interface BackupPlace {
  readonly storage: string
  readonly node: string
}

/** Whether the backups of guests fit on a storage once the retention keeps its maximum number of them. */
export interface StorageRoom {
  readonly storage: string
  /** Absent for shared storages. */
  readonly node?: string
  readonly neededBytes: number
  /** Free space, together with that of the present backups. */
  readonly availableBytes: number
  /** Absent if they fit. */
  readonly missingBytes?: number
}

interface Placed extends Methods {
  readonly place?: BackupPlace
  readonly backups: {readonly now: number}
}

/** Compares what the backups of guests need with their storages. */
export function roomOn(storages: readonly NodeStorage[], estimates: readonly Placed[]): StorageRoom[] {
  const rooms = new Map<string, StorageRoom>()
  for (const {backups, pbs, place, vzdump} of estimates) {
    const found = storages.find(({node, storage}) => storage === place?.storage && node === place.node)
    const use = found?.type === 'pbs' ? pbs : vzdump
    if (found?.totalBytes === undefined || use === undefined) continue
    const {node, shared, storage, totalBytes, usedBytes = 0} = found
    const key = shared ? storage : `${node}/${storage}`
    const known = rooms.get(key) ?? {neededBytes: 0, availableBytes: totalBytes - usedBytes}
    const neededBytes = known.neededBytes + use.fullBytes
    const availableBytes = known.availableBytes + (backups.now > 0 ? use.nowBytes : 0)
    const missingBytes = neededBytes - availableBytes
    const where = {storage, ...(!shared && {node})}
    rooms.set(key, {...where, neededBytes, availableBytes, ...(missingBytes > 0 && {missingBytes})})
  }

  return [...rooms.values()]
}

/** Returns `nas` for a shared storage, and `local on pve1` for the storage of one node. */
export function storageLabel({node, storage}: StorageRoom): string {
  return node === undefined ? storage : `${storage} on ${node}`
}

/** Returns a sentence about a storage that is too small for the backups. */
export function lackText(room: StorageRoom): string {
  const {availableBytes, missingBytes = 0, neededBytes} = room
  const where = storageLabel(room)
  return `The backups will not fit on storage ${where}: they will need about ${formatSize(neededBytes)}, and it has room for ${formatSize(availableBytes)}. ${formatSize(missingBytes)} are missing: keep fewer backups, or use a larger storage.`
}
