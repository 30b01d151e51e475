/**
 * Returns the delay of a `Retry-After` header in seconds. The header contains either a number or a date, which is
 * relative to the sender's clock.
 * @param date the `Date` header of the same response
 */
export function secondsUntil(retryAfter: string | undefined, date: string | undefined): number | undefined {
  if (retryAfter === undefined) return undefined

  const seconds = /^\d{1,9}(?:\.\d+)?$/.test(retryAfter)
    ? Number(retryAfter)
    : (Date.parse(retryAfter) - Date.parse(date ?? '')) / 1000
  return Number.isFinite(seconds) && seconds >= 0 ? seconds : undefined
}
