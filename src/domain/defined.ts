type Optional<T> = {[K in keyof T]: undefined extends T[K] ? K : never}[keyof T]
type Defined<T> = {readonly [K in Exclude<keyof T, Optional<T>>]: T[K]} & {
  readonly [K in Optional<T>]?: Exclude<T[K], undefined>
}

/**
 * Removes the fields whose value is undefined, so that they are absent in JSON and in optional properties. Uses a loop
 * for speed, because list commands call it ten thousand times.
 */
export function defined<T extends object>(fields: T): Defined<T> {
  const kept: Partial<T> = {}
  for (const key in fields) if (fields[key] !== undefined) kept[key] = fields[key]
  return kept as Defined<T>
}
