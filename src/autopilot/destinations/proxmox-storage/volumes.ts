import {err, ok, okAsync, safeTry} from 'neverthrow'
import {runIn} from '../../../domain/backup/autopilot-mark.js'
import {parseBackupVolume, type Backup} from '../../../domain/backup/backup.js'
import {keepsAll, parseRetention} from '../../../domain/backup/retention.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import type {Pve} from '../../../repositories/pve.js'
import {StorageRepository} from '../../../repositories/storage/storages.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService, type UnseenStorage} from '../../../services/backup/find.js'
import type {Autopilot} from '../../autopilot.js'
import type {Listed} from '../../catalog/destination.js'
import type {Async} from '../../catalog/payload.js'
import type {Damage} from '../../catalog/records.js'
import {taskOptions} from '../../hypervisors/proxmox/tasks.js'
import {nameOf} from '../../hypervisors/proxmox/volume-files.js'
import {isInCluster, type Target} from '../../settings/target.js'
import {backupStorage} from './storage-choice.js'

/** A guest service at one of its Proxmox storages. */
export interface StorageContext extends Target {
  readonly autopilot: Autopilot
  readonly pve: Pve
}

/** A complete backup whose notes have the mark of the service. Anyone who may back up a guest can write such a note. */
export interface MarkedVolume extends Backup {
  readonly run: string
}

/** The size with which a backup server lists a backup that is still being written. */
const INCOMPLETE_SIZE = 1

/** Caches the lookups that the listings of all services share. */
export class StorageCache {
  #definitions: PromiseLike<readonly StorageDefinition[]> | undefined
  #everything: ReturnType<BackupInventoryService['list']> | undefined
  readonly #mayKeepAll = new Map<string, Promise<boolean>>()

  /** Returns undefined if the login may not read the definition. */
  async definition(pve: Pve, name: string): Promise<StorageDefinition | undefined> {
    this.#definitions ??= pve.repository(StorageRepository).list().unwrapOr([])
    return (await this.#definitions).find(({storage}) => storage === name)
  }

  /** Lists the backups on all storages. */
  everything(pve: Pve): ReturnType<BackupInventoryService['list']> {
    this.#everything ??= pve.service(BackupInventoryService).list()
    return this.#everything
  }

  /** Called after a backup was added or deleted. */
  forgetBackups(): void {
    this.#everything = undefined
  }

  /** True if Proxmox VE or the backup server may delete backups on a storage by its own rules. */
  async prunesItself(pve: Pve, storage: string): Promise<boolean> {
    const definition = await this.definition(pve, storage)
    if (definition !== undefined && hasOwnRetention(definition)) return true
    const mayKeep = this.#mayKeepAll.get(storage) ?? mayKeepAll(pve, storage)
    this.#mayKeepAll.set(storage, mayKeep)
    return !(await mayKeep)
  }
}

function hasOwnRetention({options, type}: StorageDefinition): boolean {
  if (type === 'pbs' || Number(options['maxfiles'] ?? 0) > 0) return true
  const rules = options['prune-backups']
  return rules !== undefined && !parseRetention(String(rules)).map(keepsAll).unwrapOr(false)
}

/** True if the login may stop vzdump from pruning, which needs Datastore.Allocate (docs/proxmox/backups.md, "Pruning"). */
export async function mayKeepAll(pve: Pve, storage: string): Promise<boolean> {
  const path = `/storage/${storage}`
  const permissions = await pve.repository(AccessRepository).permissions(path)
  return permissions.isOk() && 'Datastore.Allocate' in Object(permissions.value[path])
}

/** True if a target is a storage of the cluster, not a folder or repository. */
export function isProxmoxStorage({destination: {backup, isPrimary}, service}: Target): boolean {
  return isInCluster(service) && (isPrimary === true || backup.storage !== undefined || backup.server !== undefined)
}

/** Returns the storage of a target. The `storage` of a service applies only to its primary destination. */
export function storageOf({destination, pve, service}: StorageContext, guest: Guest | undefined): Async<string> {
  if (destination.isPrimary && service.storage !== undefined) return okAsync(service.storage)
  return backupStorage(pve, destination.backup, guest)
}

export function markedVolumes({service}: StorageContext, volumes: readonly Backup[]): MarkedVolume[] {
  return volumes.flatMap((volume) => {
    const run = runIn(volume.notes, service.name)
    return run === undefined || volume.sizeBytes === INCOMPLETE_SIZE ? [] : [{...volume, run}]
  })
}

/** Returns undefined only if the volume is certainly gone, and fails with `unreachable` if it may be on an offline node. */
export function findVolume({pve}: StorageContext, id: string): Async<Backup | undefined> {
  const {storage, vmid} = parseBackupVolume(id) ?? {}
  return safeTry(async function* () {
    const {backups, unseen} = yield* pve
      .service(BackupInventoryService)
      .list(storage === undefined ? {} : {storages: [storage]}, vmid === undefined ? undefined : [{vmid}])
    const found = backups.find(({volume}) => volume === id)
    return found === undefined && unseen[0] !== undefined ? err(cannotList(unseen[0])) : ok(found)
  })
}

/** Deletes a volume unless it is already gone. Fails with `protected` for a protected one. */
export function deleteVolume(context: StorageContext, id: string): Async<void> {
  return safeTry(async function* () {
    const volume = yield* findVolume(context, id)
    if (volume === undefined) return ok()
    const deleted = await context.pve.service(BackupChangeService).delete(volume, taskOptions(context.autopilot))
    context.autopilot.part(StorageCache).forgetBackups()
    return deleted.isErr() && deleted.error.kind !== 'not-found' ? err(deleted.error) : ok()
  })
}

export function cannotList({node, reason, storage}: UnseenStorage): Failure {
  return failure('unreachable', `cannot list storage ${storage} on ${node}: ${reason}`)
}

export function isOnBackupServer(id: string): boolean {
  return parseBackupVolume(id)?.server === true
}

export function failedVerification({verified, volume}: Backup): Damage | undefined {
  return verified === false ? {message: `backup ${volume} failed its verification on the backup server`} : undefined
}

/** Describes a volume for the catalog, without deciding who it belongs to. */
export async function listedOf(context: StorageContext, volume: MarkedVolume): Promise<Omit<Listed, 'isAuthentic'>> {
  const {run, sizeBytes = 0, time} = volume
  const damage = failedVerification(volume)
  return {
    receipt: {id: volume.volume, run, time: Date.parse(time), sizeBytes},
    objectId: await objectIdOf(context, volume),
    isVerified: true,
    ...(damage !== undefined && {damage}),
    ...(volume.protected && {isProtected: true}),
  }
}

async function objectIdOf({autopilot, pve}: StorageContext, {notes, storage, volume}: Backup): Promise<string> {
  // Storage definitions cannot reveal that two mounts lead to one share, but the file has the same name and notes in both.
  // A second vzdump has other notes, because those of a copy name its storage.
  if (!isOnBackupServer(volume)) return `${nameOf(volume)} ${notes}`
  // A sync job keeps the name and the notes, so the datastore is the only difference.
  const options = (await autopilot.part(StorageCache).definition(pve, storage))?.options
  if (options === undefined) return volume
  return [options['server'], options['port'], options['datastore'], options['namespace'], nameOf(volume)].join(' ')
}
