import type {Guest} from '../../../domain/guest.js'
import type {NodeStorage} from '../../../domain/storage/storage.js'
import {exceptMatcher} from '../../config/guest-services.js'
import {storageCapacities, type StorageCapacity} from '../../destinations/estimate/capacity.js'
import type {ServiceEstimate} from '../../destinations/estimate/storage.js'
import {draftOf, needsOwnBackup} from '../../platforms/proxmox/discovery.js'
import type {JobCoverage} from '../../platforms/proxmox/job-coverage.js'

/** The facts about the cluster that the setup wizard needs. */
export interface SetupFacts {
  readonly guests: readonly Guest[]
  readonly storages: readonly NodeStorage[]
  readonly coverage?: JobCoverage | undefined
  /** The Proxmox storage that the setup wizard suggests for backups. */
  readonly best?: string | undefined
  /** The space that the backups of each guest need. */
  readonly estimates: readonly ServiceEstimate[]
}

interface Space {
  /** The storages that the new config file sends backups to. */
  readonly rooms: readonly StorageCapacity[]
  /** Services that are left out of the space estimate, because their size or destination is unknown. */
  readonly unknown: readonly string[]
}

/**
 * Checks whether the guest backups fit on the storages that the new config file would use. The setup wizard uses this
 * for both its storage prompt and its final warning, so the two always agree.
 * @param storage the chosen storage; by default the one that the wizard suggests
 * @param except names, VMIDs or selectors of excluded guests
 */
export function spaceFor(cluster: SetupFacts, storage: string | undefined, except: readonly string[]): Space {
  const draft = draftOf(cluster, storage, [])
  const isExcluded = exceptMatcher([...except])
  const services = draft.services
    .map((service) => ({service, guest: cluster.guests.find(({vmid}) => vmid === service.vmid)!}))
    .filter(({guest, service}) => !isExcluded(guest) && needsOwnBackup(service))
    .map(({guest, service}) => {
      const estimate = cluster.estimates.find((found) => found.service === service.name)
      const place = {storage: service.storage ?? draft.storage ?? '', node: guest.node}
      return {name: service.name, placed: estimate === undefined ? [] : [{...estimate, place}]}
    })
  const all = services.flatMap(({placed}) => placed)
  return {
    rooms: storageCapacities(cluster.storages, all),
    unknown: services
      .filter(({placed}) => storageCapacities(cluster.storages, placed).length === 0)
      .map(({name}) => name),
  }
}
