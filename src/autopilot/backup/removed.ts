import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import type {Autopilot} from '../core/autopilot.js'
import {addressOf} from '../core/programs/remote-host.js'
import {validName} from '../core/settings/known-guest.js'
import type {AutopilotSettings, ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget, storesFiles, targetsOf, type BackupTarget} from '../core/settings/target.js'
import type {Receipt} from '../core/state/catalog-records.js'
import {assess} from './catalog/verdict.js'
import {protectedRuns} from './protections.js'
import {isManaged, scanTarget} from './scan.js'

/** The backups that this autopilot made of one service, at one destination. */
export interface OwnBackups {
  readonly target: BackupTarget
  readonly receipts: readonly Receipt[]
  /** The IDs of the protected backups among them. */
  readonly protectedIds: readonly string[]
  /** Why the backups cannot be deleted now. `receipts` may then be outdated. */
  readonly obstacle?: string
}

/** Returns settings with which the backups of a removed service can be read. They are only in file destinations. */
export function removedService(name: string): ServiceSettings {
  return {name, type: 'generic', backup: false, isRemoved: true, paths: [], exclude: []}
}

/** Returns the removed services that the state database knows backups of. */
export function removedServices({catalog, settings}: Autopilot): ServiceSettings[] {
  return catalog
    .fileServices()
    .filter((name) => isUnused(settings, name))
    .map((name) => removedService(name))
}

/** Returns a removed service if any destination has backups of it. Undefined for a name that the config file uses. */
export async function findRemoved(autopilot: Autopilot, name: string): Promise<ServiceSettings | undefined> {
  const {catalog, settings} = autopilot
  if (!isUnused(settings, name)) return undefined

  const service = removedService(name)
  for (const target of fileTargets(settings, service)) {
    if (catalog.replicas(target).length > 0) return service

    const {foreign = []} = await scanTarget(autopilot, target).unwrapOr({foreign: undefined})
    if (catalog.replicas(target).length + foreign.length > 0) return service
  }

  return undefined
}

/**
 * Fails with `already-exists` if a new service would continue, and later prune, the backups of a removed service that
 * had the same name but another folder.
 * @param source the folder, or the file of a Compose project
 */
export async function checkNotAdopting(
  autopilot: Autopilot,
  {host, name}: ServiceSettings,
  source: string,
): Promise<Result<void, Failure>> {
  const {catalog, settings} = autopilot
  const service = removedService(name)
  const folder = source.replace(/\/[^/]+\.ya?ml$/, '')
  ignoreFailure(await scanTarget(autopilot, primaryTarget(settings, service)), 'the scan records its own failure')
  const earlier = fileTargets(settings, service).flatMap((target) => existingReplicas(autopilot, target))
  const isOfFolder = ({components = [], host: address}: Receipt): boolean =>
    address === addressOf(host) && components.some((stored) => [stored.name, ...(stored.paths ?? [])].includes(folder))
  if (earlier.length === 0) catalog.forgetService(name)
  if (earlier.length === 0 || earlier.some(({receipt}) => isOfFolder(receipt))) return ok()
  return fail('already-exists', `a removed service named ${name} still has backups, and they are of another folder`, {
    hint: 'Choose another name with --name. If the folder has only moved, add --skip-test to continue those backups',
  })
}

/** Lists the backups that this autopilot made of a service, at every destination that has any or cannot be reached. */
export async function ownBackups(autopilot: Autopilot, service: ServiceSettings): Promise<OwnBackups[]> {
  const found: OwnBackups[] = []
  for (const target of fileTargets(autopilot.settings, service)) {
    const scanned = await scanTarget(autopilot, target)
    const own = existingReplicas(autopilot, target).filter((replica) => isManaged(autopilot, replica))
    const receipts = own.map(({receipt}) => receipt)
    const kept = protectedRuns(autopilot, service)
    const backups = {target, receipts, protectedIds: receipts.filter(({run}) => kept.has(run)).map(({id}) => id)}
    if (scanned.isErr()) found.push({...backups, obstacle: scanned.error.message})
    else if (receipts.length === 0) continue
    else if (target.destination.isImmutable) found.push({...backups, obstacle: 'it is append-only'})
    else if (target.destination.isPaused) found.push({...backups, obstacle: 'it is paused'})
    else found.push(backups)
  }

  return found
}

/** Deletes backups, and returns them with the reason if that failed. */
export async function deleteBackups(autopilot: Autopilot, backups: OwnBackups): Promise<OwnBackups> {
  const {obstacle, receipts, target} = backups
  if (obstacle !== undefined) return backups

  const deleted = await autopilot.drivers.destination(target).andThen((destination) => destination.delete(receipts))
  if (deleted.isErr()) return {...backups, obstacle: deleted.error.message}

  for (const {id} of receipts) autopilot.catalog.forget(target, id)
  return backups
}

function existingReplicas({catalog}: Autopilot, target: BackupTarget) {
  return catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
}

function fileTargets(settings: AutopilotSettings, service: ServiceSettings): BackupTarget[] {
  return targetsOf(settings, service).filter(({destination}) => storesFiles(destination.backup))
}

/** True for a valid service name that no service has, or has its backups stored under. It is safe as a folder name. */
function isUnused({services, skipped}: AutopilotSettings, name: string): boolean {
  const isTaken =
    services.some((service) => service.guestName === name) ||
    [...services, ...skipped].some((service) => service.name === name || service.storedAs === name)
  return !isTaken && validName(name, 'invalid') === name
}
