import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {groupOf} from '../../domain/migration/groups.js'
import {
  mappingId,
  type DeviceNeed,
  type GuestNeeds,
  type HaResource,
  type PlacementFacts,
  type SeriesSnapshots,
} from '../../domain/placement/facts.js'
import {NO_HA_RULES, withPositiveAffinities, type HaRules} from '../../domain/placement/ha-rules.js'
import {guestNeeds} from '../../domain/placement/needs.js'
import {seriesText} from '../../domain/snapshot/series.js'
import {HaRepository, type HaGroup, type HaMember} from '../../repositories/cluster/ha.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {MappingRepository, type ResourceMapping} from '../../repositories/cluster/mappings.js'
import {hasHaGroups} from '../../repositories/failure.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'

/** Selects the guests to place. Only their configurations are read, and those of guests that HA keeps together with them. */
type GuestFilter = (guest: Guest) => boolean

type Mappings = ReadonlyMap<DeviceNeed['kind'], readonly ResourceMapping[]>

interface HaFacts {
  readonly rules: HaRules
  readonly members: ReadonlyMap<number, HaResource>
}

/** Reads everything that affects the placement of guests. */
export class PlacementFactsService extends Service {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly ha = this.pve.repository(HaRepository)
  private readonly mappings = this.pve.repository(MappingRepository)
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly limit = new NodeLimit()

  /**
   * Reads HA rules only if HA manages a guest, and mappings only if a guest uses one. Missing values are absent, but missing HA
   * rules are a failure.
   * @param node the node whose guests must be up to date
   */
  read(concerned: GuestFilter, node?: string): ResultAsync<PlacementFacts, Failure> {
    return (
      node === undefined
        ? this.cluster.resources(undefined, 'all')
        : this.cluster.current({nodes: [node], storages: 'all'})
    ).andThen((resources) => this.complete(resources, concerned))
  }

  /** Like `read`, with resources that were already read. */
  complete(resources: ClusterResources, concerned: GuestFilter): ResultAsync<PlacementFacts, Failure> {
    const online = new Set(resources.nodes.filter(({status}) => status === 'online').map(({node}) => node))
    const chosen = resources.guests.filter((guest) => online.has(guest.node) && concerned(guest))

    return this.steps(async function* () {
      const ha = yield* this.haFacts(resources)
      const [configs, bridges, replicas] = yield* ResultAsync.combine([
        this.configs(withTied(chosen, resources, ha.rules)),
        this.bridges(online, chosen),
        this.replicaNodes(chosen, resources),
      ])

      const needs = [...configs].map(([vmid, config]) => parseNeeds(vmid, config, resources))
      const mappings = yield* this.mappingsFor(needs)

      return ok(await this.withSeries(assembleFacts(resources, ha, configs, bridges, mappings, replicas)))
    })
  }

  /** The snapshots that series have taken of a guest. Undefined if there are none, or if the list cannot be read. */
  async seriesOf(guest: Pick<Guest, 'name' | 'node' | 'type' | 'vmid'>): Promise<SeriesSnapshots | undefined> {
    const listed = await this.limit.run(guest.node, () => this.pve.repository(SnapshotRepository).list(guest))
    const all = listed.isOk() ? listed.value.snapshots : []
    const own = all.filter(({series}) => series !== undefined)
    if (own.length === 0) return undefined
    return {names: own.map(({name}) => name), text: seriesText(own), areAll: own.length === all.length}
  }

  private async withSeries(facts: PlacementFacts): Promise<PlacementFacts> {
    const shared = new Set(facts.storages.filter((state) => state.shared).map(({storage}) => storage))
    const guests = facts.guests.map(async (guest) => {
      const mayBeTied = guest.needs?.snapshots === true && guest.needs.disks.some(({storage}) => !shared.has(storage))
      const series = mayBeTied ? await this.seriesOf(guest) : undefined
      return series === undefined ? guest : {...guest, series}
    })
    return {...facts, guests: await Promise.all(guests)}
  }

  /** The targets of replication jobs by VMID. They are read only if one of `guests` is on a node with ZFS. */
  replicaNodes(
    guests: readonly Guest[],
    {storages}: Pick<ClusterResources, 'storages'>,
  ): ResultAsync<Map<number, string[]>, Failure> {
    const zfsNodes = new Set(storages.filter(({type}) => type === 'zfspool').map(({node}) => node))
    if (!guests.some(({node}) => zfsNodes.has(node))) return okAsync(new Map())
    return this.pve
      .repository(JobRepository)
      .replications()
      .map((jobs) => {
        const targets = new Map<number, string[]>()
        for (const {target, vmids} of jobs) {
          if (target === undefined) continue

          for (const vmid of vmids) targets.set(vmid, [...(targets.get(vmid) ?? []), target])
        }

        return targets
      })
  }

  private haFacts({guests, nodes}: ClusterResources): ResultAsync<HaFacts, Failure> {
    const nodeNames = nodes.map(({node}) => node)
    const members = this.ha
      .members()
      // Missing permissions for HA only matter if HA manages a guest.
      .orElse((failed) =>
        failed.kind === 'permission' && guests.every(({haState}) => haState === undefined)
          ? okAsync<HaMember[], Failure>([])
          : errAsync(failed),
      )

    return this.steps<HaFacts>(async function* () {
      const known = yield* members
      if (known.length === 0) return ok({rules: NO_HA_RULES, members: new Map()})

      const release = yield* this.releases.release()
      const hasRules = compareReleases(release, '9.0') >= 0
      if (!hasRules) return this.groupFacts(known)

      const rules = await this.ha.rules()
      if (rules.isErr()) return hasHaGroups(rules.error) ? this.groupFacts(known) : err(rules.error)

      return ok({rules: withPositiveAffinities(rules.value, nodeNames), members: managedResources(known)})
    })
  }

  /** HA groups, which exist before 9.0, and after an upgrade until the cluster has migrated them to rules. */
  private groupFacts(known: readonly HaMember[]): ResultAsync<HaFacts, Failure> {
    return this.ha.groups().map((groups) => fromGroups(known, groups))
  }

  /** Configurations by VMID, without deleted guests and those that cannot be read. */
  private configs(guests: readonly Guest[]): ResultAsync<Map<number, Record<string, unknown>>, Failure> {
    const reads = guests.map((guest) =>
      this.limit.run(guest.node, () =>
        followingMigration(this.cluster, guest, (located) => this.guests.config(located)).map(
          (config) => [guest.vmid, config] as const,
        ),
      ),
    )
    return ResultAsync.fromSafePromise(Promise.all(reads)).andThen((done) => {
      const broken = done.find((result) => result.isErr() && !isMissingFact(result.error))
      return broken?.isErr() === true
        ? errAsync<Map<number, Record<string, unknown>>, Failure>(broken.error)
        : okAsync(new Map(done.flatMap((result) => (result.isOk() ? [result.value] : []))))
    })
  }

  /** Bridges of each node that responds. Not needed if no guest moves. */
  private bridges(
    nodes: ReadonlySet<string>,
    guests: readonly Guest[],
  ): ResultAsync<Map<string, Set<string>>, Failure> {
    if (guests.length === 0) return okAsync(new Map())

    const reads = [...nodes].map((node) =>
      this.limit.run(node, () => this.nodes.bridges(node).map((names) => [node, new Set(names)] as const)),
    )
    return ResultAsync.fromSafePromise<Map<string, Set<string>>, Failure>(
      // A login without the privilege gets an empty list instead of an error.
      Promise.all(reads).then(
        (done) => new Map(done.flatMap((result) => (result.isOk() && result.value[1].size > 0 ? [result.value] : []))),
      ),
    )
  }

  private mappingsFor(needs: readonly GuestNeeds[]): ResultAsync<Mappings, Failure> {
    const kinds = [...new Set(needs.flatMap(({devices}) => devices.map(({kind}) => kind)))].sort()
    return ResultAsync.combine(kinds.map((kind) => this.mappings.list(kind).map((list) => [kind, list] as const))).map(
      (lists) => new Map(lists),
    )
  }
}

/** Adds the guests that HA keeps together with the chosen ones, because they move together. */
function withTied(chosen: readonly Guest[], {guests}: ClusterResources, rules: HaRules): Guest[] {
  const tied = new Set(chosen.flatMap((guest) => groupOf(guest, {guests, rules}).map(({vmid}) => vmid)))
  return guests.filter(({vmid}) => tied.has(vmid))
}

/** True for failures that only leave a fact unknown, and do not stop the placement. */
function isMissingFact({kind}: Failure): boolean {
  return kind === 'permission' || kind === 'not-found' || kind === 'unreachable' || kind === 'node-offline'
}

function parseNeeds(
  vmid: number,
  config: Record<string, unknown>,
  {guests}: ClusterResources,
  live?: ReadonlySet<string>,
): GuestNeeds {
  return guestNeeds(guests.find((guest) => guest.vmid === vmid)?.type ?? 'qemu', config, live)
}

function managedResources(members: readonly HaMember[]): Map<number, HaResource> {
  return new Map(members.filter(({state}) => state !== 'ignored').map(({failback, vmid}) => [vmid, {failback}]))
}

/** Converts HA groups to rules, like an upgrade to Proxmox VE 9 does. */
function fromGroups(members: readonly HaMember[], groups: readonly HaGroup[]): HaFacts {
  const inForce = members.filter(({state}) => state !== 'ignored')
  const groupOf = new Map(groups.map((group) => [group.name, group]))
  return {
    rules: {
      nodeAffinities: groups.map(({name, nodes, restricted}) => ({
        name,
        nodes,
        strict: restricted,
        vmids: new Set(inForce.filter(({group}) => group === name).map(({vmid}) => vmid)),
      })),
      resourceAffinities: [],
    },
    members: new Map(
      inForce.map(({failback, group, vmid}) => [vmid, {failback: groupOf.get(group ?? '')?.failback ?? failback}]),
    ),
  }
}

function assembleFacts(
  resources: ClusterResources,
  {members, rules}: HaFacts,
  configs: ReadonlyMap<number, Record<string, unknown>>,
  bridges: ReadonlyMap<string, ReadonlySet<string>>,
  mappings: Mappings,
  replicas: ReadonlyMap<number, readonly string[]>,
): PlacementFacts {
  const all = [...mappings].flatMap(([kind, list]) =>
    list.map((mapping) => ({...mapping, name: mappingId({kind, mapping: mapping.id})})),
  )
  const live = new Set(all.filter((mapping) => mapping.live).map(({name}) => name))
  return {
    storages: resources.storages,
    rules,
    nodes: resources.nodes.map((node) => {
      const own = bridges.get(node.node)
      return {
        ...node,
        ...(own !== undefined && {bridges: own}),
        mappings: new Set(all.filter(({nodes}) => nodes.includes(node.node)).map(({name}) => name)),
      }
    }),
    guests: resources.guests.map((guest) => {
      const ha = members.get(guest.vmid)
      const config = configs.get(guest.vmid)
      const replicaNodes = replicas.get(guest.vmid)
      return {
        ...guest,
        ...(ha !== undefined && {ha}),
        ...(replicaNodes !== undefined && {replicaNodes}),
        ...(config !== undefined && {needs: parseNeeds(guest.vmid, config, resources, live)}),
      }
    }),
  }
}
