const DAY_SECONDS = 86_400
/** A storage forecast needs usage data from at least this many days. */
const MIN_DAYS = 4

/** One sample of a storage's used space. */
export interface StoragePoint {
  /** Time in seconds since 1970. */
  readonly time: number
  readonly usedBytes: number
}

/**
 * Returns the days until a storage is full, or undefined if its usage is not growing. The growth rate is the median of
 * the rates between every two days. That way, one-time events such as a guest migration do not distort the forecast.
 */
export function daysUntilFull(points: readonly StoragePoint[], totalBytes: number): number | undefined {
  const days = new Map<number, number>()
  // Keep only the last usage sample of each day.
  for (const {time, usedBytes} of [...points].sort((a, b) => a.time - b.time)) {
    days.set(Math.floor(time / DAY_SECONDS), usedBytes)
  }

  const known = [...days]
  const rates = known
    .flatMap(([day, used], at) => known.slice(at + 1).map(([later, more]) => (more - used) / (later - day)))
    .sort((a, b) => a - b)
  const rate = rates[Math.floor(rates.length / 2)] ?? 0
  const last = known.at(-1)?.[1] ?? 0
  return known.length < MIN_DAYS || rate <= 0 ? undefined : Math.max(0, (totalBytes - last) / rate)
}
