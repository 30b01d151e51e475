import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {comparableAddress, configuredAddresses, gainedAddresses} from '../../domain/guest-config/static-addresses.js'
import {hidesVariables} from '../../domain/guest-config/variables.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {readOrigin} from '../../domain/guest/origin.js'
import {shortList} from '../../domain/text/lines.js'
import {AddressService} from '../guest/addresses.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'

type Config = Readonly<Record<string, unknown>>

/** Number of configurations to read at the same time. */
const PARALLEL = 8
const MAX_NAMED = 3

/** Refuses static IP and MAC addresses that other guests have. */
export class AddressCheck extends Service {
  /** Like `requireFree`, for the addresses that an existing guest gains with these options. A template uses none. */
  checkChange(guest: Guest, before: Config, options: Config): ResultAsync<string[], Failure> {
    const gained = gainedAddresses(guest.type, before, options)
    if (gained.length === 0 || guest.template) return okAsync([])

    return this.steps(async function* () {
      const resources = yield* this.cluster.current({})
      const guests = resources.guests.filter(({vmid}) => vmid !== guest.vmid)
      return this.requireFree(gained, {...resources, guests})
    })
  }

  /**
   * Fails with `conflict` if a guest has one of the addresses. Returns a warning if some guests could not be checked.
   * This sends a request for each guest, but none without static addresses.
   */
  async requireFree(
    addresses: readonly string[],
    {guests, nodes}: ClusterResources,
  ): Promise<Result<string[], Failure>> {
    if (addresses.length === 0) return ok([])

    const desired = new Map(addresses.map((address) => [comparableAddress(address), address]))
    const online = new Set(nodes.filter(({status}) => status === 'online').map(({node}) => node))
    const others = guests.filter(({template}) => !template)
    const unchecked = new Set<Guest>()
    const done = await fanOut(
      others,
      ({vmid}) => String(vmid),
      async (guest) => {
        const used = online.has(guest.node) ? await this.#addressesOf(guest) : undefined
        if (used === undefined) unchecked.add(guest)

        const shared = used
          ?.map((address) => desired.get(comparableAddress(address)))
          .find((address) => address !== undefined)
        if (shared === undefined) return ok(undefined)
        return fail('conflict', `${guestLabel(guest)} already has the address ${shared}`, {
          hint: 'Choose another address, or add --allow-duplicate',
          details: {reason: 'address-taken', address: shared, vmid: guest.vmid, node: guest.node},
        })
      },
      {parallel: PARALLEL, failFast: true},
    )
    const taken = done.find((result) => !result.ok)
    if (taken !== undefined) return err(taken.error)
    if (unchecked.size === 0) return ok([])

    const labels = others.filter((guest) => unchecked.has(guest)).map((guest) => guestLabel(guest))
    return ok([
      `cannot read the settings of ${shortList(labels, MAX_NAMED)}, so it was not checked whether ${addresses.join(' or ')} is in use there`,
    ])
  }

  /** The IP and MAC addresses of a guest; undefined if they cannot be read. */
  async #addressesOf(guest: Guest): Promise<string[] | undefined> {
    const read = await this.guests.config(guest)
    if (read.isErr() && hidesVariables(read.error)) {
      const interfaces = await this.pve.service(AddressService).ask(guest).unwrapOr(undefined)
      return interfaces?.flatMap(({addresses, mac}) => compact([...addresses, mac]))
    }

    if (read.isErr()) return undefined

    // A template build only borrows an address, and a repeated command must be able to clean up after it.
    if (readOrigin(read.value['description'], guest.vmid)?.unfinished?.build !== undefined) return []
    return configuredAddresses(guest.type, read.value)
  }
}
