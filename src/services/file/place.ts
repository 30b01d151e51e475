import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {isSpared} from '../../domain/cluster/stalled.js'
import {failure, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, type FileContent, type VolumeFile} from '../../domain/file/file.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {describeStorage} from '../../domain/storage/affinity.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {holdsFiles, type NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import type {ReleaseGate} from '../access/release.js'

export interface PlacementRequest {
  readonly node?: string | undefined
  readonly storage?: string | undefined
}

/** A storage on one of its nodes. */
export type FilePlace = Pick<VolumeFile, 'nodes' | 'shared' | 'storage'> & {readonly node: string}

/** The storages that can take a file, the best first. */
export type FilePlaces = readonly [FilePlace, ...FilePlace[]]

/**
 * Ranks the storages for a new file: shared storages first, because all their nodes can use the file, then those on a
 * preferred node, then by free space.
 * Fails with `not-found` for an unknown node or storage, `node-offline`, and `refused` if no suitable storage is active.
 * @param near the preferred nodes, the best first
 */
export function rankFileStorages(
  content: FileContent,
  resources: ClusterResources,
  request: PlacementRequest,
  near: readonly string[] = [],
): Result<FilePlaces, Failure> {
  const unknown = checkNodeAndStorage(resources, request)
  if (unknown !== undefined) return err(unknown)

  const distance = ({node}: NodeStorage): number => (near.includes(node) ? near.indexOf(node) : near.length)
  const freeBytes = ({totalBytes = 0, usedBytes = 0}: NodeStorage): number => totalBytes - usedBytes
  // One entry for each storage; for a shared storage, that of the nearest node.
  const [best, ...others] = storagesForContent(content, resources, request)
    .filter((entry) => request.storage !== undefined || !isSpared(resources, entry))
    .sort((a, b) => distance(a) - distance(b) || naturalOrder(a.node, b.node))
    .filter((entry, index, all) => all.findIndex((other) => isSame(other, entry)) === index)
    .sort((a, b) => Number(b.shared) - Number(a.shared) || distance(a) - distance(b) || freeBytes(b) - freeBytes(a))
    .map((entry) => ({
      node: entry.node,
      nodes: nodesOf(entry, resources),
      storage: entry.storage,
      shared: entry.shared,
    }))
  if (best !== undefined) return ok([best, ...others])
  return err(noPlace(content, resources, request, storagesForContent(content, resources, {node: request.node})))
}

export function namedStorage({storage}: PlacementRequest): 'all' | readonly string[] {
  return storage === undefined ? 'all' : [storage]
}

/** The available storages for a content type, with one entry per node. */
export function storagesForContent(
  content: FileContent,
  resources: ClusterResources,
  {node, storage}: PlacementRequest,
): NodeStorage[] {
  const online = onlineNodes(resources)
  return resources.storages.filter(
    (nodeStorage) =>
      nodeStorage.available &&
      online.has(nodeStorage.node) &&
      holdsFiles(nodeStorage, content) &&
      (node === undefined || nodeStorage.node === node) &&
      (storage === undefined || nodeStorage.storage === storage),
  )
}

/** A storage that cannot be listed on a node. */
export interface UnavailableStorage {
  readonly storage: string
  readonly node: string
  readonly why: 'node-offline' | 'not-available'
}

/** The storages for a content type that no node can list, and that `storagesForContent` therefore omits. */
export function unlistableStorages(
  content: FileContent,
  resources: ClusterResources,
  request: PlacementRequest,
): UnavailableStorage[] {
  const online = onlineNodes(resources)
  const seen = storagesForContent(content, resources, request)
  return resources.storages
    .filter(
      (nodeStorage) =>
        holdsFiles(nodeStorage, content) &&
        (request.node === undefined || nodeStorage.node === request.node) &&
        (request.storage === undefined || nodeStorage.storage === request.storage) &&
        !seen.some((other) => isSame(nodeStorage, other)),
    )
    .map(({node, storage}) => ({storage, node, why: online.has(node) ? 'not-available' : 'node-offline'}))
}

/** The nodes of a storage, available ones first. */
export function nodesOf(place: NodeStorage, resources: ClusterResources): string[] {
  if (!place.shared) return [place.node]

  const online = onlineNodes(resources)
  const same = resources.storages.filter((nodeStorage) => isSame(nodeStorage, place))
  const rank = (nodeStorage: NodeStorage): number => (nodeStorage.available && online.has(nodeStorage.node) ? 0 : 1)
  return same.sort((a, b) => rank(a) - rank(b) || naturalOrder(a.node, b.node)).map(({node}) => node)
}

/** Why a named node or storage cannot be used. */
export function checkNodeAndStorage(
  resources: ClusterResources,
  {node, storage}: PlacementRequest,
): Failure | undefined {
  if (node !== undefined && !resources.nodes.some((nodeEntry) => nodeEntry.node === node)) {
    return nodeNotFound(node, resources.nodes)
  }

  if (node !== undefined && !onlineNodes(resources).has(node)) {
    return failure('node-offline', `node ${node} is offline`, {
      hint: prose`To see which nodes are online: ${homelab`proxmox node list`}`,
      details: {node},
    })
  }

  if (storage === undefined) return undefined

  const nodes = resources.storages
    .flatMap((nodeStorage) => (nodeStorage.storage === storage ? [nodeStorage.node] : []))
    .sort(naturalOrder)
  if (nodes.length === 0) return unknownStorage(storage, resources.storages)
  return node === undefined || nodes.includes(node)
    ? undefined
    : failure('refused', `storage "${storage}" is not available on node ${node}, only on ${nodes.join(', ')}`, {
        hint: `Choose another storage, or one of these nodes: --node ${nodes[0]}`,
        details: {reason: 'storage-not-on-node', storage, node, nodes},
      })
}

function noPlace(
  content: FileContent,
  resources: ClusterResources,
  {node, storage}: PlacementRequest,
  others: readonly NodeStorage[],
): Failure {
  const {plural} = FILE_KINDS[content]
  const where = node === undefined ? '' : ` on ${node}`
  const names = others.map((nodeStorage) => describeStorage(nodeStorage, resources.storages))
  const hint =
    names.length > 0
      ? `Storages for ${plural}: ${[...new Set(names)].join(', ')}`
      : `Enable the content type "${content}" for a directory or NFS storage: Datacenter, Storage, Edit`
  const first = resources.storages.find(
    (nodeStorage) => nodeStorage.storage === storage && (node === undefined || nodeStorage.node === node),
  )
  if (first === undefined) {
    return failure('refused', `no active storage for ${plural}${where}`, {hint, details: {reason: 'storage-content'}})
  }

  if (holdsFiles(first, content)) {
    return failure('refused', `storage "${storage}" is not active${where === '' ? ' on any node' : where}`, {
      hint: prose`Check the mount and its server. To list storages: ${homelab`proxmox storage list`}`,
      details: {reason: 'storage-inactive', storage},
    })
  }

  const type = first.type === undefined ? '' : ` (${first.type})`
  const holds = first.content.join(', ') || 'nothing'
  return failure('refused', `storage "${storage}"${type} cannot hold ${plural}, only ${holds}`, {
    hint,
    details: {reason: 'storage-content', storage, content: first.content},
  })
}

function isSame(a: NodeStorage, b: NodeStorage): boolean {
  return a.storage === b.storage && (a.shared || a.node === b.node)
}

function onlineNodes({nodes}: ClusterResources): ReadonlySet<string> {
  return new Set(nodes.filter(({status}) => status === 'online').map(({node}) => node))
}

/**
 * Fails with `not-supported` if the content type is `import` and the server is older than 8.4. Passes on the failures
 * of API requests.
 */
export function requireContent(releases: ReleaseGate, content: FileContent): ResultAsync<void, Failure> {
  return content === 'import'
    ? releases.require(
        'copying images to a storage',
        '8.4',
        'Copy the image to the node and import it there: qm disk import',
      )
    : okAsync(undefined)
}

/**
 * Fails with `not-supported` if the server is older than 9.1 and cannot pull OCI images. Passes on the failures of API
 * requests.
 */
export function requireOci(releases: ReleaseGate): ResultAsync<void, Failure> {
  const instead = prose`Use a template from the catalog: ${homelab`proxmox template available`}`
  return releases.require('a download from an OCI registry', '9.1', instead)
}
