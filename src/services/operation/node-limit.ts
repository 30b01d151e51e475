import pLimit, {type LimitFunction} from 'p-limit'

/** Limits the number of parallel requests to each node. Further requests are queued (docs/proxmox/api.md, "Load"). */
export class NodeLimit {
  private readonly limits = new Map<string, LimitFunction>()

  /** @param maxParallel maximum number of parallel requests to one node */
  constructor(private readonly maxParallel = 4) {}

  run<T>(node: string, work: () => PromiseLike<T>): Promise<T> {
    const limit = this.limits.get(node) ?? pLimit(this.maxParallel)
    this.limits.set(node, limit)
    return limit(work)
  }
}
