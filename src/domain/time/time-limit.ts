/** Maximum delay of a timer in Node. */
const MAX_MS = 2 ** 31 - 1

/** Number of intervals into which `startTimeout` splits its timeout. */
const PARTS = 8

/**
 * Calls `late` after a timeout. The timeout is counted in several intervals, so a suspended process or a sleeping
 * machine uses up only one of them and still gets time to receive its response.
 * @returns a function that cancels the timer
 */
export function startTimeout(timeoutMs: number, late: () => void): () => void {
  let left = PARTS
  const count = (): void => (--left > 0 ? void timer.refresh() : late())
  const timer = setTimeout(count, Math.min(timeoutMs / PARTS, MAX_MS))
  return () => clearTimeout(timer)
}

/**
 * Runs a function with a time limit. Its signal is aborted at the end of that time, or when `other` is aborted.
 * Do not use `AbortSignal.any` with `AbortSignal.timeout` instead: in Node 20, the garbage collector deletes the timer.
 */
export async function withTimeLimit<T>(
  timeoutMs: number,
  work: (signal: AbortSignal) => PromiseLike<T>,
  other?: AbortSignal,
): Promise<T> {
  const end = new AbortController()
  const follow = (): void => end.abort(other?.reason)
  const late = (): void => end.abort(new DOMException('timed out', 'TimeoutError'))
  const timer = setTimeout(late, Math.min(timeoutMs, MAX_MS)).unref()
  if (other?.aborted === true) follow()
  other?.addEventListener('abort', follow)
  try {
    return await work(end.signal)
  } finally {
    clearTimeout(timer)
    other?.removeEventListener('abort', follow)
  }
}

/** Returns whether a signal was aborted by the time limit of `withTimeLimit`. */
export function isTimeLimitAbort(signal: AbortSignal): boolean {
  return signal.reason instanceof DOMException && signal.reason.name === 'TimeoutError'
}
