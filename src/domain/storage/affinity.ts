import {naturalOrder} from '../text/natural-order.js'
import {formatSize} from '../text/size.js'
import type {NodeStorage} from './storage.js'

/**
 * Describes a storage for messages, e.g. `nas (3.1 TiB free, shared by pve1, pve2)` or `local-lvm (780 GiB free, local
 * to pve1)`.
 * @param all the storages of the cluster, with an entry for each node
 */
export function describeStorage(entry: NodeStorage, all: readonly NodeStorage[]): string {
  const facts = [
    entry.totalBytes === undefined || entry.usedBytes === undefined
      ? undefined
      : `${formatSize(Math.max(0, entry.totalBytes - entry.usedBytes))} free`,
    sharingText(entry, all),
  ].filter((fact) => fact !== undefined)
  return `${entry.storage} (${facts.join(', ')})`
}

function sharingText(entry: NodeStorage, all: readonly NodeStorage[]): string {
  if (!entry.shared) return `local to ${entry.node}`

  const same = new Set([entry.node, ...all.filter(({storage}) => storage === entry.storage).map(({node}) => node)])
  return same.size === 1 ? 'shared' : `shared by ${[...same].sort(naturalOrder).join(', ')}`
}
