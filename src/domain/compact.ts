/** Leaves out `undefined` and `false`. Unlike `filter(Boolean)`, it keeps 0 and ''. */
export function compact<T>(items: readonly (T | false | undefined)[]): T[] {
  return items.filter((item): item is T => item !== undefined && item !== false)
}
