/** Caches query results until one of the tables they read may have changed. */
export class QueryCache {
  /** Cached results, keyed by table names and then by query. */
  readonly #results = new Map<string, Map<string, unknown>>()
  #dataVersion: number | undefined

  /**
   * Returns the cached result of a query, or calls `read` and caches that.
   * @param dataVersion SQLite's `data_version`, which changes when another connection commits
   */
  get<T>(dataVersion: number, tables: readonly string[], query: string, read: () => T): T {
    if (dataVersion !== this.#dataVersion) this.clear()

    this.#dataVersion = dataVersion
    const names = tables.join()
    const results = this.#results.get(names) ?? new Map<string, unknown>()
    this.#results.set(names, results)
    if (!results.has(query)) results.set(query, read())
    return results.get(query) as T
  }

  /** Drops the cached results of all queries on the tables that a write statement mentions. */
  invalidate(sql: string): void {
    for (const names of this.#results.keys()) {
      if (names.split(',').some((table) => sql.includes(table))) this.#results.delete(names)
    }
  }

  clear(): void {
    this.#results.clear()
  }
}
