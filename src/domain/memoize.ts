/**
 * Caches the results of a pure function by its argument, which is compared by identity. Callers share the results, and must not
 * change them.
 * @param limit the cache is emptied when it has this many results
 */
export function memoize<K, V>(compute: (key: K) => V, limit = Number.POSITIVE_INFINITY): (key: K) => V {
  const results = new Map<K, V>()
  return (key) => {
    const cached = results.get(key)
    if (cached !== undefined || results.has(key)) return cached as V

    const result = compute(key)
    if (results.size >= limit) results.clear()

    results.set(key, result)
    return result
  }
}

/** Like `memoize`, for an object that never changes. A result is dropped together with its argument. */
export function memoizeWeakly<K extends object, V extends object>(compute: (key: K) => V): (key: K) => V {
  const results = new WeakMap<K, V>()
  return (key) => {
    const result = results.get(key) ?? compute(key)
    results.set(key, result)
    return result
  }
}

/** Returns the value of a key, and computes it on first use. */
export function cached<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const value = cache.get(key) ?? compute()
  cache.set(key, value)
  return value
}
