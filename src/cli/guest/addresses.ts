import {Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import {guestNoun, type Guest, type GuestType} from '../../domain/guest.js'
import type {AddressFilter} from '../../domain/guest/address.js'
import {parseCidr, type Cidr} from '../../domain/text/ip-address.js'
import {shortList} from '../../domain/text/lines.js'
import type {Pve} from '../../repositories/pve.js'
import {
  addressesOfMany,
  AddressService,
  type GuestWithAddresses,
  type UnknownAddresses,
} from '../../services/guest/addresses.js'
import {parsedBy} from '../flags.js'
import type {FlagValues} from '../list-command.js'

/** Maximum number of guests to name in the note about unknown addresses. */
const NAMED = 3

/** Adds IP addresses to guests, and prints a note about those whose addresses are not known. */
export async function withAddresses<G extends Guest>(
  type: GuestType | undefined,
  guests: readonly G[],
  {note, pve, signal}: {note: (text: string) => void; pve: Pve; signal: AbortSignal},
): Promise<(G & GuestWithAddresses)[]> {
  const found = await addressesOfMany(guests, pve.service(AddressService), signal)
  if (found.unknown.length > 0) note(remark(type, found.unknown))
  return found.guests as (G & GuestWithAddresses)[]
}

function remark(type: GuestType | undefined, unknown: readonly UnknownAddresses[]): string {
  const named = unknown.map(({guest, why}) => `${guest.name ?? guest.vmid} (${reasonOf(why)})`)
  const noun = `running ${guestNoun(type)}${unknown.length === 1 ? '' : 's'}`
  return `the addresses of ${unknown.length} ${noun} are not known: ${shortList(named, NAMED)}`
}

function reasonOf({details, message}: UnknownAddresses['why']): string {
  switch (details?.reason) {
    case 'agent-not-configured':
      return 'its guest agent is not enabled'
    case 'agent-not-answering':
      return 'its guest agent does not respond'
    default:
      return message
  }
}

const cardFlag = Flags.custom<string>({
  helpValue: 'N',
  parse: parsedBy((text) => {
    const number = /^(?:net)?(\d{1,2})$/.exec(text)?.[1]
    return number === undefined
      ? fail('usage', `invalid network card "${text}"`, {hint: 'use --net 1 or --net net1'})
      : ok(`net${Number(number)}`)
  }),
})

const networkFlag = Flags.custom<Cidr>({
  helpValue: 'CIDR',
  parse: parsedBy((text) => {
    const network = parseCidr(text)
    return network === undefined
      ? fail('usage', `invalid network "${text}"`, {hint: 'use 192.0.2.0/24 or 2001:db8::/64'})
      : ok(network)
  }),
})

/** Flags that choose one of a guest's addresses. */
export const addressFilterFlags = {
  net: cardFlag({description: 'Use an IP address of this network interface, e.g. 1 or net1.', helpGroup: 'ADDRESS'}),
  cidr: networkFlag({
    description: "Use the guest's IP address in this subnet, e.g. 192.0.2.0/24.",
    helpGroup: 'ADDRESS',
  }),
}

type AddressFilterFlags = FlagValues<typeof addressFilterFlags>

export function requestFrom({cidr, net}: AddressFilterFlags): AddressFilter {
  return {...(net !== undefined && {net}), ...(cidr !== undefined && {cidr})}
}
