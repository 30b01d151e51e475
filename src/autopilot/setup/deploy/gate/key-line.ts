import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Guest} from '../../../../domain/guest.js'
import {parseNics, type ConfiguredNic} from '../../../../domain/guest/address.js'
import {
  bitsOf,
  networkAddress,
  parseCidr,
  parseIp,
  type Cidr,
  type IpAddress,
} from '../../../../domain/text/ip-address.js'
import {GuestRepository} from '../../../../repositories/guest/guests.js'
import type {Pve} from '../../../../repositories/pve.js'
import {AddressService} from '../../../../services/guest/addresses.js'

/**
 * Matches an Ed25519 public key, whose base64 text starts with the key type and length (RFC 8709). The key's comment is
 * ignored.
 */
const PUBLIC_KEY = /^(ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI[A-P][A-Za-z\d+/]{42})(?: [ -~]*)?$/
/**
 * The shortest network prefix allowed in an SSH key's `from=` restriction. The container reports its own subnet, so
 * without this limit a compromised container could make the key valid from anywhere.
 */
const MIN_PREFIX = {4: 8, 6: 64} as const
const USUAL_PREFIX = 24

/**
 * Returns the key type and key from the container's `.pub` file. Fails with `refused` unless the file holds exactly one
 * Ed25519 key.
 */
export function parsePublicKey(text: string): Result<string, Failure> {
  const key = PUBLIC_KEY.exec(text)?.[1]
  if (key !== undefined) return ok(key)
  return fail('refused', 'the public SSH key of the container is not a single Ed25519 key, so it was not installed', {
    hint: 'If you did not change /root/.ssh/id_ed25519.pub, the container may be compromised: delete it, and deploy again',
  })
}

/**
 * Returns a line for `authorized_keys`. `restrict` turns off terminals, all forwarding and `~/.ssh/rc`.
 * @param from the addresses that may use the key. An empty list allows none.
 */
export function keyLine(key: string, comment: string, from: readonly string[] | 'anywhere', command?: string): string {
  const options = ['restrict']
  if (from !== 'anywhere') options.push(`from="${from.join(',')}"`)
  if (command !== undefined) options.push(`command="${command}"`)
  return `${options.join(',')} ${key} ${comment}`
}

/**
 * Returns a container's static addresses and the subnets of its dynamic ones, for the `from=` option in
 * `authorized_keys`. Fails with the API's error if the container's config or addresses cannot be read.
 */
export function sourceAddresses(pve: Pve, container: Guest): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const nics = parseNics('lxc', yield* pve.repository(GuestRepository).config(container))
    const staticOf = ({addresses}: ConfiguredNic): Cidr[] => compact(addresses.map((text) => parseCidr(text)))
    const {addresses} = yield* pve.service(AddressService).find(container)

    const dynamic: string[] = []
    for (const {address, net, prefixLength = USUAL_PREFIX} of addresses) {
      const ip = parseIp(address)
      const withoutStatic = nics.filter((nic) => !staticOf(nic).some(({family}) => family === ip?.family))
      if (ip === undefined || !withoutStatic.some((nic) => nic.net === (net ?? nic.net))) continue

      dynamic.push(networkText(ip, Math.max(prefixLength, MIN_PREFIX[ip.family])))
    }

    return ok([...new Set([...nics.flatMap(staticOf).map((ip) => networkText(ip)), ...dynamic])])
  })
}

/** Formats an address or subnet with its host bits cleared, because sshd rejects a subnet with host bits set. */
function networkText(ip: IpAddress, prefixLength = Infinity): string {
  if (prefixLength >= bitsOf(ip.family)) return ip.value.toString()
  return `${networkAddress({...ip, prefixLength})}/${prefixLength}`
}
