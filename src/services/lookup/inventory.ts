import {ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {findGuestsByName, vmidIn, type Guest, type GuestType} from '../../domain/guest.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {ClusterRepository} from '../../repositories/cluster/cluster.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {NodeStorageRepository} from '../../repositories/storage/node-storages.js'

/** The guests whose current state is needed; without `names`, all of them. To check whether a name is free, all are needed. */
interface CurrentGuests {
  /** Absent for VMs and containers. */
  readonly type?: GuestType | undefined
  /** Names or VMIDs of guests that should exist. If one seems to be missing, it is searched on all nodes. */
  readonly names?: readonly string[]
  /** Only guests of these nodes; absent for all nodes. */
  readonly nodes?: readonly string[]
  /** Storages that will be used; see `resources`. */
  readonly storages?: NeededStorages
}

/** Names of storages, or all. */
type NeededStorages = 'all' | readonly string[]

/** The VMs or containers of one node, which one request reads. */
interface GuestList {
  readonly node: string
  readonly type: GuestType
}

/** The connection that repositories need. */
type Api = ConstructorParameters<typeof NodeStorageRepository>[0]

interface Reported {
  readonly resources: ClusterResources
  /** Lists that were already read from the nodes. */
  readonly read: readonly GuestList[]
}

/** Statuses that only `/cluster/resources` reports. A node's own list shows these guests as `running`. */
const RUNNING: ReadonlySet<string> = new Set(['paused', 'prelaunch', 'suspended'])

/**
 * Current cluster resources. `/cluster/resources` can be ten seconds old, show deleted guests for minutes, and omit
 * guests of a node with a hanging `pvestatd`; the nodes themselves are always current.
 */
export class Inventory extends ClusterRepository {
  private readonly guests: GuestRepository

  constructor(protected override readonly connection: Api) {
    super(connection)
    this.guests = new GuestRepository(connection)
  }

  /**
   * The resources for lists, which can be ten seconds old. Guests of offline nodes are `unknown`, although Proxmox VE shows them
   * as running for five more minutes.
   * @param storages storages that will be used: if the cluster reports one as unavailable, its nodes are asked, which know a new
   * storage immediately
   */
  override resources(
    kind?: 'node' | 'storage' | 'vm',
    storages: NeededStorages = [],
  ): ResultAsync<ClusterResources, Failure> {
    return this.completed(kind, storages).map(({resources}) => resources)
  }

  /** The resources with the current state of the guests. Use this before changes, and to find guests by name. */
  current(which: CurrentGuests): ResultAsync<ClusterResources, Failure> {
    return this.completed(undefined, which.storages).andThen((reported) =>
      ResultAsync.fromSafePromise(this.refreshed(reported, which)),
    )
  }

  private completed(kind?: 'node' | 'storage' | 'vm', storages: NeededStorages = []): ResultAsync<Reported, Failure> {
    // The node list is needed to tell which guests are on an offline node.
    return super
      .resources(kind === 'vm' ? undefined : kind)
      .andThen((reported) => ResultAsync.fromSafePromise(this.complete(reported, kind, storages)))
  }

  private async complete(
    reported: ClusterResources,
    kind: 'node' | 'storage' | 'vm' | undefined,
    storages: NeededStorages,
  ): Promise<Reported> {
    const offline = new Set(reported.nodes.filter(({status}) => status === 'offline').map(({node}) => node))
    const guests =
      offline.size === 0
        ? reported.guests
        : reported.guests.map((guest) => (offline.has(guest.node) ? {...guest, status: 'unknown' as const} : guest))
    const read = listsContaining(guests.filter(({node, status}) => status === 'unknown' && !offline.has(node)))
    const resources = {...reported, guests}
    const isMissing = (nodeStorage: NodeStorage) =>
      !nodeStorage.available &&
      (storages === 'all' || storages.includes(nodeStorage.storage)) &&
      !offline.has(nodeStorage.node)
    const unknown = reported.nodes.filter(({status}) => status === 'unknown')
    for (const {node} of unknown) this.connection.storageWatch.suspect(node)

    const silent = kind !== 'vm' && unknown.length > 0
    const complete =
      silent || reported.storages.some(isMissing)
        ? await (await import('./ask-nodes.js')).readFromNodes(this.connection, resources, isMissing)
        : resources
    return {read, resources: await this.withCurrent(complete, read)}
  }

  private async refreshed({read, resources}: Reported, {names, nodes, type}: CurrentGuests): Promise<ClusterResources> {
    const offline = new Set(resources.nodes.filter(({status}) => status === 'offline').map(({node}) => node))
    const left = listsContaining(
      resources.guests.filter(
        (guest) =>
          !offline.has(guest.node) && (type ?? guest.type) === guest.type && (nodes?.includes(guest.node) ?? true),
      ),
    ).filter((list) => !has(read, list))
    if (names === undefined) return this.withCurrent(resources, left)

    const called = (name: string, {guests}: ClusterResources): Guest[] => findGuestsByName(guests, name)
    const meant = listsContaining(names.flatMap((name) => called(name, resources)))
    const confirmed = await this.withCurrent(
      resources,
      left.filter((list) => has(meant, list)),
    )
    // The cluster's list always has current VMIDs, but its names can be stale. Search the nodes only for missing names.
    const missing = names.some((name) => vmidIn(name) === undefined && called(name, confirmed).length === 0)
    return missing
      ? this.withCurrent(
          confirmed,
          left.filter((list) => !has(meant, list)),
        )
      : confirmed
  }

  /** Reads lists of guests from the nodes. If that fails, the reported state is kept. */
  private async withCurrent(resources: ClusterResources, lists: readonly GuestList[]): Promise<ClusterResources> {
    if (lists.length === 0) return resources

    const read = await Promise.all(lists.map(({node, type}) => this.guests.list(node, type)))
    const known = new Map(resources.guests.map((guest) => [guest.vmid, guest]))
    const answered = lists.filter((_, index) => read[index]?.isOk())
    const guests = new Map([...known].filter(([, guest]) => !has(answered, guest)))
    for (const guest of read.flatMap((list) => list.unwrapOr([]))) {
      guests.set(guest.vmid, withReported(guest, known.get(guest.vmid)))
    }

    const failed = lists.filter((list) => !has(answered, list)).map(({node}) => node)
    const unanswered = [...(resources.unanswered ?? []), ...failed]
    return {...resources, guests: [...guests.values()], ...(unanswered.length > 0 && {unanswered})}
  }
}

function has(lists: readonly GuestList[], {node, type}: GuestList): boolean {
  return lists.some((list) => list.node === node && list.type === type)
}

function listsContaining(guests: readonly Guest[]): GuestList[] {
  return [...new Map(guests.map(({node, type}) => [`${node}/${type}`, {node, type}])).values()]
}

/** Combines the guest in its node's list with values that only the cluster reports. */
function withReported(guest: Guest, reported: Guest | undefined): Guest {
  if (reported === undefined) return guest

  const {cpuUsage, haState, pool} = reported
  const {cpus, lock, name, node, status, tags, template, type, vmid, ...figures} = guest
  const shown = status === 'running' && RUNNING.has(reported.status) ? reported.status : status
  return defined({
    vmid,
    name,
    type,
    node,
    status: shown,
    template,
    tags,
    pool,
    lock,
    haState,
    cpus,
    cpuUsage,
    ...figures,
  })
}
