/**
 * What a process knows about storages that may hang. Each request to a hung share blocks one of its node's three API
 * workers for good (docs/proxmox/stale-views.md, "A hung share"), so all connections of a daemon share one instance.
 */
export class StorageWatch {
  /** The nodes that may be stalled, each with its storages that did not answer. */
  readonly #suspects = new Map<string, Set<string>>()
  readonly #latest = new Map<string, PromiseLike<unknown>>()

  /** Records that a node's status is `unknown`, or that a request about one or all of its storages got no answer. */
  suspect(node: string, storage?: string): void {
    const storages = this.#suspects.get(node) ?? new Set()
    if (storage !== undefined) storages.add(storage)

    this.#suspects.set(node, storages)
  }

  /** @param storage undefined for any storage of the node */
  isSuspect(node: string, storage?: string): boolean {
    return storage === undefined ? this.#suspects.has(node) : this.#suspects.get(node)?.has(storage) === true
  }

  /** Records that a node reports its status again. */
  clear(node: string): void {
    this.#suspects.delete(node)
  }

  /** Sends the requests about a storage one after another, so that a hung one blocks a single worker. */
  async inTurn<T>(node: string, storage: string | undefined, send: () => PromiseLike<T>): Promise<T> {
    const key = `${node}/${storage ?? ''}`
    const request = this.#latest.get(key)?.then(send, send) ?? send()
    this.#latest.set(key, request)
    return request
  }
}
