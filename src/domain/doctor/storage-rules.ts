import {stallReason} from '../cluster/stalled.js'
import {compact} from '../compact.js'
import type {NodeStorage} from '../storage/storage.js'
import {homelab} from '../text/advice.js'
import {naturalOrder} from '../text/natural-order.js'
import {formatSize} from '../text/size.js'
import {type Diagnosis} from './finding.js'

/** A volume as a storage lists it. */
interface ListedVolume {
  readonly volume: string
  readonly content: string
  readonly vmid?: number
  readonly sizeBytes?: number
}

export interface StorageOnNode extends NodeStorage {
  /** Why the storage is not available. */
  readonly reason?: string
  /** Set if the storage was not asked, because its node is stalled. */
  readonly isSkipped?: true
  /** Absent if the volumes could not be listed, or were listed on another node. */
  readonly volumes?: readonly ListedVolume[]
}

/**
 * Reports storages that a node cannot use, could not list before the timeout, or was not asked about.
 * @param storages the enabled storages on nodes that respond
 */
export function unavailableStorages(storages: readonly StorageOnNode[]): Diagnosis[] {
  const names = [...new Set(storages.map(({storage}) => storage))].sort(naturalOrder)
  const found = names.flatMap((name) => {
    const places = storages.filter(({storage}) => storage === name)
    const away = places.filter(({available}) => !available)
    const slow = places.filter(({available, reason}) => available && reason !== undefined)
    const problem = (some: readonly StorageOnNode[], about: Omit<Diagnosis, 'subject'>) => {
      const [reason] = compact(some.map((entry) => entry.reason))
      const on = some.map(({node}) => node).join(', ')
      return some.length === 0
        ? []
        : [
            {
              ...about,
              subject: name,
              message: `${about.message} on ${on}`,
              ...(reason !== undefined && {evidence: reason}),
            },
          ]
    }

    return [
      ...problem(away, {
        code: 'storage-offline',
        severity: 'problem',
        message: 'not available',
        fix: homelab`proxmox storage show ${name}`,
      }),
      ...problem(slow, {
        code: 'storage-slow',
        severity: 'warning',
        message: 'too slow to check',
        fix: homelab`doctor --timeout 2m`,
        unchecked: true,
      }),
    ]
  })
  const stalled = new Set(storages.filter(({isSkipped}) => isSkipped).map(({node}) => node))
  return [...[...stalled].sort(naturalOrder).map(stalledNode), ...found]
}

function stalledNode(node: string): Diagnosis {
  return {
    code: 'node-stalled',
    severity: 'warning',
    subject: node,
    message: 'storages not checked',
    evidence: `${stallReason('the node')}. Check the file servers whose shares it mounts`,
    unchecked: true,
  }
}

export const ALMOST_FULL = 0.9
/** Share of a thin pool that counts as full. Guests stop when the pool has no space left. */
export const FULL = 0.97

export function fullStorages(storages: readonly StorageOnNode[]): Diagnosis[] {
  return storages
    .filter(({totalBytes}) => totalBytes !== undefined)
    .filter(
      (entry, index, known) => !entry.shared || known.findIndex(({storage}) => storage === entry.storage) === index,
    )
    .flatMap(({node, shared, storage, totalBytes = 0, usedBytes = 0}): Diagnosis[] => {
      const share = totalBytes === 0 ? 0 : usedBytes / totalBytes
      if (share < ALMOST_FULL) return []
      return [
        {
          code: 'storage-nearly-full',
          severity: share < FULL ? 'warning' : 'problem',
          subject: shared ? storage : `${storage} on ${node}`,
          message: `${Math.floor(share * 100)}% full`,
          evidence: `${formatSize(totalBytes - usedBytes)} of ${formatSize(totalBytes)} free`,
          fix: homelab`proxmox storage usage ${storage}`,
        },
      ]
    })
}
