import type {ClusterResources} from './resources.js'

/** Says why a node answers requests, although the cluster lists it as `unknown`. */
export function stallReason(node: string): string {
  return `${node} does not report its status, probably because a network share hangs`
}

/**
 * The resources without the assumption that the storages of stalled nodes are available. Use this to show their state,
 * and in checks, which must not touch a share that may hang.
 */
export function asReported(resources: ClusterResources): ClusterResources {
  const {stalled = [], storages} = resources
  return {
    ...resources,
    storages: storages.map((entry) => (stalled.includes(entry.node) ? {...entry, available: false} : entry)),
  }
}
