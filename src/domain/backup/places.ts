import {err, ok, type Result} from 'neverthrow'
import type {ClusterResources} from '../cluster/resources.js'
import {fail, type Failure} from '../failure.js'
import type {VolumeFile} from '../file/file.js'
import {nodeNotFound} from '../node/node.js'
import type {NodeStorage} from '../storage/storage.js'
import {naturalOrder} from '../text/natural-order.js'

/** A storage that could not be listed. */
export interface UnlistedStorage {
  readonly storage: string
  readonly node: string
  readonly reason: string
  /** True if the storage works, but the login lacks a privilege. */
  readonly isDenied?: true
  /** True if the storage was not asked, because its node is stalled. */
  readonly isSkipped?: true
}

/** A storage and the nodes that can list it. A shared storage only needs to be listed once. */
export type BackupPlace = Pick<VolumeFile, 'nodes' | 'shared' | 'storage'>

/**
 * Returns the backup storages to list, and those that are unavailable.
 * Fails with `not-found` for an unknown node or storage, and `refused` if a named storage does not hold backups.
 */
export function backupStoragesToList(
  {nodes, stalled = [], storages}: ClusterResources,
  {node, storages: named}: {readonly node?: string; readonly storages?: readonly string[]},
): Result<{requested: BackupPlace[]; unseen: UnlistedStorage[]}, Failure> {
  if (node !== undefined && !nodes.some((nodeEntry) => nodeEntry.node === node)) return err(nodeNotFound(node, nodes))

  const holding = storages.filter(({content}) => content.includes('backup'))
  for (const storage of named ?? []) {
    if (holding.some((nodeStorage) => nodeStorage.storage === storage)) continue

    const known = storages.some((nodeStorage) => nodeStorage.storage === storage)
    return fail(
      known ? 'refused' : 'not-found',
      known
        ? `storage "${storage}" does not hold backups`
        : `storage "${storage}" not found, disabled or not accessible`,
      {
        hint: `Storages for backups: ${[...new Set(holding.map((nodeStorage) => nodeStorage.storage))].sort().join(', ') || 'none'}`,
        details: {storage, reason: known ? 'storage-content' : 'storage-unknown'},
      },
    )
  }

  const seen = holding.filter(
    (nodeStorage) =>
      (named === undefined || named.includes(nodeStorage.storage)) && (node === undefined || nodeStorage.node === node),
  )
  const online = new Set(nodes.filter(({status}) => status !== 'offline').map((nodeEntry) => nodeEntry.node))
  const isStalled = (nodeStorage: NodeStorage): boolean => stalled.includes(nodeStorage.node)
  const usable = (nodeStorage: NodeStorage): boolean =>
    (nodeStorage.available || isStalled(nodeStorage)) && online.has(nodeStorage.node)
  const requested: BackupPlace[] = []
  const unseen: UnlistedStorage[] = []
  for (const storage of new Set(seen.map((nodeStorage) => nodeStorage.storage))) {
    const entries = seen
      .filter((nodeStorage) => nodeStorage.storage === storage)
      .sort((a, b) => Number(isStalled(a)) - Number(isStalled(b)) || naturalOrder(a.node, b.node))
    const shared = entries.some((nodeStorage) => nodeStorage.shared)
    const suitable = entries.filter((nodeStorage) => usable(nodeStorage)).map((nodeStorage) => nodeStorage.node)
    if (shared && suitable.length > 0) requested.push({storage, shared, nodes: suitable})
    if (!shared) for (const nodeName of suitable) requested.push({storage, shared, nodes: [nodeName]})

    for (const unusable of entries.filter((entry) => !usable(entry))) {
      if (shared && suitable.length > 0) continue

      const reason = online.has(unusable.node) ? 'the storage is not available on this node' : 'the node is offline'
      unseen.push({storage, node: unusable.node, reason})
    }
  }

  return ok({requested, unseen})
}
