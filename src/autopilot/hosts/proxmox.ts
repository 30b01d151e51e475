import {ok, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import {defined} from '../../domain/defined.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {fail, type Failure} from '../../domain/failure.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {fanOut} from '../../services/operation/fan-out.js'
import {Service} from '../../services/service.js'
import {withoutTestGuests} from '../services/test-guests.js'
import {isListedAs, isNameUnknown, newServiceName, type ListedService} from '../settings/known-guest.js'
import type {AutopilotSettings, ServiceSettings} from '../settings/settings.js'
import type {PackageManager} from '../settings/update.js'

interface DraftService extends Pick<ServiceSettings, 'name' | 'storage' | 'type'> {
  readonly vmid: number
  /** Set if the guest's backups are stored on a disk of the same node that runs the guest. */
  readonly sameNode?: true
  /** Set if the guest is stopped during setup. It is probably meant to be off, so it is not monitored. */
  readonly stopped?: true
  /** The package manager inside the container. Absent until `withPackages` has detected it. */
  readonly packages?: PackageManager
  /**
   * Set if a container has the tag that the Proxmox community scripts add when they install it. This is only a hint,
   * because users can set the same tag.
   */
  readonly hasHelperScript?: true
}

export interface AutopilotDraft {
  /** The most suitable storage for backups; absent if there is none. */
  readonly storage?: string
  readonly services: readonly DraftService[]
}

/** The guests that were created or deleted since the config file was written. */
export interface GuestChanges {
  readonly added: readonly DraftService[]
  /** Names of services whose guests were deleted. */
  readonly gone: readonly string[]
}

const READS = 8
const HELPER_SCRIPT_TAG = 'community-script'
/** The package managers of containers by their `ostype`. */
const PACKAGES_OF = dictionary<PackageManager>({
  debian: 'apt',
  devuan: 'apt',
  ubuntu: 'apt',
  centos: 'dnf',
  fedora: 'dnf',
  alpine: 'apk',
})

/** Collects the guests and storages for a config file. */
export class AutopilotInventory extends Service {
  /**
   * Proposes a storage and one service per guest. Fails with `not-found` if `wanted` is not a backup storage, and with
   * the failure of the cluster request.
   * @param wanted storage for the backups; by default the best one
   */
  draft(wanted?: string): ResultAsync<AutopilotDraft, Failure> {
    return this.cluster.resources().andThen((resources) => {
      const names = new Set(
        resources.storages.flatMap((candidate) => (candidate.content.includes('backup') ? candidate.storage : [])),
      )
      return wanted === undefined || names.has(wanted)
        ? ok(draftOf(resources, wanted, []))
        : fail('not-found', `no backup storage is named "${wanted}"`, {hint: `Storages: ${[...names].join(', ')}`})
    })
  }

  /**
   * Detects each container's package manager, which is needed for updates, and adds it to the draft of the config file.
   */
  async withPackages(draft: AutopilotDraft): Promise<AutopilotDraft> {
    const found = await fanOut(
      (await this.cluster.resources('vm').unwrapOr({guests: []})).guests.filter(({type}) => type === 'lxc'),
      ({vmid}) => String(vmid),
      (guest) => this.guests.config(guest).map(({ostype}) => PACKAGES_OF[String(ostype)]),
      {parallel: READS},
    )
    const packagesOf = (vmid: number): PackageManager | undefined => {
      const result = found.find(({target}) => target === String(vmid))
      return result?.ok === true ? result.value : undefined
    }
    return {
      ...draft,
      services: draft.services.map((service) => ({...service, ...defined({packages: packagesOf(service.vmid)})})),
    }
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
    return this.cluster.current({}).map(async (resources) => {
      const {guests} = resources
      const real = await withoutTestGuests(this.pve, guests, restoreTests.vmids)
      const added = draftOf(resources, backup.storage, listed).services.filter(({storage, vmid}) => {
        const guest = real.find((candidate) => candidate.vmid === vmid)
        if (guest === undefined || listed.some((service) => isListedAs(service, guest))) return false
        // The setting `guests: all` already covers every guest. Add an entry for a guest only if it needs a backup
        // storage other than the default.
        return all === undefined || (storage !== undefined && !all.isLeftOut(guest))
      })
      const missing = listed.filter((service) => !guests.some((guest) => isListedAs(service, guest)))
      const gone = await Promise.all(
        missing.map(async (service) => ((await this.isGone(service, guests)) ? service.name : [])),
      )
      return {added, gone: gone.flat()}
    })
  }

  /** True if a guest was certainly deleted. False if the Proxmox user may just lack permission to see it. */
  private async isGone({type, vmid}: ListedService, guests: readonly Guest[]): Promise<boolean> {
    if (type !== 'vm' && type !== 'lxc') return false
    if (vmid === undefined) return guests.length > 0 && !guests.some((guest) => isNameUnknown(guest))
    return !guests.some((guest) => guest.vmid === vmid) && (await this.cluster.isFree(vmid)).unwrapOr(false)
  }
}

/**
 * Proposes a service for each guest, and a storage for its backups.
 * @param wanted the preferred storage, by default the best one. If a guest's node lacks it, that node's best storage is
 * used.
 */
export function draftOf(
  {guests, storages}: Pick<ClusterResources, 'guests' | 'storages'>,
  wanted: string | undefined,
  listed: readonly ListedService[],
): AutopilotDraft {
  const rank = ({shared, type}: NodeStorage): number => (type === 'pbs' ? 2 : shared ? 1 : 0)
  const free = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number => totalBytes - usedBytes
  const ranked = storages
    .filter(({available, content}) => available && content.includes('backup'))
    .sort((a, b) => rank(b) - rank(a) || free(b) - free(a))
  const best = wanted ?? ranked[0]?.storage
  const names = new Set(listed.map(({name}) => name))
  const services = guests
    .filter((guest) => !guest.template && (listed.length === 0 || !isNameUnknown(guest)))
    .sort(byVmid)
    .map((guest) => {
      const {node, status, type, vmid} = guest
      const unique = newServiceName(guest, names)
      names.add(unique)
      const here = ranked.filter((candidate) => candidate.node === node)
      const used = here.find(({storage}) => storage === best) ?? here[0]
      const other = used?.storage === best ? undefined : used?.storage
      const isSameNode = used !== undefined && rank(used) === 0
      const service = {name: unique, type: type === 'qemu' ? ('vm' as const) : ('lxc' as const), vmid}
      return {
        ...service,
        ...defined({storage: other}),
        ...(isSameNode && {sameNode: true as const}),
        ...(status === 'stopped' && {stopped: true as const}),
        ...(type === 'lxc' && guest.tags.includes(HELPER_SCRIPT_TAG) && {hasHelperScript: true as const}),
      }
    })
  return {...defined({storage: best}), services}
}
