/** Maximum delay of a timer in Node. */
const MAX_MS = 2 ** 31 - 1

/** The number of parts in which `afterWaiting` counts. */
const PARTS = 8

/**
 * Calls `late` when this process has waited for some time. While it is stopped or its computer sleeps, it cannot take an answer,
 * so however long that lasts, it counts only as a part of the time.
 * @returns a function that cancels the call
 */
export function afterWaiting(timeoutMs: number, late: () => void): () => void {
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
export function isLate(signal: AbortSignal): boolean {
  return signal.reason instanceof DOMException && signal.reason.name === 'TimeoutError'
}
