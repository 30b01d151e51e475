import type {Retention} from '../../../domain/backup/retention.js'
import {defined} from '../../../domain/defined.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {AutopilotSettings, BackupSettings, DestinationSettings, ServiceSettings} from './settings.js'

/** Name of the primary backup destination, which is configured in the `backup` section of the config file. */
export const PRIMARY = 'backup'
/**
 * Name and type of the internal service that backs up the cluster's configuration. It cannot collide with a user's
 * service, because those names cannot start with an underscore.
 */
export const CLUSTER_EXPORT = '_cluster'
const SHARED_DESTINATION = 'shared-destination'

/** A pair of a service and one of the destinations that store its backups. */
export interface BackupTarget {
  /**
   * Identifies this service and destination in locks, job steps and alerts. For example, `photos` for the primary
   * destination and `photos@cloud` for a copy.
   */
  readonly name: string
  readonly service: ServiceSettings
  readonly destination: DestinationSettings
}

type Destinations = Pick<AutopilotSettings, 'backup' | 'copies'>

function primaryDestination({backup}: Pick<Destinations, 'backup'>): DestinationSettings {
  return {name: PRIMARY, isPrimary: true, prune: true, backup, ...defined({location: backup.location})}
}

/** Returns all destinations, the primary one first. */
export function destinationsOf(settings: Destinations): DestinationSettings[] {
  return [primaryDestination(settings), ...settings.copies]
}

/** Pairs a service with its primary destination, which receives its new backups. */
export function primaryTarget(settings: Pick<Destinations, 'backup'>, service: ServiceSettings): BackupTarget {
  return {name: service.name, service, destination: primaryDestination({backup: service.primary ?? settings.backup})}
}

/** Pairs every service that has backups with its primary destination. Deleted guests are included. */
export function primaryTargets(settings: Pick<AutopilotSettings, 'backup' | 'services'>): BackupTarget[] {
  return settings.services
    .filter(({backup, isGone}) => backup || isGone)
    .map((service) => primaryTarget(settings, service))
}

/**
 * Pairs these services with each destination that receives copies of their backups. The pairs are ordered by
 * destination.
 */
export function copyTargets(
  {copies}: Pick<Destinations, 'copies'>,
  services: readonly ServiceSettings[],
): BackupTarget[] {
  return copies.flatMap((destination) =>
    services
      .filter((service) => receives(destination, service))
      .map((service) => ({name: `${service.name}@${destination.name}`, service, destination})),
  )
}

/** Returns the retention policy of a target: that of the copy destination, else the service's, else the general one. */
export function retentionAt({destination, service}: BackupTarget): Retention {
  return (destination.hasOwnRetention ? undefined : service.retention) ?? destination.backup.retention
}

/** Returns the schedule on which the daemon backs up a service, unless a Proxmox job does. */
export function scheduleOf({backup}: Pick<Destinations, 'backup'>, service: ServiceSettings): string {
  return service.schedule ?? backup.schedule
}

/** Groups the services with backups by their schedule, apart from those that follow `backup.schedule`. */
export function ownSchedules(settings: Pick<AutopilotSettings, 'backup' | 'services'>): Map<string, ServiceSettings[]> {
  const services = settings.services.filter((service) => service.backup && hasOwnSchedule(settings, service))
  return Map.groupBy(services, (service) => scheduleOf(settings, service))
}

export function hasOwnSchedule(settings: Pick<Destinations, 'backup'>, service: ServiceSettings): boolean {
  return scheduleOf(settings, service) !== settings.backup.schedule
}

/** False if the target's destination is paused. Work that the user has not aimed at that destination skips it. */
export function isActive({destination}: Pick<BackupTarget, 'destination'>): boolean {
  return destination.isPaused !== true
}

/** Returns the advice for a paused destination. */
export function resumeHint(name: string): Prose {
  return prose`To resume ${name}, remove "enabled: false" from its entry in backup.copies: ${homelab`autopilot edit`}`
}

/** Returns the `refused` failure for an attempt to store or delete backups at a paused destination. */
export function pausedDestination({name}: DestinationSettings): Failure {
  return failure('refused', `the destination ${name} is paused, so nothing is copied to it or deleted from it`, {
    hint: resumeHint(name),
  })
}

/** Pairs a service with each of its backup destinations, the primary one first. */
export function targetsOf(settings: Destinations, service: ServiceSettings): BackupTarget[] {
  return [primaryTarget(settings, service), ...copyTargets(settings, [service])]
}

/**
 * Returns a service's backup destinations that come before the given one. Used to detect a destination that points to
 * the same storage as an earlier one.
 */
export function targetsBefore(settings: Destinations, target: BackupTarget): BackupTarget[] {
  const targets = targetsOf(settings, target.service)
  const index = targets.findIndex(({name}) => name === target.name)
  return targets.slice(0, Math.max(0, index))
}

/** Returns the failure for a copy destination that points to the same storage as an earlier destination. */
export function sharedDestination({destination: {name}, service}: BackupTarget, earlier: BackupTarget): Failure {
  const backupsOrCopies = earlier.destination.isPrimary ? 'backups' : `copies in ${earlier.destination.name}`
  return failure(
    'config-invalid',
    `cannot copy ${service.name} to ${name}: that destination uses the same storage as the service's ${backupsOrCopies}`,
    {
      hint: `Choose another destination for ${name} in backup.copies`,
      details: {reason: SHARED_DESTINATION},
    },
  )
}

export function isSharedDestination({details}: Failure): boolean {
  return details?.reason === SHARED_DESTINATION
}

function receives({backup, isSynced, services}: DestinationSettings, service: ServiceSettings): boolean {
  if (service.name === CLUSTER_EXPORT || service.isRemoved) return storesFiles(backup)
  // This destination is filled by a Proxmox Backup Server sync job, which copies from the default backup storage. It
  // never receives guests that are backed up to another `storage`.
  if (isSynced && service.storage !== undefined) return false
  // A Proxmox storage can only hold backups of the guests in its cluster.
  return (services?.includes(service.name) ?? true) && (storesFiles(backup) || isInCluster(service))
}

export function storesFiles({repository, root}: BackupSettings): boolean {
  return root !== undefined || repository !== undefined
}

/**
 * True if backups at the destination cannot be read without the user's password. A generated password does not count,
 * because it is stored next to the repository.
 */
export function isEncrypted(backup: BackupSettings): boolean {
  return backup.backend === 'restic' && storesFiles(backup) && backup.repositoryPassword !== undefined
}

/**
 * Returns the destinations that store the recovery bundle (the backup of the cluster's configuration). The local state
 * folder does not count, because it would be lost with this machine.
 */
export function bundleTargets(settings: AutopilotSettings): BackupTarget[] {
  const {clusterExport: service} = settings
  if (service === undefined) return []
  return service.primary === undefined ? targetsOf(settings, service) : copyTargets(settings, [service])
}

/** Returns the `bundleTargets` whose bundle is kept up to date, which excludes paused destinations. */
export function activeBundleTargets(settings: AutopilotSettings): BackupTarget[] {
  return bundleTargets(settings).filter(isActive)
}

/** Returns all services, plus the internal service that backs up the cluster's configuration. */
export function withExport({clusterExport, services}: AutopilotSettings): readonly ServiceSettings[] {
  return clusterExport === undefined ? services : [...services, clusterExport]
}

/** Returns the target that a step, a lock or a transfer is named after. Undefined if the config file has none. */
export function targetNamed(settings: AutopilotSettings, name: string): BackupTarget | undefined {
  const services = withExport(settings)
  const service = services.find((candidate) => candidate.name === name)
  if (service !== undefined) return primaryTarget(settings, service)
  return copyTargets(settings, services).find((target) => target.name === name)
}

/** True for the VMs and containers of the Proxmox VE cluster. */
export function isInCluster({type}: Pick<ServiceSettings, 'type'>): boolean {
  return type === 'vm' || type === 'lxc'
}

/** The `details.reason` of the failure for a guest whose storage is named by neither the config file nor a job. */
export const NO_STORAGE = 'no-storage'

/** Describes a guest that gets no scheduled backups for that reason. */
export const UNSCHEDULED = 'not in any enabled backup job, and the config file names no storage'

export function lacksStorage({details}: Failure): boolean {
  return details?.reason === NO_STORAGE
}

/** The hint for a Proxmox storage that the config file describes, but the cluster lacks. */
export const ADD_STORAGE = prose`To add the storage: ${homelab`autopilot init`}`

/** Returns the folder in which a destination keeps its files on the autopilot's machine, if it has one. */
export function localFolder({repository, root}: BackupSettings): string | undefined {
  const address = repository ?? root
  return address?.startsWith('/') === true ? address : undefined
}
