export type Dictionary<T> = Readonly<Record<string, T>>

/**
 * Returns a lookup table without a prototype, so that any text is safe as a key. A plain object would answer
 * `table['constructor']` with a function.
 */
export function dictionary<T>(entries: Dictionary<T>): Dictionary<T> {
  return Object.assign(Object.create(null) as object, entries)
}
