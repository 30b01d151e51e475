import type {ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../../domain/cluster/resources.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {failAsync, type Failure} from '../../../domain/failure.js'
import {byVmid, type Guest} from '../../../domain/guest.js'
import {isNameUnknown} from '../../../domain/guest/nameless.js'
import {AUTOPILOT_TEST_VMIDS} from '../../../domain/restore-test/test-guest.js'
import type {NodeStorage} from '../../../domain/storage/storage.js'
import {Service} from '../../../services/service.js'
import type {OwningJob} from '../../core/drivers/destination.js'
import {isListedAs, newServiceName, type ListedService} from '../../core/settings/known-guest.js'
import type {AutopilotSettings, BackupSettings, ServiceSettings} from '../../core/settings/settings.js'
import {namesServerOrPath} from '../../core/settings/storage-setting.js'
import {readJobCoverage, type JobCoverage} from './job-coverage.js'
import {withoutTestGuests} from './test-guests.js'

interface DraftService extends Pick<ServiceSettings, 'name' | 'storage' | 'type'> {
  readonly vmid: number
  /** The Proxmox job that already backs up the guest. */
  readonly job?: OwningJob
  /** Set if a Proxmox job leaves the guest out on purpose. */
  readonly isExcluded?: true
  /** Set if the guest's backups are stored on a disk of the same node that runs the guest. */
  readonly sameNode?: true
  /** Set if the guest is stopped during setup. It is probably meant to be off, so it is not monitored. */
  readonly stopped?: true
  /**
   * Set if a container has the tag that the Proxmox community scripts add when they install it. This is only a hint,
   * because users can set the same tag.
   */
  readonly hasHelperScript?: true
}

export interface AutopilotDraft {
  /** The most suitable storage for backups; absent if there is none. */
  readonly storage?: string
  /** True if `storage` applies to all guests. Otherwise it is the fallback for guests without a job. */
  readonly isPinned?: boolean
  readonly services: readonly DraftService[]
  /** Absent if the cluster has no backup jobs. */
  readonly coverage?: JobCoverage
}

interface DraftFacts extends Pick<ClusterResources, 'guests' | 'storages'> {
  readonly coverage?: JobCoverage | undefined
}

/** True if no Proxmox job backs up or excludes the guest. */
export function needsOwnBackup({isExcluded, job}: DraftService): boolean {
  return job === undefined && !isExcluded
}

/**
 * Makes the storage of a draft apply to all guests. Those whose jobs use another one get their job's storage, because
 * the autopilot would otherwise back them up a second time.
 */
export function withPinnedStorage(draft: AutopilotDraft): AutopilotDraft {
  const services = draft.services.map((service) =>
    service.job === undefined || service.job.storage === draft.storage
      ? service
      : {...service, storage: service.job.storage},
  )
  return {...draft, isPinned: true, services}
}

/** Removes all storages from a draft. The autopilot then follows the Proxmox jobs, and backs up no guest itself. */
export function withJobsOnly({storage: _default, ...draft}: AutopilotDraft): AutopilotDraft {
  const services = draft.services.map(({sameNode, storage: _own, ...service}) => ({
    ...service,
    ...(service.job && defined({sameNode})),
  }))
  return {...draft, services}
}

/** The guests that were created or deleted since the config file was written. */
export interface GuestChanges {
  readonly added: readonly DraftService[]
  /** Names of services whose guests were deleted. */
  readonly gone: readonly string[]
}

const HELPER_SCRIPT_TAG = 'community-script'

/** Collects the guests and storages for a config file. */
export class AutopilotInventory extends Service {
  /**
   * Proposes a storage and one service per guest. Fails with `not-found` if `wanted` is not a backup storage, and with
   * the failure of the cluster request.
   * @param wanted storage for the backups; by default the best one
   */
  draft(wanted?: string, isLeftOut: (guest: Guest) => boolean = () => false): ResultAsync<AutopilotDraft, Failure> {
    const found = this.cluster.resources().map(async (resources) => ({
      ...resources,
      guests: await withoutTestGuests(this.pve, resources.guests, AUTOPILOT_TEST_VMIDS),
    }))
    return found.andThen((resources) => {
      const backupStorages = resources.storages.filter(({content}) => content.includes('backup'))
      const names = new Set(backupStorages.map(({storage}) => storage))
      const guests = resources.guests.filter((guest) => !isLeftOut(guest))
      return wanted === undefined || names.has(wanted)
        ? this.withCoverage({...resources, guests}).map((facts) => draftOf(facts, wanted, []))
        : failAsync('not-found', `no backup storage is named "${wanted}"`, {hint: `Storages: ${[...names].join(', ')}`})
    })
  }

  /** Compares a config file with the cluster. Fails with the failure of the cluster request. */
  changes({
    backup,
    guests: all,
    restoreTests,
    services,
    skipped,
  }: Pick<AutopilotSettings, 'backup' | 'guests' | 'restoreTests' | 'services' | 'skipped'>): ResultAsync<
    GuestChanges,
    Failure
  > {
    const listed: readonly ListedService[] = [...services, ...skipped]
    const facts = this.cluster.current({}).andThen((resources) => this.withCoverage(resources))
    return facts.map(async (resources) => {
      const {guests, storages} = resources
      const real = await withoutTestGuests(this.pve, guests, restoreTests.vmids)
      const usual = backup.storage ?? backup.fallbackStorage
      const proposed = draftForFile(resources, backup, listed)
      const added = proposed.services.filter(({storage, vmid}) => {
        const guest = real.find((candidate) => candidate.vmid === vmid)
        if (guest === undefined || listed.some((service) => isListedAs(service, guest))) return false
        if (all === undefined) return true

        // The setting `guests: all` already covers every guest. Add an entry only if the guest cannot use the default
        // storage, so that a guest never moves away from its existing backups.
        const lacksDefault = !storages.some((found) => found.node === guest.node && found.storage === usual)
        return lacksDefault && storage !== undefined && !all.isLeftOut(guest)
      })
      const missing = listed.filter((service) => !guests.some((guest) => isListedAs(service, guest)))
      const gone = await Promise.all(
        missing.map(async (service) => ((await this.isGone(service, guests)) ? service.name : [])),
      )
      return {added, gone: gone.flat()}
    })
  }

  private withCoverage({guests, storages}: ClusterResources): ResultAsync<DraftFacts, Failure> {
    return readJobCoverage(this.pve, guests).map((coverage) => ({guests, storages, coverage}))
  }

  /** True if a guest was certainly deleted. False if the Proxmox user may just lack permission to see it. */
  private async isGone({type, vmid}: ListedService, guests: readonly Guest[]): Promise<boolean> {
    if (type !== 'vm' && type !== 'lxc') return false
    if (vmid === undefined) return guests.length > 0 && !guests.some((guest) => isNameUnknown(guest))
    return !guests.some((guest) => guest.vmid === vmid) && (await this.cluster.isFree(vmid)).unwrapOr(false)
  }
}

/**
 * Proposes a service for each guest, and a storage for its backups. A guest gets a storage of its own only if it has
 * no job and cannot use the default one.
 * @param wanted the preferred storage, by default the one that the jobs use most, or else the best one. If a guest's
 * node lacks it, that node's best storage is used.
 */
export function draftOf(
  {coverage, guests, storages}: DraftFacts,
  wanted: string | undefined,
  listed: readonly ListedService[],
): AutopilotDraft {
  const rank = ({shared, type}: NodeStorage): number => {
    if (type === 'pbs') return 2
    return shared ? 1 : 0
  }

  const free = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number => totalBytes - usedBytes
  const ranked = storages
    .filter(({available, content}) => available && content.includes('backup'))
    .sort((a, b) => rank(b) - rank(a) || free(b) - free(a))
  const best = wanted ?? mainJobStorage(coverage) ?? ranked[0]?.storage
  const names = new Set(listed.map(({name}) => name))
  const services = guests
    .filter((guest) => !guest.template && (listed.length === 0 || !isNameUnknown(guest)))
    .sort(byVmid)
    .map((guest) => {
      const {node, status, type, vmid} = guest
      const unique = newServiceName(guest, names)
      names.add(unique)
      const here = ranked.filter((candidate) => candidate.node === node)
      const jobs = coverage?.jobs.get(vmid) ?? []
      const job = jobs.find(({storage}) => storage === best) ?? jobs[0]
      const isExcluded = coverage?.excluded.has(vmid) === true
      const usable = here.find(({storage}) => storage === best) ?? here[0]
      const chosen = isExcluded ? undefined : (job ?? usable)?.storage
      const used = [chosen, ...jobs.map(({storage}) => storage)]
      const local = here.filter((candidate) => rank(candidate) === 0)
      const other = job !== undefined || chosen === best ? undefined : chosen
      const isSameNode = used.every((name) => local.some(({storage}) => storage === name))
      const service = {name: unique, type: type === 'qemu' ? ('vm' as const) : ('lxc' as const), vmid}
      return {
        ...service,
        ...defined({storage: other, job}),
        ...(isExcluded && {isExcluded}),
        ...(isSameNode && {sameNode: true as const}),
        ...(status === 'stopped' && {stopped: true as const}),
        ...(type === 'lxc' && guest.tags.includes(HELPER_SCRIPT_TAG) && {hasHelperScript: true as const}),
      }
    })
  return {...defined({storage: best, coverage}), services}
}

/**
 * Proposes services for an existing config file. A guest's own storage overrides all backup settings, so it is proposed
 * only as an exception to a default storage that is in effect and exists.
 */
function draftForFile(facts: DraftFacts, backup: BackupSettings, listed: readonly ListedService[]): AutopilotDraft {
  const usual = backup.storage ?? backup.fallbackStorage
  // An outage of the default storage is no reason to send a guest elsewhere for good.
  const storages = facts.storages.map((found) => (found.storage === usual ? {...found, available: true} : found))
  const draft = draftOf({...facts, storages}, usual, listed)
  if (namesServerOrPath(backup) || !storages.some(({storage}) => storage === usual)) return withJobsOnly(draft)
  return backup.storage === undefined ? draft : withPinnedStorage(draft)
}

function mainJobStorage(coverage: JobCoverage | undefined): string | undefined {
  const jobs = compact([...(coverage?.jobs.values() ?? [])].map(([mostFrequent]) => mostFrequent))
  const byStorage = [...Map.groupBy(jobs, ({storage}) => storage).values()]
  return byStorage.sort((a, b) => b.length - a.length)[0]?.[0]?.storage
}
