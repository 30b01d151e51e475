import {err, errAsync, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {FailureReason} from '../../domain/failure-details.js'
import {failAsync, failure, hasReason, type Failure} from '../../domain/failure.js'
import {hidesVariables} from '../../domain/guest-config/variables.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {
  parseNics,
  chooseAddresses,
  configuredInterfaces,
  type AddressSource,
  type AddressFilter,
  type ConfiguredNic,
  type GuestAddress,
  type GuestInterface,
} from '../../domain/guest/address.js'
import {reachableAddress} from '../../domain/guest/hosts.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {AddressRepository} from '../../repositories/guest/agent.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {fanOut} from '../operation/fan-out.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'
import {withRemedy} from '../shell/agent.js'

export interface GuestAddresses {
  /** The matching addresses, the most useful first. */
  readonly addresses: readonly GuestAddress[]
  readonly source: AddressSource
  /** Why the guest could not report its addresses. If set, the addresses come from its configuration. */
  readonly insteadOf?: Failure
}

export interface AddressRequest extends AddressFilter {
  /** True to use the static addresses also if the login may not ask the guest agent. */
  readonly isAgentOptional?: boolean
}

/** Determines the IP addresses of guests. */
export class AddressService extends Service {
  private readonly interfaces = this.pve.repository(AddressRepository)
  private readonly releases = this.pve.service(ReleaseGate)

  /**
   * The matching addresses, possibly none. The guest agent reports those of a VM, and the node those of a container (8.1 and
   * later). If they do not respond, the static addresses of the configuration are used.
   * @returns the agent's failure (`agent-not-configured`, `agent-not-answering`, `not-running`) if there is no matching static
   * address either
   */
  find(guest: GuestRef, request: AddressRequest = {}): ResultAsync<GuestAddresses, Failure> {
    // The node also reports the addresses of a container whose configuration is hidden.
    const read = this.guests
      .config(guest, {current: true})
      .orElse((failed) => (hidesVariables(failed) && request.net === undefined ? ok({}) : err(failed)))
    return read.andThen((config) => {
      const nics = parseNics(guest.type, config)
      if (request.net !== undefined && !nics.some(({net}) => net === request.net)) {
        return errAsync(unknownNic(guest, request.net, nics))
      }

      const source = guest.type === 'qemu' ? 'agent' : 'interfaces'
      return this.ask(guest)
        .map((interfaces): GuestAddresses => {
          return {addresses: chooseAddresses(interfaces, nics, source, request), source}
        })
        .orElse((why) => fromConfiguration(nics, request, why))
    })
  }

  /**
   * The most useful matching address.
   * @returns `not-found` if there is none
   */
  first(
    guest: GuestRef,
    request: AddressRequest = {},
  ): ResultAsync<{readonly address: GuestAddress; readonly insteadOf?: Failure}, Failure> {
    return this.find(guest, request).andThen(({addresses: [address], insteadOf}) =>
      address === undefined ? err(noAddress(guest, request)) : ok({address, ...defined({insteadOf})}),
    )
  }

  /** Asks the guest agent or the node; fails if they cannot report the addresses. */
  ask(guest: GuestRef, interfaces = this.interfaces): ResultAsync<GuestInterface[], Failure> {
    if (guest.type === 'qemu') return interfaces.ofVm(guest).mapErr((failed) => withRemedy(failed, guest))
    return this.releases
      .release()
      .andThen((release) =>
        compareReleases(release, '8.1') < 0
          ? failAsync('not-supported', `Proxmox VE ${release} does not report container IP addresses (8.1 does)`, {
              hint: 'Set a static address in its configuration, or upgrade the server',
              details: {reason: 'release', release, since: '8.1'},
            })
          : interfaces.ofContainer(guest),
      )
      .andThen((found) =>
        found.length > 0
          ? okAsync(found)
          : failAsync('conflict', `${guestLabel(guest)} is not running`, {
              hint: prose`Start it first: ${homelab`proxmox lxc start ${guest.name ?? guest.vmid}`}`,
              details: {reason: 'not-running'},
            }),
      )
  }
}

/**
 * Reasons why a guest cannot report its addresses. Any other failure concerns the server or the login, and is passed
 * on.
 */
const UNREPORTED_REASONS: readonly FailureReason[] = [
  'agent-command-disabled',
  'agent-fell-silent',
  'agent-frozen',
  'agent-not-answering',
  'agent-not-configured',
  'agent-refused',
  'not-running',
  'release',
]

/** True if the guest cannot report its addresses, although the server and the login work. */
export function isUnreported(why: Failure): boolean {
  return hasReason(why, UNREPORTED_REASONS)
}

function fromConfiguration(
  nics: readonly ConfiguredNic[],
  request: AddressRequest,
  why: Failure,
): Result<GuestAddresses, Failure> {
  const isToleratedDenial = request.isAgentOptional === true && why.kind === 'permission'
  if (!isUnreported(why) && !isToleratedDenial) return err(why)

  const addresses = chooseAddresses(configuredInterfaces(nics), nics, 'config', request)
  return addresses.length === 0 ? err(why) : ok({addresses, source: 'config', insteadOf: why})
}

function unknownNic(guest: GuestRef, net: string, nics: readonly ConfiguredNic[]): Failure {
  const has = nics.length === 0 ? 'none' : nics.map((nic) => nic.net).join(', ')
  return failure('not-found', `${guestLabel(guest)} has no network card ${net}`, {
    hint: `Network cards: ${has}`,
    details: {net, cards: nics.map((nic) => nic.net)},
  })
}

function noAddress(guest: GuestRef, {net, cidr, family}: AddressFilter): Failure {
  const requested = [
    ...(net === undefined ? [] : [` on ${net}`]),
    ...(cidr === undefined ? [] : [' in that network']),
  ].join('')
  const kind = family === undefined ? 'address' : `IPv${family} address`
  const topic = guest.type === 'qemu' ? 'vm' : 'lxc'
  const list = homelab`proxmox ${topic} ip ${guest.vmid} --all --link-local`
  const wait = homelab`proxmox ${topic} wait ${guest.vmid} --for ip${family ?? 4}`
  return failure('not-found', `${guestLabel(guest)} has no ${kind}${requested} yet`, {
    hint: requested === '' ? prose`If its network is still starting: ${wait}` : prose`To list all addresses: ${list}`,
    details: {reason: 'no-address'},
  })
}

/** A guest with its current addresses; absent if it has none, or if they are unknown. */
export type GuestWithAddresses = Guest & {readonly address?: string; readonly ipAddresses?: readonly string[]}

/** @param addresses in the order of `chooseAddresses` */
export function addressFields(addresses: readonly GuestAddress[]): Pick<GuestWithAddresses, 'address' | 'ipAddresses'> {
  if (addresses.length === 0) return {}

  const ipAddresses = [...new Set(addresses.map(({address}) => address))]
  return {...defined({address: reachableAddress(addresses)?.address}), ipAddresses}
}

export interface UnknownAddresses {
  readonly guest: Guest
  readonly why: Failure
}

/** Reads the addresses of all running guests, a few at a time on each node. A failure for one guest does not affect the others. */
export async function addressesOfMany(
  guests: readonly Guest[],
  addresses: Pick<AddressService, 'find'>,
  signal: AbortSignal,
): Promise<{readonly guests: GuestWithAddresses[]; readonly unknown: readonly UnknownAddresses[]}> {
  const limit = new NodeLimit()
  const running = guests.filter(({status}) => status === 'running')
  const done = await fanOut(
    running,
    ({vmid}) => String(vmid),
    (guest) => limit.run(guest.node, () => addresses.find(guest)),
    {parallel: Math.max(1, running.length), failFast: false, signal},
  )
  const found = new Map(done.map((result) => [Number(result.target), result]))
  return {
    guests: guests.map((guest) => {
      const result = found.get(guest.vmid)
      return result?.ok === true ? {...guest, ...addressFields(result.value.addresses)} : guest
    }),
    unknown: running.flatMap((guest) => {
      const result = found.get(guest.vmid)
      return result?.ok === false ? [{guest, why: result.error}] : []
    }),
  }
}
