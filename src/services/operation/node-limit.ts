/** Limits the number of parallel requests to each node. Further requests are queued (docs/proxmox/api.md, "Load"). */
export class NodeLimit {
  private readonly busy = new Map<string, number>()
  private readonly queues = new Map<string, (() => void)[]>()

  /** @param most maximum number of parallel requests to one node */
  constructor(private readonly most = 4) {}

  async run<T>(node: string, work: () => PromiseLike<T>): Promise<T> {
    const busy = this.busy.get(node) ?? 0
    if (busy < this.most) this.busy.set(node, busy + 1)
    else await this.turn(node)

    try {
      return await work()
    } finally {
      const next = this.queues.get(node)?.shift()
      // Hand the slot to the next queued request, if there is one.
      if (next === undefined) this.busy.set(node, (this.busy.get(node) ?? 1) - 1)
      else next()
    }
  }

  private turn(node: string): Promise<void> {
    return new Promise((resolve) => {
      const queue = this.queues.get(node)
      if (queue === undefined) this.queues.set(node, [resolve])
      else queue.push(resolve)
    })
  }
}
