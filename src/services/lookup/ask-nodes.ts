import type {ClusterResources} from '../../domain/cluster/resources.js'
import {mayHang} from '../../domain/cluster/stalled.js'
import type {ClusterNode} from '../../domain/node/node.js'
import {narrowestContent} from '../../domain/storage/content.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'

/**
 * Reads missing data directly from the nodes: the usage of a node whose `pvestatd` may be hanging, and new storages that
 * the cluster still reports as unavailable. An `unknown` node is not asked about storages, because a share may hang.
 */
export async function readFromNodes(
  connection: ConstructorParameters<typeof NodeStorageRepository>[0],
  resources: ClusterResources,
  isMissing: (storage: NodeStorage) => boolean,
): Promise<ClusterResources> {
  const readNode = async (node: ClusterNode): Promise<ClusterNode> => {
    if (node.status !== 'unknown') return node

    const figures = await new NodeRepository(connection).status(node.node)
    if (figures.isErr()) return node

    const {loadAverage: _, version: _version, ...known} = figures.value
    return {...node, ...known, status: 'online'}
  }

  const nodes = await Promise.all(resources.nodes.map(readNode))
  const unknown = resources.nodes.filter(({status}) => status === 'unknown').map(({node}) => node)
  const stalled = nodes.filter(({node, status}) => status === 'online' && unknown.includes(node)).map(({node}) => node)

  const readStorage = async (entry: NodeStorage): Promise<NodeStorage> => {
    const {content, node} = entry
    if (stalled.includes(node)) return {...entry, available: true}
    if (unknown.includes(node) || !isMissing(entry)) return entry

    const states = await new NodeStorageRepository(connection).list(node, narrowestContent(content)).unwrapOr([])
    const state = states.find(({isAssumed, storage}) => storage === entry.storage && !isAssumed)
    if (state === undefined) return entry

    const {active, enabled, freeBytes: _, ...figures} = state
    return {...figures, node, available: active && enabled}
  }

  const definitions = stalled.length === 0 ? [] : await new StorageRepository(connection).list().unwrapOr([])
  const shares = definitions.filter(mayHang).map(({storage}) => storage)
  return {...resources, nodes, stalled, shares, storages: await Promise.all(resources.storages.map(readStorage))}
}
