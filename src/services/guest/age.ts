import {ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {combineSelectors} from '../../domain/guest/choose.js'
import {createdAt} from '../../domain/guest/origin.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'

/** Number of configurations to read at the same time. */
const PARALLEL = 8

interface GuestsByAge {
  readonly old: readonly Guest[]
  /** Guests whose creation time is unknown. */
  readonly unknown: readonly Guest[]
}

/**
 * Determines the age of guests. Proxmox VE stores no creation time for containers, and a cloned VM inherits that of its
 * template.
 */
export class AgeService extends Service {
  /**
   * Finds guests that are older than the given age. Reads their configurations, because lists may still describe a deleted guest
   * with the same VMID.
   * @param selectors selectors that the guests must still match
   */
  async olderThan(
    guests: readonly Guest[],
    ageMs: number,
    selectors: readonly string[],
  ): Promise<Result<GuestsByAge, Failure>> {
    const now = this.pve.serverClock.now()
    const read = await fanOut(
      guests,
      ({vmid}) => String(vmid),
      async (guest) => ok({guest, config: (await this.guests.config(guest)).unwrapOr(undefined)}),
      {parallel: PARALLEL, failFast: false},
    )
    return combineSelectors(selectors).map((matches) => {
      const old: Guest[] = []
      const unknown: Guest[] = []
      for (const result of read) {
        if (!result.ok) continue

        const {config, guest} = result.value
        const tags = String(config?.['tags'] ?? '')
          .split(/[;, ]+/)
          .filter(Boolean)
        const name = config?.['name'] ?? config?.['hostname']
        if (config !== undefined && !matches({...guest, tags, ...(name !== undefined && {name: String(name)})})) {
          continue
        }

        const created = createdAt(config?.['description'], guest.vmid)
        if (created === undefined) unknown.push(guest)
        else if (now - created > ageMs) old.push(guest)
      }

      return {old, unknown}
    })
  }
}
