import {ok, ResultAsync, type Result} from 'neverthrow'
import {disksIn} from '../../domain/audit/disks.js'
import type {Lookup} from '../../domain/audit/facts.js'
import {isMachine, serverOf} from '../../domain/audit/whereabouts.js'
import type {RecordedGuest, RecordedNode} from '../../domain/cluster-power/record.js'
import type {ClusterResources, ClusterStatus} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {parseStartup} from '../../domain/guest-config/startup-order.js'
import {byVmid, guestLabel, guestOnNode, type Guest} from '../../domain/guest.js'
import {parseNics} from '../../domain/guest/address.js'
import {isThisMachine, type ThisMachine} from '../../domain/guest/this-machine.js'
import type {WakeTarget} from '../../domain/node/wake-on-lan.js'
import {takesMemory} from '../../domain/placement/facts.js'
import {NodePowerRepository, NodeRepository} from '../../repositories/node/nodes.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {AddressService} from '../guest/addresses.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'

/** The cluster before a shutdown. */
export interface ClusterSurvey {
  readonly status: ClusterStatus
  readonly resources: ClusterResources
  readonly nodes: RecordedNode[]
  readonly running: RecordedGuest[]
  /** The VMIDs of the guests that may be this machine. */
  readonly own: readonly number[]
  /** What could not be read. */
  readonly gaps: readonly string[]
}

interface Configured {
  readonly guest: Guest
  readonly config: Parameters<typeof disksIn>[1]
}

/** The battery is running out, so a detail that takes longer stays unknown. */
export const ANSWER_MS = 10_000

/** Reads what runs, and what depends on what. */
export class ShutdownSurvey extends Service {
  /** Fails only if the nodes or the guests cannot be listed. */
  read(machine: ThisMachine): ResultAsync<ClusterSurvey, Failure> {
    return this.steps(async function* () {
      const [status, resources] = yield* ResultAsync.combine([this.cluster.status(), this.cluster.current({})] as const)
      const gaps = [...new Set(resources.unanswered)].map((node) => `cannot list the current guests of ${node}`)
      const attempt = <T>(what: string, request: PromiseLike<Result<T, Failure>>): Promise<T | undefined> =>
        within(request, ANSWER_MS)
          .orTee(({message}) => gaps.push(`${what} is unknown: ${message}`))
          .unwrapOr(undefined)

      const guests = resources.guests.filter((guest) => takesMemory(guest) && guest.status !== 'unknown')
      const readConfig = async (guest: Guest): Promise<Configured> => ({
        guest,
        config: (await attempt(`the startup order of ${guestLabel(guest)}`, this.guests.config(guest))) ?? {},
      })
      const [configured, storages = [], nodes] = await Promise.all([
        Promise.all(guests.toSorted(byVmid).map(readConfig)),
        attempt('the server of each storage', this.pve.repository(StorageRepository).list()),
        Promise.all(status.members.filter(({online}) => online).map(({node}) => this.node(node, resources))),
      ])

      const enabled = storages.filter((storage) => storage.enabled)
      const servers = await this.findServers([...new Set(compact(enabled.map(serverOf)))], configured)
      const running = configured.map(({config, guest}): RecordedGuest => {
        const served = enabled.filter((storage) => servers.get(serverOf(storage) ?? '')?.includes(guest))
        return {
          ...guestOnNode(guest),
          startup: parseStartup(config['startup']),
          uses: storagesOf({config, guest}),
          serves: served.map(({storage}) => storage),
        }
      })
      const own = configured.filter(({config, guest}) => isThisMachine(guest, config, machine))
      return ok({status, resources, nodes, running, own: own.map(({guest}) => guest.vmid), gaps})
    })
  }

  private async node(node: string, {stalled = [], storages}: ClusterResources): Promise<RecordedNode> {
    const [usage, wake] = await Promise.all([
      within(this.pve.repository(NodeRepository).status(node), ANSWER_MS).unwrapOr(undefined),
      within(this.pve.repository(NodePowerRepository).wakeTarget(node), ANSWER_MS).unwrapOr(undefined),
    ])
    const available = storages.filter((entry) => entry.node === node && entry.available && !stalled.includes(node))
    return {
      node,
      storages: available.map(({storage}) => storage),
      ...defined({uptimeSeconds: usage?.uptimeSeconds, wake: wake && this.reachable(wake)}),
    }
  }

  /** The packet for a simulated node must not reach the real network. The simulator takes it on its own port. */
  private reachable(wake: WakeTarget): WakeTarget {
    const {current} = this.pve.connection.endpoints
    if (!this.pve.simulatesHosts || current === undefined) return wake
    return {...wake, address: '127.0.0.1', port: Number(new URL(current.url).port)}
  }

  /** Returns the guests that have the name or address of each server. Guests are asked only if their settings do not tell. */
  private async findServers(servers: readonly string[], guests: readonly Configured[]): Promise<Map<string, Guest[]>> {
    const lookups = new Map<string, Lookup>()
    const reported = new Map<Guest, string[]>()
    const guestsAt = (server: string): Guest[] =>
      guests
        .filter(({config, guest}) => {
          const fixed = parseNics(guest.type, config).flatMap(({addresses}) => addresses)
          return isMachine(server, guest.name, [...fixed, ...(reported.get(guest) ?? [])], {lookups})
        })
        .map(({guest}) => guest)

    const unknown = servers.filter((server) => guestsAt(server).length === 0)
    const asked = guests.filter(({config, guest}) => guest.type === 'lxc' || config['agent'] !== undefined)
    const lookUp = async (server: string) =>
      lookups.set(server, {privateAddresses: await this.pve.externalNetwork.resolve(server), isPublic: false})
    const ask = async ({guest}: Configured) => {
      const interfaces = await within(this.pve.service(AddressService).ask(guest), ANSWER_MS).unwrapOr([])
      const addresses = interfaces.flatMap((card) => card.addresses)
      reported.set(guest, addresses)
    }

    const toLookUp = this.pve.simulatesHosts ? [] : unknown
    if (unknown.length > 0) await Promise.all([...toLookUp.map(lookUp), ...asked.map(ask)])
    return new Map(servers.map((server) => [server, guestsAt(server)]))
  }
}

/** The storages of a guest's disks, and the shares that it has a bind mount from. */
function storagesOf({config, guest}: Configured): string[] {
  const attached = disksIn(guest.type, config).filter(({key}) => !key.startsWith('unused'))
  return [...new Set(compact(attached.map(({storage, volume}) => storage ?? /^\/mnt\/pve\/([^/]+)/.exec(volume)?.[1])))]
}
