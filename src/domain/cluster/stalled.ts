import {failure, type Failure} from '../failure.js'
import type {StorageDefinition} from '../storage/definition.js'
import {homelab, prose, sentences, type Prose} from '../text/advice.js'
import type {ClusterResources} from './resources.js'

/** Decides whether a stalled node is asked about a storage that may hang. By default, the storage is skipped. */
export interface StorageAccess {
  /** True if a flag, a volume ID or a backup schedule names the storage. It is then asked, at the risk of an API worker. */
  readonly isNamed?: boolean | undefined
}

export const NAMED: StorageAccess = {isNamed: true}

/**
 * False for backup servers, which are not mounted, and for storages that are plainly local. Proxmox VE does not say
 * what is mounted at a directory, so its path and options have to tell.
 */
export function mayHang({options, shared, type}: StorageDefinition): boolean {
  if (type === 'pbs') return false
  if (shared) return true
  if (type !== 'dir' && type !== 'btrfs') return !['lvm', 'lvmthin', 'zfspool'].includes(type)

  const isMountPoint = !/^(?:0|no|off|false)$/i.test(String(options['is_mountpoint'] ?? 0))
  return isMountPoint || /^\/+mnt(?:\/|$)/.test(String(options['path']))
}

/**
 * The failure of a listing that was not sent. A warning about it must include its hint.
 * @param command asks the storage by its name
 */
export function skippedStorage(
  node: string,
  storage: string,
  command = homelab`proxmox storage content ${storage}`,
): Failure {
  return failure('unreachable', `skipped storage ${storage}: ${stallReason(node)}`, {
    hint: prose`If it works, ask it with: ${command}`,
    details: {reason: 'storage-skipped', node, storage},
  })
}

/** True for a failure of `skippedStorage`. */
export function wasSkipped({details}: Failure): boolean {
  return details?.reason === 'storage-skipped'
}

/** The warning about a failed listing. For a skipped storage, it includes the command that asks it anyway. */
export function listingWarning(failed: Failure): Prose {
  return sentences(failed.message, wasSkipped(failed) && failed.hint)
}

/** True if a storage must not be chosen as the target of a file, because its listings would be skipped. */
export function isSpared(
  {shares = [], stalled = []}: ClusterResources,
  {node, storage}: {readonly node: string; readonly storage: string},
): boolean {
  return stalled.includes(node) && shares.includes(storage)
}

/** Says why a node answers requests, although the cluster lists it as `unknown`. */
export function stallReason(node: string): string {
  return `${node} does not report its status, probably because a network share hangs`
}

/**
 * The resources without the assumption that the storages of stalled nodes are available. Use this to show or judge
 * their state.
 */
export function asReported(resources: ClusterResources): ClusterResources {
  const {stalled = [], storages} = resources
  return {
    ...resources,
    storages: storages.map((entry) => (stalled.includes(entry.node) ? {...entry, available: false} : entry)),
  }
}
