import {err, ok, okAsync, safeTry, type Err, type Result, type ResultAsync} from 'neverthrow'
import {hasOnAllGuests} from '../../domain/access/privileges.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {byVmid, guestLabel, type Guest} from '../../domain/guest.js'
import {
  parseNics,
  chooseAddresses,
  configuredInterfaces,
  type AddressFilter,
  type ConfiguredNic,
  type GuestAddress,
} from '../../domain/guest/address.js'
import {combineSelectors} from '../../domain/guest/choose.js'
import {hostNames, hostOf, reachableAddress, type InventoryHost} from '../../domain/guest/hosts.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {loginUser} from '../../domain/template/login-user.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {AddressRepository} from '../../repositories/guest/agent.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {Visibility} from '../access/visibility.js'
import {fanOut} from '../operation/fan-out.js'
import {NodeLimit} from '../operation/node-limit.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {AddressService, isUnreported} from './addresses.js'

interface HostRequest {
  readonly selectors: readonly string[]
  /** Only the host with this name, including the suffix. */
  readonly host?: string | undefined
  readonly filter: AddressFilter
  /** Appended to every host name. */
  readonly suffix: string
  /** Replaces the users of the guests' configurations. If empty, hosts have no user. */
  readonly user?: string | undefined
  /** The user's own images, for their default users. */
  readonly images?: Readonly<Record<string, CloudImage>> | undefined
  /** Time limit for each request about a guest. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

export interface HostList {
  readonly hosts: readonly InventoryHost[]
  /** Selected guests without a usable address. */
  readonly skipped: readonly {readonly name: string; readonly vmid: number; readonly reason: string}[]
  /** False if a node or guest could not be read, so that hosts may be missing. */
  readonly complete: boolean
  readonly warnings: readonly string[]
}

interface Lookup {
  /** Absent if the guest has no usable address. */
  readonly host?: InventoryHost
  /** Why the guest has no host entry, or what its entry lacks. */
  readonly remark?: string
}

/** Matches the connection's socket limit. Further requests would use up their timeout waiting in its queue. */
const PARALLEL = 8

/** Finds one address and user per guest, for Ansible and OpenSSH. */
export class HostService extends Service {
  private readonly addresses = this.pve.service(AddressService)
  private readonly access = this.pve.repository(AccessRepository)
  private readonly visibility = this.pve.service(Visibility)

  /**
   * The selected guests except templates, sorted by VMID.
   * @returns instead of an empty list, the failure that may have caused it, such as `permission` or `node-offline`
   */
  list(request: HostRequest): ResultAsync<HostList, Failure> {
    return safeTry(() => this.find(request))
  }

  /** The user that `list` would choose for a guest, before validation. Passes on the failures of API requests. */
  userOf(guest: Guest, images: HostRequest['images']): ResultAsync<string | undefined, Failure> {
    return this.guests.config(guest, {current: true}).map((config) => loginUser(guest.type, config, images))
  }

  private async *find(request: HostRequest): AsyncGenerator<Err<never, Failure>, Result<HostList, Failure>> {
    const matches = yield* combineSelectors(request.selectors)
    const resources = yield* this.cluster.current({})
    const guests = resources.guests.filter(({template}) => !template).sort(byVmid)
    yield* this.visibility.checkSelectors(request.selectors, guests)

    const nodes = resources.nodes.map(({node}) => node)
    const names = hostNames(guests, nodes)
    const nameOf = ({vmid}: Guest): string => `${names.get(vmid)}${request.suffix}`
    const selected = guests.filter((guest) => matches(guest) && (request.host ?? nameOf(guest)) === nameOf(guest))

    const limit = new NodeLimit()
    const results = await fanOut(
      selected,
      nameOf,
      (guest) => limit.run(guest.node, () => this.lookUp(guest, nameOf(guest), request)),
      {parallel: PARALLEL, signal: request.signal},
    )
    if (request.signal.aborted) return fail('interrupted', 'interrupted')

    const hosts: InventoryHost[] = []
    const skipped: HostList['skipped'][number][] = []
    // The names and tags of an offline node's guests are unknown, so no selector can rule them out.
    const failures = [...new Set(guests.filter(isOffline).map(({node}) => node))].map(nodeOffline)
    const warnings = failures.map(({message}) => message)
    for (const [index, result] of results.entries()) {
      const guest = selected[index] as Guest
      const {host, remark = ''}: Lookup = result.ok ? result.value : {remark: result.error.message}
      if (!result.ok) failures.push(result.error)
      if (host === undefined) skipped.push({name: result.target, vmid: guest.vmid, reason: remark})
      else hosts.push(host)
      if (remark !== '' && !isOffline(guest)) {
        warnings.push(`${host === undefined ? 'skipped ' : ''}${guestLabel(guest)}: ${remark}`)
      }
    }

    const hidden = await this.hiddenGuests()
    const cause = failures[0] ?? (selected.length === 0 ? hidden : undefined)
    if (hosts.length === 0 && cause !== undefined) return err(cause)
    if (hidden !== undefined) warnings.push(hidden.message)

    // A playbook for `all:!pool_lab` would include the members of a hidden pool.
    const pools = await this.visibility.requirePoolsOf(selected)
    if (pools.isErr()) warnings.push(pools.error.message)

    warnings.push(...sharedAddresses(hosts))
    return ok({hosts, skipped, complete: failures.length === 0, warnings})
  }

  private lookUp(guest: Guest, name: string, request: HostRequest): PromiseLike<Result<Lookup, Failure>> {
    if (isOffline(guest)) return Promise.resolve(err(nodeOffline(guest.node)))
    return this.limited(GuestRepository, request.timeoutMs, (guests) => guests.config(guest, {current: true})).andThen(
      (config) =>
        this.addressOf(guest, parseNics(guest.type, config), request).map((address): Lookup => {
          if (typeof address === 'string') return {remark: address}

          const user = request.user ?? loginUser(guest.type, config, request.images)
          const host = hostOf(guest, name, address, user)
          return user && host.user === undefined ? {host, remark: 'ignored its invalid cloud-init user'} : {host}
        }),
    )
  }

  /** Returns the address that the guest reports, or else its static address, or else the reason why it has none. */
  private addressOf(
    guest: Guest,
    nics: readonly ConfiguredNic[],
    {filter, timeoutMs}: HostRequest,
  ): ResultAsync<GuestAddress | string, Failure> {
    const configured = reachableAddress(chooseAddresses(configuredInterfaces(nics), nics, 'config', filter))
    if (guest.status !== 'running') return okAsync(configured ?? `no static address, and its status is ${guest.status}`)

    const source = guest.type === 'qemu' ? 'agent' : 'interfaces'
    return this.limited(AddressRepository, timeoutMs, (interfaces) => this.addresses.ask(guest, interfaces))
      .map((found) => reachableAddress(chooseAddresses(found, nics, source, filter)) ?? 'it reports no usable address')
      .orElse((why) => {
        if (configured !== undefined) return ok(configured)

        const isGuestFault = isUnreported(why) || why.kind === 'timeout'
        return isGuestFault ? ok(`no static address, and it reports none: ${why.message}`) : err(why)
      })
  }

  /** Runs a request with a timeout and aborts it when that expires, to free the connection for other guests. */
  private limited<R, T>(
    Repository: new (connection: Pick<Pve['connection'], 'api'>) => R,
    timeoutMs: number,
    read: (repository: R) => ResultAsync<T, Failure>,
  ): ResultAsync<T, Failure> {
    const late = new AbortController()
    const repository = new Repository({api: this.pve.connection.abortable(late.signal)})
    return within(read(repository), timeoutMs).orTee(() => late.abort())
  }

  /** Fails if the login may not see all guests, because Proxmox VE would silently omit them. */
  private async hiddenGuests(): Promise<Failure | undefined> {
    const permissions = await this.access.permissions('/vms')
    if (permissions.isErr()) return permissions.error
    if (hasOnAllGuests(permissions.value, 'VM.Audit')) return undefined
    return failure('permission', 'guests may be missing: this login does not have VM.Audit on /vms', {
      hint: prose`To see the required privileges: ${homelab`auth role inventory`}`,
    })
  }
}

function isOffline({status}: Guest): boolean {
  return status === 'unknown'
}

function nodeOffline(node: string): Failure {
  return failure('node-offline', `the guests of ${node} are missing: the node is offline or does not respond`, {
    hint: prose`See: ${homelab`proxmox node list`}`,
  })
}

/**
 * Warns about hosts that share an address. A clone keeps the static address of its source, so a connection can reach
 * the wrong guest.
 */
function sharedAddresses(hosts: readonly InventoryHost[]): string[] {
  const namesByAddress = new Map<string, string[]>()
  for (const {address, name} of hosts) namesByAddress.set(address, [...(namesByAddress.get(address) ?? []), name])
  return [...namesByAddress]
    .filter(([, names]) => names.length > 1)
    .map(([address, names]) => `${names.join(' and ')} have the same address, ${address}`)
}
