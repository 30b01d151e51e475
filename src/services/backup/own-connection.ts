import {ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {parseNics, configuredInterfaces} from '../../domain/guest/address.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {isLoopback, parseCidr, parseIp} from '../../domain/text/ip-address.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {AddressService} from '../guest/addresses.js'

/**
 * Fails with `refused` if the login's host is a static or reported address of this running guest, as for a reverse
 * proxy. A restore in place would stop it, and could not send its later steps. A tunnel or a router cannot be detected.
 */
export async function checkNotOwnConnection(pve: Pve, guest: Guest): Promise<Result<void, Failure>> {
  const url = pve.connection.endpoints.current?.url
  if (url === undefined) return ok()

  const resolved = await pve.externalNetwork.resolve(new URL(url).hostname.replaceAll(/[[\]]/g, ''))
  const ofLogin = compact(resolved.map((address) => parseIp(address))).filter((ip) => !isLoopback(ip))
  if (ofLogin.length === 0) return ok()

  const config = await pve.repository(GuestRepository).config(guest).unwrapOr({})
  const reported = await pve.service(AddressService).ask(guest).unwrapOr([])
  const ofGuest = [...configuredInterfaces(parseNics(guest.type, config)), ...reported]
    .flatMap(({addresses}) => addresses)
    .map((cidr) => parseCidr(cidr)?.value.toString())
  const address = ofLogin.map(({value}) => value.toString()).find((ip) => ofGuest.includes(ip))
  if (address === undefined) return ok()
  return fail(
    'refused',
    `cannot overwrite ${guestLabel(guest)}: the connection to Proxmox VE goes through it (${address})`,
    {
      hint: prose`Log in to a node directly: ${homelab`auth login https://NODE:8006 --name direct`}. If you already do, the guest wrongly claims that address, so stop it first`,
      details: {vmid: guest.vmid, node: guest.node, address, reason: 'own-connection'},
    },
  )
}
