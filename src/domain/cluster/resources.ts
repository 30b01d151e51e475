import type {Guest} from '../guest.js'
import type {ClusterNode} from '../node/node.js'
import type {NodeStorage} from '../storage/storage.js'

/** The reply to `GET /cluster/resources`, grouped by kind. It contains only what the login may see. */
export interface ClusterResources {
  readonly nodes: readonly ClusterNode[]
  readonly guests: readonly Guest[]
  readonly storages: readonly NodeStorage[]
  /**
   * The nodes that answer, although the cluster lists them as `unknown`. They count as online. Their storages count as
   * available, without usage figures; see `asReported`.
   */
  readonly stalled?: readonly string[]
  /** The nodes that were asked for their current guests in vain. Names and states of those guests may be outdated. */
  readonly unanswered?: readonly string[]
  /** The storages that may hang. They are only looked up if a node is stalled. */
  readonly shares?: readonly string[]
}

/** A node as `GET /cluster/status` describes it. */
export interface ClusterMember {
  readonly node: string
  readonly online: boolean
  readonly ip?: string
}

/** `cluster` is absent on a single server. */
export interface ClusterStatus {
  readonly cluster?: {
    readonly name: string
    readonly quorate: boolean
  }
  readonly members: readonly ClusterMember[]
  /** The node that answered the request. */
  readonly answering?: string
}
