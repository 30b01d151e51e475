import {err, ok, okAsync, safeTry} from 'neverthrow'
import {runIn} from '../../../domain/backup/autopilot-mark.js'
import {parseBackupVolume, type Backup} from '../../../domain/backup/backup.js'
import {keepsAll, parseRetention} from '../../../domain/backup/retention.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupChangeService} from '../../../services/backup/change.js'
import {BackupInventoryService, type UnlistedStorage} from '../../../services/backup/find.js'
import type {Autopilot} from '../../autopilot.js'
import type {Listed} from '../../catalog/destination.js'
import type {Async} from '../../catalog/payload.js'
import type {Damage} from '../../catalog/records.js'
import type {ClusterReads} from '../../hypervisors/proxmox/reads.js'
import {taskOptions} from '../../hypervisors/proxmox/tasks.js'
import {nameOf} from '../../hypervisors/proxmox/volume-files.js'
import {isInCluster, type Target} from '../../settings/target.js'
import {backupStorage} from './storage-choice.js'

/** The context of one operation on the backups of a guest on a Proxmox storage. */
export interface StorageContext extends Target {
  readonly autopilot: Autopilot
  readonly pve: Pve
  readonly reads: ClusterReads
}

/**
 * A complete Proxmox backup whose notes name the service. It might still come from another tool or user, because anyone
 * who is allowed to back up a guest can write such notes.
 */
export interface MarkedVolume extends Backup {
  readonly run: string
}

/** Proxmox Backup Server reports this size for a backup that is still being written. */
const INCOMPLETE_SIZE = 1

/** True if Proxmox VE or the backup server may delete backups on a storage by its own rules. */
export async function prunesItself({reads}: StorageContext, storage: string): Promise<boolean> {
  const definition = await reads.definition(storage)
  return (definition !== undefined && hasOwnRetention(definition)) || !(await reads.mayKeepAll(storage))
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
export function isProxmoxStorage({destination: {backup, isPrimary}, service}: Target): boolean {
  return isInCluster(service) && (isPrimary === true || backup.storage !== undefined || backup.server !== undefined)
}

/**
 * Returns the Proxmox storage for a service's backups at a destination. The service's own `storage` setting applies
 * only to the primary destination. Returns the failures of `backupStorage`.
 */
export function storageOf(
  {destination, reads, service}: Pick<StorageContext, 'destination' | 'reads' | 'service'>,
  guest: Guest | undefined,
): Async<string> {
  if (destination.isPrimary && service.storage !== undefined) return okAsync(service.storage)
  return backupStorage(reads, destination.backup, guest)
}

/**
 * An intruder can edit the backup notes that say which service a backup belongs to. So a recovery after a break-in
 * finds backups by the guest's original VMID, which this returns. Undefined if there was no break-in, or the storage is
 * not immutable.
 */
export function vmidBeforeBreakIn({autopilot, destination, service}: StorageContext): number | undefined {
  if (!destination.isImmutable) return undefined
  return autopilot.installation.cutoff?.guests?.find((guest) => guest.service === service.name)?.vmid
}

export function markedVolumes(context: StorageContext, volumes: readonly Backup[]): MarkedVolume[] {
  const vmid = vmidBeforeBreakIn(context)
  return volumes.flatMap((volume) => {
    const unmarked = vmid !== undefined && volume.vmid === vmid ? `unmarked-${Date.parse(volume.time)}` : undefined
    const run = runIn(volume.notes, context.service.name) ?? unmarked
    return run === undefined || volume.sizeBytes === INCOMPLETE_SIZE ? [] : [{...volume, run}]
  })
}

/**
 * Looks up a volume. Returns undefined only if it is certainly gone, and fails with `unreachable` if it may be on an
 * offline node.
 */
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
    return deleted.isErr() && deleted.error.kind !== 'not-found' ? err(deleted.error) : ok()
  })
}

export function cannotList({node, reason, storage}: UnlistedStorage): Failure {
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
export async function listedOf(context: StorageContext, volume: MarkedVolume): Promise<Omit<Listed, 'isAuthentic'>> {
  const {run, sizeBytes = 0, time} = volume
  const damage = failedVerification(volume)
  return {
    receipt: {id: volume.volume, run, time: Date.parse(time), sizeBytes},
    objectId: await objectIdOf(context, volume),
    isVerified: true,
    ...(damage !== undefined && {damage}),
    ...(isOnBackupServer(volume.volume) && {serverVerification: volume.verified === undefined ? 'pending' : 'done'}),
    ...(volume.protected && {isProtected: true}),
  }
}

async function objectIdOf({reads}: StorageContext, {notes, storage, volume}: Backup): Promise<string> {
  // Identify a backup by its file name and notes, so that it counts only once if two storages point to the same network
  // share. A real second copy has different notes.
  if (!isOnBackupServer(volume)) return `${nameOf(volume)} ${notes}`
  // A Proxmox Backup Server sync job copies a backup with the same name and notes. Only the datastore distinguishes the
  // copy from the original.
  const options = (await reads.definition(storage))?.options
  if (options === undefined) return volume
  return [options['server'], options['port'], options['datastore'], options['namespace'], nameOf(volume)].join(' ')
}
