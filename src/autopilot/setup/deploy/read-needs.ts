import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {asSavedValues, rootSettings} from '../../../domain/backup/root-settings.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {hidesVariables} from '../../../domain/guest-config/variables.js'
import type {Guest} from '../../../domain/guest.js'
import {passthroughKeys, ROOT_ONLY} from '../../../domain/restore-test/isolation.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {ReleaseGate} from '../../../services/access/release.js'
import {settingsNeedingRoot} from '../../../services/backup/restore-route.js'
import {fanOut} from '../../../services/operation/fan-out.js'
import {PoolRole} from '../../../services/role/pool-role.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster, targetsOf} from '../../core/settings/target.js'
import {backupStorage} from '../../destinations/proxmox/storage-choice.js'
import {isProxmoxStorage, storageOf} from '../../destinations/proxmox/volumes.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import {guestsOfSeries} from '../../platforms/proxmox/series/guests.js'
import {updateObstacle, type RuleContext} from '../../platforms/proxmox/update-obstacles.js'
import {accessNeeds, futureService, type AccessNeeds, type GuestFacts} from './needs.js'

/**
 * The failure kinds of a guest lookup when the guest was deleted, the login cannot see it, or its name is ambiguous.
 */
const NOT_IDENTIFIED: ReadonlySet<string> = new Set(['ambiguous-name', 'not-found', 'permission'])

/**
 * Works out which permissions the autopilot needs for the configured guests. Queries the cluster, and fails with the
 * API's error, such as `unreachable`.
 * @param login whether the autopilot will use its own API token or the current user's login
 */
export function readNeeds(
  pve: Pve,
  settings: AutopilotSettings,
  login: 'deployed-token' | 'this-login',
  {addressesOf, batch = {}}: {readonly addressesOf?: RuleContext['addressesOf']; readonly batch?: object} = {},
): ResultAsync<AccessNeeds, Failure> {
  const reads = ClusterReads.of(pve, batch)
  const storagesOf = async (service: ServiceSettings, guest?: Guest): Promise<string[]> => {
    const targets = service.backup ? targetsOf(settings, service).filter((target) => isProxmoxStorage(target)) : []
    // Skip a backup destination whose Proxmox storage cannot be determined, so that the remaining required privileges
    // are still listed. The next scan of the backups reports the problem.
    const found = await Promise.all(targets.map((target) => storageOf({...target, reads}, guest).unwrapOr([])))
    return found.flat()
  }

  const factsOf = (service: ServiceSettings, vmids: readonly number[]): ResultAsync<GuestFacts | undefined, Failure> =>
    safeTry(async function* () {
      const guest = yield* reads
        .guest(service)
        .orElse((failed) => (NOT_IDENTIFIED.has(failed.kind) ? ok(undefined) : err(failed)))
      // The autopilot still needs privileges on a deleted guest's VMID, or Proxmox VE would hide that guest's backups.
      // Drop them only when another guest reuses the VMID.
      const vmid = guest?.vmid ?? (vmids.includes(service.vmid ?? 0) ? undefined : service.vmid)
      if (vmid === undefined) return ok(undefined)

      // The fallback storage takes over as soon as the guest's job is disabled.
      const withoutJob = settings.backup.fallbackStorage === undefined ? [] : await storagesOf(service)
      const backupStorages = [...new Set([...(await storagesOf(service, guest)), ...withoutJob])]
      if (guest === undefined) return ok({vmid, backupStorages, needsRoot: false})

      const read = await pve.repository(GuestRepository).config(guest)
      if (read.isErr()) return ok({vmid, backupStorages, needsRoot: false, hasVariables: hidesVariables(read.error)})

      const config = read.value
      const removedInTests = passthroughKeys(guest.type, config).filter(
        (key) => service.restoreTest && ROOT_ONLY.test(key),
      )
      const lines = [...rootSettings(guest.type, asSavedValues(config)), ...removedInTests]
      const rootOnly = login === 'this-login' ? yield* settingsNeedingRoot(pve, lines) : lines
      return ok({vmid, config, backupStorages, needsRoot: rootOnly.length > 0, hasVariables: 'env' in config})
    })

  // A guest that cannot be examined gets no access for updates, because it may be one that the rule must skip.
  const isSkippedByRule = (service: ServiceSettings): Promise<boolean> =>
    reads
      .guest(service)
      .andThen((guest) => updateObstacle(pve, guest, {settings, ...defined({addressesOf})}, reads))
      .match(
        (obstacle) => obstacle !== undefined && !obstacle.isTemporary && !obstacle.isListed,
        () => true,
      )

  return safeTry(async function* () {
    const release = Number.parseInt(yield* pve.service(ReleaseGate).release())
    const vmids = (yield* reads.resources()).guests.map(({vmid}) => vmid)
    const services = settings.services.filter((service) => isInCluster(service) && !service.isGone)
    const read = (service: ServiceSettings): ResultAsync<GuestFacts | undefined, Failure> =>
      factsOf(service, vmids).map(async (facts) =>
        facts && service.update?.isByRule ? {...facts, isSkippedByRule: await isSkippedByRule(service)} : facts,
      )
    const guests = new Map<string, GuestFacts>()
    for (const result of await fanOut(services, ({name}) => name, read, {parallel: 4})) {
      if (!result.ok) return err(result.error)
      if (result.value !== undefined) guests.set(result.target, result.value)
    }

    const jobs = yield* reads.scheduledJobs()
    const future = futureService('vm')
    // Without a configured storage, a new guest uses the storage of whichever job will include it.
    const followsJobs = (await backupStorage(reads, settings.backup, undefined)).isErr()
    const jobStorages = followsJobs ? compact(jobs.map(({storage}) => storage)) : []
    const defaultStorages = settings.guests === undefined ? [] : [...(await storagesOf(future)), ...jobStorages]
    const zones = await pve.service(PoolRole).zones()
    const inSeries = new Map<number, Guest>()
    for (const series of settings.snapshotSeries ?? []) {
      for (const guest of (yield* guestsOfSeries(pve, settings, series)).guests) inSeries.set(guest.vmid, guest)
    }

    const seriesGuests = [...inSeries.values()].map(({type, vmid}) => ({type, vmid}))
    return ok(accessNeeds(settings, {release, guests, vmids, defaultStorages, zones, seriesGuests}))
  })
}
