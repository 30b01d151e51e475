import type {Guest} from '../../domain/guest.js'
import {AddressService} from '../../services/guest/addresses.js'
import {within} from '../../services/operation/within.js'
import type {Autopilot} from '../core/autopilot.js'

const TIMEOUT_MS = 10_000

/** Returns the IP addresses of a Proxmox VE guest, the most useful first. Returns an empty list if they cannot be determined. */
export async function guestAddresses(autopilot: Autopilot, guest: Guest): Promise<string[]> {
  const cluster = await autopilot.cluster()
  if (cluster.isErr()) return []

  const found = await within(cluster.value.service(AddressService).find(guest), TIMEOUT_MS)
  return found.isOk() ? [...new Set(found.value.addresses.map(({address}) => address))] : []
}
