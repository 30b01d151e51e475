import {ok, type Result} from 'neverthrow'
import {compact} from '../compact.js'
import {fail, type Failure} from '../failure.js'
import type {Guest, GuestType} from '../guest.js'
import {parseNics} from '../guest/address.js'
import {parseCidr} from '../text/ip-address.js'

type Config = Readonly<Record<string, unknown>>

/** The static IP addresses, in CIDR notation, and the MAC addresses of a configuration's NICs. */
export function configuredAddresses(type: GuestType, config: Config): string[] {
  return parseNics(type, config).flatMap((nic) => compact([...nic.addresses, nic.mac]))
}

/** Like `configuredAddresses`, for some options alone: an `ipconfigN` counts without its NIC. */
export function givenAddresses(type: GuestType, options: Config): string[] {
  const nics = Object.keys(options).map((key) => [key.replace('ipconfig', 'net'), ''])
  return configuredAddresses(type, {...Object.fromEntries(nics), ...options})
}

/** The addresses that a guest gains if these options are set. */
export function gainedAddresses(type: GuestType, before: Config, options: Config): string[] {
  const known = new Set(configuredAddresses(type, before).map(comparableAddress))
  return configuredAddresses(type, {...before, ...options}).filter((address) => !known.has(comparableAddress(address)))
}

/** Fails with `conflict` if one command would give a static address to several guests. */
export function checkSingleOwner([address]: readonly string[], guests: readonly Guest[]): Result<void, Failure> {
  if (address === undefined || guests.length < 2) return ok()
  return fail('conflict', `${guests.length} guests would get the same address ${address}`, {
    hint: 'Change them one by one, or add --allow-duplicate',
    details: {reason: 'address-taken', address, vmids: guests.map(({vmid}) => vmid)},
  })
}

/** Normalizes an address, without its prefix length, for comparisons. */
export function comparableAddress(address: string): string {
  const ip = parseCidr(address)
  return ip === undefined ? address.toUpperCase() : ip.value.toString()
}
