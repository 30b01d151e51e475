/** A timeout is split into at least this many intervals. */
const MIN_INTERVALS = 8
const MAX_INTERVAL_MS = 5000

/**
 * Calls `late` after a timeout. The timeout is counted in several intervals, so a suspended process or a sleeping
 * machine uses up only one of them and still gets time to receive its response.
 * @returns a function that cancels the timer
 */
export function startTimeout(timeoutMs: number, late: () => void): () => void {
  const timer = countDown(timeoutMs, late)
  return () => clearTimeout(timer)
}

function countDown(timeoutMs: number, late: () => void): NodeJS.Timeout {
  const finiteMs = Math.min(timeoutMs, Number.MAX_SAFE_INTEGER)
  let left = Math.max(MIN_INTERVALS, Math.ceil(finiteMs / MAX_INTERVAL_MS))
  const count = (): void => (--left > 0 ? void timer.refresh() : late())
  const timer = setTimeout(count, finiteMs / left)
  return timer
}

/**
 * Runs a function with a time limit, counted as in `startTimeout`. Its signal is aborted at the end of that time, or
 * when `other` is aborted.
 */
export async function withTimeLimit<T>(
  timeoutMs: number,
  work: (signal: AbortSignal) => PromiseLike<T>,
  other?: AbortSignal,
): Promise<T> {
  const end = new AbortController()
  const follow = (): void => end.abort(other?.reason)
  const late = (): void => end.abort(new DOMException('timed out', 'TimeoutError'))
  const timer = countDown(timeoutMs, late).unref()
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
