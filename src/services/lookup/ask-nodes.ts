import {NodeRepository} from '../../repositories/node/nodes.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {ClusterNode} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'

/**
 * Reads missing data directly from the nodes: the guests and storages of a node whose `pvestatd` may be hanging, and
 * new storages that the cluster still reports as unavailable.
 */
export async function readFromNodes(
  connection: ConstructorParameters<typeof NodeRepository>[0],
  resources: ClusterResources,
  isMissing: (storage: NodeStorage) => boolean,
): Promise<ClusterResources> {
  const nodes = new NodeRepository(connection)
  const storages = new NodeStorageRepository(connection)
  const storagesOf = async (node: string, storage?: string): Promise<NodeStorage[]> => {
    const listed = await storages.list(node, storage === undefined ? {} : {storage})
    return listed
      .unwrapOr([])
      .map(({active, enabled, freeBytes: _, ...state}) => ({...state, node, available: active && enabled}))
  }

  const silent = resources.nodes
    .filter(({status}) => status === 'unknown')
    .map(async (node): Promise<{node: ClusterNode; storages: NodeStorage[]}[]> => {
      const figures = await nodes.status(node.node)
      if (figures.isErr()) return []
      const {loadAverage: _, version: _version, ...known} = figures.value
      return [{node: {...node, ...known, status: 'online'}, storages: await storagesOf(node.node)}]
    })
  const isSilent = new Set(resources.nodes.flatMap(({node, status}) => (status === 'unknown' ? [node] : [])))
  const missing = resources.storages
    .filter((nodeStorage) => isMissing(nodeStorage) && !isSilent.has(nodeStorage.node))
    .map(({node, storage}) => storagesOf(node, storage))
  const [answers, found] = await Promise.all([Promise.all(silent), Promise.all(missing)])
  const answering = new Map(answers.flat().map((answer) => [answer.node.node, answer.node]))
  const states = new Map(
    [...answers.flat().flatMap((answer) => answer.storages), ...found.flat()].map((nodeStorage) => [
      `${nodeStorage.node} ${nodeStorage.storage}`,
      nodeStorage,
    ]),
  )
  return {
    ...resources,
    nodes: resources.nodes.map((node) => answering.get(node.node) ?? node),
    storages: resources.storages.map(
      (nodeStorage) => states.get(`${nodeStorage.node} ${nodeStorage.storage}`) ?? nodeStorage,
    ),
  }
}
