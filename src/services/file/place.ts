import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, type FileContent, type VolumeFile} from '../../domain/file/file.js'
import {describeStorage} from '../../domain/storage/affinity.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {unknownStorage} from '../../domain/storage/choose.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import {holdsFiles, type NodeStorage} from '../../domain/storage/storage.js'
import type {ReleaseGate} from '../access/release.js'

export interface PlacementRequest {
  readonly node?: string | undefined
  readonly storage?: string | undefined
}

/** A storage on one of its nodes. */
export type FilePlace = Pick<VolumeFile, 'nodes' | 'shared' | 'storage'> & {readonly node: string}

/**
 * Chooses the storage for a new file.
 * Fails with `not-found` for an unknown node or storage, `node-offline`, `refused` if no suitable storage is active,
 * and `usage` if the user must choose between several.
 * @param near the preferred nodes of a shared storage, the best first
 */
export function chooseFileStorage(
  content: FileContent,
  resources: ClusterResources,
  request: PlacementRequest,
  near: readonly string[] = [],
): Result<FilePlace, Failure> {
  const unknown = checkNodeAndStorage(resources, request)
  if (unknown !== undefined) return err(unknown)
  const desired = storagesForContent(content, resources, {node: request.node})
  const suitable = request.storage === undefined ? desired : desired.filter(({storage}) => storage === request.storage)
  const places = suitable.filter(
    (nodeStorage, index) => !nodeStorage.shared || suitable.findIndex((each) => isSame(each, nodeStorage)) === index,
  )
  const [only, another] = places
  if (only === undefined) return err(noPlace(content, resources, request, desired))
  if (another !== undefined) return err(severalPlaces(content, resources, request, places))
  const nodes = nodesOf(only, resources)
  const candidates = suitable.map(({node}) => node).sort(naturalOrder)
  const node = near.find((nodeName) => candidates.includes(nodeName)) ?? candidates[0] ?? only.node
  return ok({node, nodes, storage: only.storage, shared: only.shared})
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
  if (node !== undefined && !resources.nodes.some((nodeEntry) => nodeEntry.node === node))
    return nodeNotFound(node, resources.nodes)
  if (node !== undefined && !onlineNodes(resources).has(node)) {
    return failure('node-offline', `node ${node} is offline`, {
      hint: 'To see which nodes are online: homelab proxmox node list',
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
  if (first === undefined)
    return failure('refused', `no active storage for ${plural}${where}`, {hint, details: {reason: 'storage-content'}})
  if (holdsFiles(first, content)) {
    return failure('refused', `storage "${storage}" is not active${where === '' ? ' on any node' : where}`, {
      hint: 'Check the mount and its server. To list storages: homelab proxmox storage list',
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

function severalPlaces(
  content: FileContent,
  {storages}: ClusterResources,
  {storage}: PlacementRequest,
  places: readonly NodeStorage[],
): Failure {
  const described = places.map((nodeStorage) => describeStorage(nodeStorage, storages)).join(', ')
  const details = {
    places: places.map((nodeStorage) => ({
      storage: nodeStorage.storage,
      node: nodeStorage.node,
      shared: nodeStorage.shared,
    })),
  }
  return storage === undefined
    ? failure('usage', `there is more than one storage for ${FILE_KINDS[content].plural}`, {
        hint: `Choose one with --storage NAME, and with --node NAME if several nodes have it: ${described}`,
        details,
      })
    : failure('usage', `several nodes have their own storage "${storage}"`, {
        hint: `Choose one with --node NAME: ${described}`,
        details,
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
  const instead = 'Use a template from the catalogue: homelab proxmox template available'
  return releases.require('a download from an OCI registry', '9.1', instead)
}
