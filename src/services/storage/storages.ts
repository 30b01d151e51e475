import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {asReported, mayHang, NAMED, type StorageAccess} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {allowsContent, narrowestContent} from '../../domain/storage/content.js'
import {nodesOf, type StorageDefinition} from '../../domain/storage/definition.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {NodeStorageRepository, type Volume} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {fanOut, type TargetResult} from '../operation/fan-out.js'
import {Service} from '../service.js'

/** `partly`: available on some of its nodes. `unknown`: available on none, or its nodes are offline. */
type StorageStatus = 'available' | 'disabled' | 'partly' | 'unknown'

interface StorageFacts extends Pick<StorageDefinition, 'content' | 'enabled' | 'shared' | 'storage' | 'type'> {
  readonly status: StorageStatus
  readonly totalBytes?: number
  readonly usedBytes?: number
  readonly freeBytes?: number
  /** Used space as a fraction from 0 to 1. */
  readonly usedFraction?: number
}

type Sizes = Pick<StorageFacts, 'freeBytes' | 'totalBytes' | 'usedBytes'>

/** A storage of the cluster. The sizes of a local one are the sums over its nodes; absent if one is unknown. */
export interface StorageRow extends StorageFacts {
  readonly nodes: readonly string[]
  /** The `usedFraction` of the fullest node. A sum hides a full node. */
  readonly maxUsedFraction?: number
  readonly byNode: readonly Pick<NodeStorageRow, 'node' | 'status' | 'usedFraction' | keyof Sizes>[]
}

/** A storage on one node. */
export interface NodeStorageRow extends StorageFacts {
  readonly node: string
}

type NodeState = 'active' | 'disabled' | 'inactive' | 'offline' | 'unanswered'

/** The state of a storage on a node. */
export interface StorageOnNode {
  readonly node: string
  readonly state: NodeState
  /** Why the storage is not active. */
  readonly error?: string
  readonly totalBytes?: number
  readonly usedBytes?: number
  readonly freeBytes?: number
}

export interface StorageReport extends StorageDefinition {
  readonly states: readonly StorageOnNode[]
}

export interface VolumeRow extends Volume {
  readonly storage: string
  /** Absent on shared storage. */
  readonly node?: string
  /** Name of the guest that owns the volume. */
  readonly guest?: string
}

interface ContentFilter {
  readonly node?: string
  readonly content?: string
  readonly vmid?: number
}

export interface Bounds {
  readonly parallel: number
  readonly signal?: AbortSignal
}

/** A storage on a node that can list its contents. */
export type StoragePlace = Pick<NodeStorage, 'node' | 'shared' | 'storage'>

/** The configuration, state and contents of storages. */
export class StorageService extends Service {
  private readonly definitions = this.pve.repository(StorageRepository)
  private readonly nodeStorages = this.pve.repository(NodeStorageRepository)

  /** @param options.splitsLocal gives a local storage one row per node, because no disk can use the sum of their space */
  list({splitsLocal = false} = {}): ResultAsync<StorageRow[], Failure> {
    return this.known().map(({definitions, rows}) => {
      const byStorage = Map.groupBy(rows, ({storage}) => storage)
      const rowsOf = (definition: StorageDefinition): StorageRow[] => {
        const own = byStorage.get(definition.storage) ?? []
        if (!splitsLocal || definition.shared || own.length < 2) return [rowOf(definition, own)]
        return own.toSorted((a, b) => naturalOrder(a.node, b.node)).map((row) => rowOf(definition, [row]))
      }

      return definitions.flatMap(rowsOf).sort(byName)
    })
  }

  /** One entry per storage and node. */
  listByNode(): ResultAsync<NodeStorageRow[], Failure> {
    return this.known().map(({rows}) => rows.sort((a, b) => byName(a, b) || naturalOrder(a.node, b.node)))
  }

  find(name: string): ResultAsync<StorageDefinition, Failure> {
    return this.definitions.list().andThen((all) => definitionOf(name, all))
  }

  show(name: string, bounds: Bounds): ResultAsync<StorageReport, Failure> {
    return ResultAsync.combine([this.find(name), this.cluster.resources('node')] as const).andThen(
      ([definition, resources]) =>
        ResultAsync.fromSafePromise(this.states(definition, resources, bounds)).map((states) => ({
          ...definition,
          states,
        })),
    )
  }

  /** Reads the state of a storage from each node. This makes the node try to activate the storage. */
  async states(
    definition: StorageDefinition,
    {nodes}: Pick<ClusterResources, 'nodes'>,
    {parallel, signal}: Bounds,
  ): Promise<StorageOnNode[]> {
    const members = nodes.map(({node}) => node)
    const targets = nodesOf(definition, members)
    if (!definition.enabled) return targets.map((node) => ({node, state: 'disabled'}))

    const online = new Set(nodes.filter(({status}) => status !== 'offline').map(({node}) => node))
    const done = await fanOut(
      targets,
      (node) => node,
      (node) =>
        online.has(node) ? this.stateOn(definition, node) : okAsync<StorageOnNode, Failure>({node, state: 'offline'}),
      {parallel, signal},
    )
    return done.map((result) =>
      result.ok ? result.value : {node: result.target, state: 'unanswered', error: result.error.message},
    )
  }

  /** The volumes of a storage; for a local one those of each node. */
  content(
    name: string,
    filter: ContentFilter,
    bounds: Bounds,
  ): ResultAsync<
    {
      readonly volumes: VolumeRow[]
      readonly failed: readonly Failure[]
      /** Storages whose contents are missing, because their nodes are offline. */
      readonly offline: readonly StoragePlace[]
    },
    Failure
  > {
    return this.steps(async function* () {
      const [definition, resources] = yield* ResultAsync.combine([
        this.find(name),
        this.cluster.resources(undefined, [name]),
      ] as const)
      if (!definition.enabled) {
        return fail('refused', `storage "${name}" is disabled`, {
          hint: prose`To enable it: ${homelab`proxmox storage enable ${name}`}`,
          details: {storage: name},
        })
      }

      const places = listableStorages([definition], resources, filter.node)
      if (places.length === 0) return err(noNodeToList(definition, resources, filter.node))

      const done = await this.volumesAt(places, filter, bounds, NAMED)
      const failed = done.filter((result) => !result.ok).map(({error}) => error)
      if (failed.length === done.length && failed[0] !== undefined) return err(failed[0])

      const volumes = done.flatMap((result, index) =>
        result.ok ? volumeRows(places[index] as StoragePlace, result.value, resources.guests) : [],
      )
      return ok({volumes, failed, offline: offlineStorages([definition], resources, filter.node)})
    })
  }

  volumesAt(
    places: readonly StoragePlace[],
    {content, vmid}: ContentFilter,
    {parallel, signal}: Bounds,
    access?: StorageAccess,
  ): Promise<TargetResult<Volume[]>[]> {
    return fanOut(
      places,
      ({node, storage}) => `${storage} on ${node}`,
      ({node, storage}) => this.nodeStorages.volumes(node, storage, defined({content, vmid}), access),
      {parallel, signal},
    )
  }

  private known(): ResultAsync<{readonly definitions: StorageDefinition[]; readonly rows: NodeStorageRow[]}, Failure> {
    return ResultAsync.combine([this.definitions.list(), this.cluster.resources(undefined, 'all')] as const).map(
      async ([definitions, resources]) => {
        const rows = definitions.flatMap((definition) => rowsByNode(definition, asReported(resources)))
        return {definitions, rows: await withFreeSpace(rows, definitions, this.nodeStorages)}
      },
    )
  }

  private stateOn({content, storage}: StorageDefinition, node: string): ResultAsync<StorageOnNode, Failure> {
    const {nodeStorages} = this
    const listed =
      content.length === 0 ? nodeStorages.listAll(node) : nodeStorages.list(node, narrowestContent(content), [storage])
    return listed.andThen((states) => {
      const state = states.find((storageState) => storageState.storage === storage)
      if (state === undefined || !state.enabled) return okAsync<StorageOnNode, Failure>({node, state: 'disabled'})

      const {active, freeBytes, isAssumed, totalBytes, usedBytes} = state
      if (isAssumed) {
        return nodeStorages.volumes(node, storage, {}, NAMED).map((): StorageOnNode => ({node, state: 'active'}))
      }

      // An inactive storage only reports zeros.
      if (!active) return this.whyInactive(storage, node)
      return okAsync<StorageOnNode, Failure>({
        node,
        state: 'active',
        ...defined({totalBytes, usedBytes, freeBytes}),
      })
    })
  }

  /**
   * Finds out why a storage is inactive. The server only gives the reason in response to a request that uses the
   * storage.
   */
  private whyInactive(storage: string, node: string): ResultAsync<StorageOnNode, Failure> {
    return this.nodeStorages
      .volumes(node, storage, {}, NAMED)
      .map((): StorageOnNode => ({node, state: 'inactive'}))
      .orElse((why) => okAsync<StorageOnNode, Failure>({node, state: 'inactive', error: why.message}))
  }
}

/**
 * Where to list the contents of storages: on each node, or on one node for a shared storage. Disabled storages and offline nodes are left out.
 * @param only restricts the result to a node
 */
export function listableStorages(
  definitions: readonly StorageDefinition[],
  {nodes, storages}: Pick<ClusterResources, 'nodes' | 'storages'>,
  only?: string,
): StoragePlace[] {
  const online = nodes.filter(({status}) => status !== 'offline').map(({node}) => node)
  const available = new Set(
    storages.filter((nodeStorage) => nodeStorage.available).map(({node, storage}) => `${node} ${storage}`),
  )
  return definitions
    .filter(({enabled}) => enabled)
    .flatMap(({nodes: limits, shared, storage}) => {
      const suitable = nodesOf({nodes: limits ?? online}, online).filter(
        (node) => online.includes(node) && (only === undefined || node === only),
      )
      const first = suitable.find((node) => available.has(`${node} ${storage}`)) ?? suitable[0]
      const chosen = shared ? compact([first]) : suitable
      return chosen.map((node) => ({storage, node, shared}))
    })
}

/** Storages whose contents are missing because their nodes are offline. */
export function offlineStorages(
  definitions: readonly StorageDefinition[],
  resources: Pick<ClusterResources, 'nodes' | 'storages'>,
  only?: string,
): StoragePlace[] {
  const members = resources.nodes.map(({node}) => node)
  const seen = listableStorages(definitions, resources, only)
  return definitions
    .filter(({enabled}) => enabled)
    .flatMap((definition) => {
      const {shared, storage} = definition
      const isSeen = (node: string): boolean =>
        seen.some((storageState) => storageState.storage === storage && (shared || storageState.node === node))
      return nodesOf(definition, members)
        .filter((node) => (only === undefined || node === only) && !isSeen(node))
        .map((node) => ({storage, node, shared}))
    })
}

function volumeRows(
  {node, shared, storage}: StoragePlace,
  volumes: readonly Volume[],
  guests: readonly Guest[],
): VolumeRow[] {
  const names = new Map(guests.map(({name, vmid}) => [vmid, name]))
  return volumes
    .map((volume): VolumeRow => {
      const guest = volume.vmid === undefined ? undefined : names.get(volume.vmid)
      return {...volume, storage, ...(!shared && {node}), ...(guest !== undefined && {guest})}
    })
    .sort((a, b) => naturalOrder(a.volume, b.volume))
}

function rowsByNode(definition: StorageDefinition, {nodes, storages}: ClusterResources): NodeStorageRow[] {
  const {content, enabled, shared, storage, type} = definition
  const offline = new Set(nodes.filter(({status}) => status === 'offline').map(({node}) => node))
  return nodesOf(
    definition,
    nodes.map(({node}) => node),
  ).map((node): NodeStorageRow => {
    const here = storages.find((nodeStorage) => nodeStorage.storage === storage && nodeStorage.node === node)
    // Proxmox VE reports the last values of an offline node for five minutes.
    const available = here?.available === true && !offline.has(node)
    const availability = available ? 'available' : 'unknown'
    return {
      storage,
      node,
      type,
      content,
      shared,
      enabled,
      status: enabled ? availability : 'disabled',
      ...(available && figures(here)),
    }
  })
}

/**
 * Replaces total minus used with the space that the nodes report, which leaves out reserved blocks. A node activates
 * every storage of the requested content types, so it is not asked about those of a share that is not available.
 */
async function withFreeSpace(
  rows: readonly NodeStorageRow[],
  definitions: readonly StorageDefinition[],
  nodeStorages: NodeStorageRepository,
): Promise<NodeStorageRow[]> {
  const shares = new Set(definitions.filter((definition) => mayHang(definition)).map(({storage}) => storage))
  const reported = new Map<string, number | undefined>()
  await Promise.all(
    [...Map.groupBy(rows, ({node}) => node)].map(async ([node, own]) => {
      const doubtful = own.filter(({status, storage}) => status === 'unknown' && shares.has(storage))
      const types = own
        .filter(({status}) => status === 'available')
        .flatMap(({content}) => content)
        .filter((type) => type !== 'none' && !doubtful.some(({content}) => allowsContent(content, type)))
      const states = await nodeStorages.list(node, [...new Set(types)].sort()).unwrapOr([])
      for (const {active, freeBytes, storage} of states) if (active) reported.set(`${node} ${storage}`, freeBytes)
    }),
  )
  return rows.map((row) =>
    row.status === 'available' ? {...row, ...defined({freeBytes: reported.get(`${row.node} ${row.storage}`)})} : row,
  )
}

function rowOf(
  {content, enabled, shared, storage, type}: StorageDefinition,
  rows: readonly NodeStorageRow[],
): StorageRow {
  const availableRows = rows.filter(({status}) => status === 'available')
  const status = enabled ? overallAvailability(availableRows.length, rows.length) : 'disabled'
  const total = figures(shared ? availableRows[0] : sumOf(rows))
  const fractions = compact((shared ? [total] : rows).map(({usedFraction}) => usedFraction))
  return {
    storage,
    type,
    content,
    shared,
    enabled,
    nodes: rows.map(({node}) => node),
    status,
    ...total,
    ...(fractions.length > 0 && {maxUsedFraction: Math.max(...fractions)}),
    byNode: rows.map((row) => ({node: row.node, status: row.status, ...figures(row)})),
  }
}

function overallAvailability(availableNodes: number, allNodes: number): StorageRow['status'] {
  if (availableNodes === 0) return 'unknown'
  return availableNodes < allNodes ? 'partly' : 'available'
}

function sumOf(rows: readonly NodeStorageRow[]): Sizes {
  if (
    rows.length === 0 ||
    rows.some(({totalBytes, usedBytes}) => totalBytes === undefined || usedBytes === undefined)
  ) {
    return {}
  }

  return {
    totalBytes: rows.reduce((sum, {totalBytes = 0}) => sum + totalBytes, 0),
    usedBytes: rows.reduce((sum, {usedBytes = 0}) => sum + usedBytes, 0),
    freeBytes: rows.reduce((sum, {freeBytes = 0}) => sum + freeBytes, 0),
  }
}

function figures({freeBytes, totalBytes, usedBytes}: Sizes = {}): Pick<StorageFacts, 'usedFraction' | keyof Sizes> {
  if (totalBytes === undefined || usedBytes === undefined) return defined({totalBytes, usedBytes})
  return {
    totalBytes,
    usedBytes,
    freeBytes: freeBytes ?? Math.max(0, totalBytes - usedBytes),
    ...(totalBytes > 0 && {usedFraction: usedBytes / totalBytes}),
  }
}

function byName(a: {readonly storage: string}, b: {readonly storage: string}): number {
  return naturalOrder(a.storage, b.storage)
}

/** Finds a storage by name. Fails with `not-found` if there is none. */
export function definitionOf(name: string, all: readonly StorageDefinition[]): Result<StorageDefinition, Failure> {
  const found = all.find(({storage}) => storage === name)
  return found === undefined ? err(unknownStorage(name, all) as Failure) : ok(found)
}

function noNodeToList(definition: StorageDefinition, {nodes}: ClusterResources, node: string | undefined): Failure {
  const {storage} = definition
  const members = nodes.map((nodeEntry) => nodeEntry.node)
  const storageNodes = nodesOf(definition, members)
  if (node !== undefined && !members.includes(node)) return nodeNotFound(node, nodes)
  return node === undefined || storageNodes.includes(node)
    ? failure('node-offline', `cannot list storage "${storage}": ${node ?? storageNodes.join(', ')} is offline`, {
        hint: prose`To see which nodes are online: ${homelab`proxmox cluster status`}`,
        details: {storage, nodes: storageNodes},
      })
    : failure('refused', `storage "${storage}" is not available on node ${node}, only on ${storageNodes.join(', ')}`, {
        hint: `Choose one of them: --node ${storageNodes[0] ?? 'NODE'}`,
        details: {storage, node, nodes: storageNodes},
      })
}
