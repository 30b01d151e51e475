import {failure, type Failure} from '../../domain/failure.js'
import type {AutopilotSettings, BackupSettings, DestinationSettings, ServiceSettings} from './settings.js'

/** Name of the destination that the `backup` section configures. */
export const PRIMARY = 'backup'
/** Name and type of the service that stores the exports of the cluster. No other service name can start with an underscore. */
export const CLUSTER_EXPORT = '_cluster'
const SHARED_DESTINATION = 'shared-destination'

/** A service together with one of its destinations. */
export interface Target {
  /** Name of the target in locks, steps and alerts: `photos` for the primary destination, `photos@cloud` for a copy. */
  readonly name: string
  readonly service: ServiceSettings
  readonly destination: DestinationSettings
}

type Destinations = Pick<AutopilotSettings, 'backup' | 'copies'>

function primaryDestination({backup}: Pick<Destinations, 'backup'>): DestinationSettings {
  return {name: PRIMARY, isPrimary: true, prune: true, backup}
}

/** Returns all destinations, the primary one first. */
export function destinationsOf(settings: Destinations): DestinationSettings[] {
  return [primaryDestination(settings), ...settings.copies]
}

/** Returns the target (service and destination) that receives a service's new backups. */
export function primaryTarget(settings: Pick<Destinations, 'backup'>, service: ServiceSettings): Target {
  return {name: service.name, service, destination: primaryDestination({backup: service.primary ?? settings.backup})}
}

/** Returns the primary targets of all services that have backups, including deleted guests. */
export function primaryTargets(settings: Pick<AutopilotSettings, 'backup' | 'services'>): Target[] {
  return settings.services
    .filter(({backup, isGone}) => backup || isGone)
    .map((service) => primaryTarget(settings, service))
}

/** Returns the targets that receive copies of these services, ordered by destination. */
export function copyTargets({copies}: Pick<Destinations, 'copies'>, services: readonly ServiceSettings[]): Target[] {
  return copies.flatMap((destination) =>
    services
      .filter((service) => receives(destination, service))
      .map((service) => ({name: `${service.name}@${destination.name}`, service, destination})),
  )
}

/** Returns the names of the copy targets that a recovery with these settings would search. */
export function copyTargetNames(settings: AutopilotSettings): string[] {
  const services = withExport(settings).filter(({backup}) => backup)
  return copyTargets(settings, services).map(({name}) => name)
}

/** Returns all targets of a service, the primary one first. */
export function targetsOf(settings: Destinations, service: ServiceSettings): Target[] {
  return [primaryTarget(settings, service), ...copyTargets(settings, [service])]
}

/**
 * Returns the service's targets that are listed before this one. If two targets use the same storage, the later one is
 * refused.
 */
export function targetsBefore(settings: Destinations, target: Target): Target[] {
  const targets = targetsOf(settings, target.service)
  const index = targets.findIndex(({name}) => name === target.name)
  return targets.slice(0, Math.max(0, index))
}

/** Returns the failure for a copy destination that points to the same storage as an earlier destination. */
export function sharedDestination({destination: {name}, service}: Target, earlier: Target): Failure {
  const what = earlier.destination.isPrimary ? 'backups' : `copies in ${earlier.destination.name}`
  return failure(
    'config-invalid',
    `cannot copy ${service.name} to ${name}: that destination already holds its ${what}`,
    {
      hint: `Choose another destination for ${name} in backup.copies`,
      details: {reason: SHARED_DESTINATION},
    },
  )
}

export function isSharedDestination({details}: Failure): boolean {
  return details?.['reason'] === SHARED_DESTINATION
}

function receives({backup, isSynced, services}: DestinationSettings, service: ServiceSettings): boolean {
  if (service.name === CLUSTER_EXPORT) return storesFiles(backup)
  // A guest that overrides `storage` is not backed up to the Proxmox Backup Server that the sync job pulls from.
  if (isSynced && service.storage !== undefined) return false
  // A Proxmox storage accepts only the guests of its cluster.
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
 * Returns the targets that hold a recovery bundle. The state folder does not count, because it would be lost with this
 * machine.
 */
export function bundleTargets(settings: AutopilotSettings): Target[] {
  const {clusterExport: service} = settings
  if (service === undefined) return []
  return service.primary === undefined ? targetsOf(settings, service) : copyTargets(settings, [service])
}

/** Returns all services plus the internal service that stores the cluster export. */
export function withExport({clusterExport, services}: AutopilotSettings): readonly ServiceSettings[] {
  return clusterExport === undefined ? services : [...services, clusterExport]
}

/** True for the VMs and containers of the Proxmox VE cluster. */
export function isInCluster({type}: Pick<ServiceSettings, 'type'>): boolean {
  return type === 'vm' || type === 'lxc'
}
