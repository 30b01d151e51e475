import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {volumeFileName} from '../../../domain/backup/archive.js'
import {runIn} from '../../../domain/backup/autopilot-mark.js'
import {parseBackupVolume, type Backup} from '../../../domain/backup/backup.js'
import type {UnlistedStorage} from '../../../domain/backup/places.js'
import {keepsAll, parseRetention} from '../../../domain/backup/retention.js'
import type {StorageAccess} from '../../../domain/cluster/stalled.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService, skippedBackups} from '../../../services/backup/find.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Listed} from '../../core/drivers/destination.js'
import {externalRunId} from '../../core/settings/run.js'
import {fallbackSetting, pinnedSetting, removedStorage} from '../../core/settings/storage-setting.js'
import {isInCluster, lacksStorage, type BackupTarget} from '../../core/settings/target.js'
import type {Damage, Receipt} from '../../core/state/catalog-records.js'
import {jobsOfGuest} from '../../platforms/proxmox/owning-job.js'
import type {ClusterReads} from '../../platforms/proxmox/reads.js'
import {taskOptions} from '../../platforms/proxmox/tasks.js'
import {backupStorage} from './storage-choice.js'

/** The context of one operation on the backups of a guest on a Proxmox storage. */
export interface StorageContext extends BackupTarget, StorageAccess {
  readonly autopilot: Autopilot
  readonly pve: Pve
  readonly reads: ClusterReads
}

/** A complete Proxmox backup, and the run ID that links it to its copies. */
export interface GuestVolume extends Backup {
  readonly run: string
}

/** Proxmox Backup Server reports this size for a backup that is still being written. */
const INCOMPLETE_SIZE = 1

/** True if Proxmox VE or the backup server may delete backups on a storage by its own rules. */
export async function prunesItself({reads}: StorageContext, storage: string): Promise<boolean> {
  const definition = await reads.definition(storage)
  return definition !== undefined && hasOwnRetention(definition)
}

function hasOwnRetention({options, type}: StorageDefinition): boolean {
  if (type === 'pbs' || Number(options['maxfiles'] ?? 0) > 0) return true

  const rules = options['prune-backups']
  return rules !== undefined && !parseRetention(String(rules)).map(keepsAll).unwrapOr(false)
}

/**
 * True if a service's backups at this destination go to a Proxmox storage, rather than to a folder or restic
 * repository.
 */
export function isProxmoxStorage({destination: {backup, isPrimary}, service}: BackupTarget): boolean {
  return isInCluster(service) && (isPrimary === true || backup.storage !== undefined || backup.server !== undefined)
}

/**
 * Returns the Proxmox storage for a service's backups at a destination. The service's own `storage` setting applies
 * only to the primary destination. If the config file names no primary storage, it is that of the guest's most frequent
 * backup job, or else the fallback storage. A job that uses the fallback storage is preferred. Returns the failures of
 * `backupStorage`, also for a fallback storage that was removed.
 */
export function storageOf(
  {destination, reads, service}: Pick<StorageContext, 'destination' | 'reads' | 'service'>,
  guest: Guest | undefined,
): ResultAsync<string, Failure> {
  if (destination.isPrimary && service.storage !== undefined) return okAsync(service.storage)

  const configured = backupStorage(reads, destination.backup, guest)
  if (!destination.isPrimary || destination.backup.server !== undefined) return configured
  return configured.orElse((failed) => {
    if (failed.kind !== 'config-invalid') return err(failed)
    return safeTry(async function* () {
      const fallback = fallbackSetting(destination.backup)
      const jobs = guest === undefined ? [] : yield* jobsOfGuest(reads, guest)
      const job = jobs.find(({storage}) => storage === fallback?.storage) ?? jobs[0]
      if (job !== undefined) return ok(job.storage)
      if (fallback === undefined || !lacksStorage(failed)) return err(failed)

      const isRemoved = await reads.isRemoved(fallback.storage)
      return isRemoved ? err({...failed, ...removedStorage(fallback)}) : ok(fallback.storage)
    })
  })
}

/** Names the key to edit if an operation failed because the storage in the config file was removed. */
export async function explainRemovedStorage(
  {destination, reads, service}: StorageContext,
  failed: Failure,
): Promise<Failure> {
  const setting = destination.isPrimary ? pinnedSetting(destination.backup, service) : undefined
  if (setting === undefined || failed.kind !== 'not-found' || !(await reads.isRemoved(setting.storage))) return failed
  return {...failed, ...removedStorage(setting)}
}

/**
 * Returns all complete backups with their run IDs. The safety copies of in-place restores are left
 * out, because they hold the state that the user wanted to get rid of.
 */
export function guestVolumes(
  {service}: StorageContext,
  volumes: readonly Backup[],
  known: readonly Receipt[] = [],
): GuestVolume[] {
  const recordedRuns = new Map(known.map(({id, run}) => [id, run]))
  return volumes
    .filter(({safetyCopy, sizeBytes}) => sizeBytes !== INCOMPLETE_SIZE && !safetyCopy)
    .map((volume) => {
      const marked = runIn(volume.notes, service.name)
      // Notes can be copied, so a second backup with the mark of a known one is not the autopilot's.
      const unused = known.some(({run}) => run === marked) ? undefined : marked
      return {...volume, run: recordedRuns.get(volume.volume) ?? unused ?? externalRunId(Date.parse(volume.time))}
    })
}

function isMadeByRun({service}: StorageContext, {notes}: Backup, run: string): boolean {
  return runIn(notes, service.name) === run
}

/**
 * Looks up a volume. Returns undefined only if it is certainly gone. Fails with `unreachable` if it may be on an
 * offline node, and with `permission` if the login may not read it.
 */
export function findVolume({pve}: StorageContext, id: string): ResultAsync<Backup | undefined, Failure> {
  const {storage, vmid} = parseBackupVolume(id) ?? {}
  const inventory = pve.service(BackupInventoryService)
  const places = storage === undefined ? {} : {storages: [storage], isNamed: true}
  const owners = vmid === undefined ? undefined : [{vmid}]
  return safeTry(async function* () {
    const visible = yield* inventory.list(places, owners)
    const {backups, unseen} = visible.backups.length > 0 ? visible : yield* inventory.listWithHidden(places, owners)
    const found = backups.find(({volume}) => volume === id)
    if (found?.detailsHidden) {
      return fail('permission', `this login is not allowed to read backup ${id}`, {
        hint: `It needs VM.Backup on /vms/${vmid} and Datastore.AllocateSpace on /storage/${storage}`,
      })
    }

    return found === undefined && unseen[0] !== undefined ? err(cannotList(unseen[0])) : ok(found)
  })
}

/**
 * Deletes a backup unless it is already gone. Fails with `protected` if it is protected, or if its notes do not show
 * that the autopilot made it. Every deletion of a guest's backup must go through this function.
 */
export function deleteVolume(
  context: StorageContext,
  {id, run}: Pick<Receipt, 'id' | 'run'>,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const volume = yield* findVolume(context, id)
    if (volume === undefined) return ok()
    if (!isMadeByRun(context, volume, run)) {
      return fail('protected', `backup ${id} is kept, because the autopilot did not make it`)
    }

    const deleted = await context.pve.service(BackupChangeService).delete(volume, taskOptions(context.autopilot))
    return deleted.isErr() && deleted.error.kind !== 'not-found' ? err(deleted.error) : ok()
  })
}

export function cannotList({isSkipped, node, reason, storage}: UnlistedStorage): Failure {
  if (isSkipped) return skippedBackups({node, storage})
  return failure('unreachable', `cannot list storage ${storage} on ${node}: ${reason}`)
}

export function isOnBackupServer(id: string): boolean {
  return parseBackupVolume(id)?.server === true
}

export function failedVerification({verified, volume}: Backup): Damage | undefined {
  return verified === false ? {message: `backup ${volume} failed its verification on the backup server`} : undefined
}

/**
 * Converts a Proxmox backup volume to an entry in the list of backups. Does not check which guest the backup belongs
 * to.
 */
export async function listedOf(context: StorageContext, volume: GuestVolume): Promise<Omit<Listed, 'isAuthentic'>> {
  const {run, sizeBytes = 0, time} = volume
  const damage = failedVerification(volume)
  return {
    receipt: {id: volume.volume, run, time: Date.parse(time), sizeBytes},
    objectId: await objectIdOf(context, volume),
    isVerified: true,
    ...(damage !== undefined && {damage}),
    ...(isOnBackupServer(volume.volume) && {serverVerification: volume.verified === undefined ? 'pending' : 'done'}),
    ...(volume.protected && {isProtected: true}),
    ...(!isMadeByRun(context, volume, run) && {isExternal: true}),
  }
}

async function objectIdOf({reads}: StorageContext, {notes, storage, volume}: Backup): Promise<string> {
  // Identify a backup by its file name and notes, so that it counts only once if two storages point to the same network
  // share. A real second copy has different notes.
  if (!isOnBackupServer(volume)) return `${volumeFileName(volume)} ${notes}`

  // A Proxmox Backup Server sync job copies a backup with the same name and notes. Only the datastore distinguishes the
  // copy from the original.
  const options = (await reads.definition(storage))?.options
  if (options === undefined) return volume
  return [options['server'], options['port'], options['datastore'], options['namespace'], volumeFileName(volume)].join(
    ' ',
  )
}
