import type {Clock} from '../domain/time/clock.js'
import {RequestError, type Method} from './request-error.js'

/** Called when a request is slow. Returns a callback that runs when the request ends. */
export type OnSlowResponse = (seconds: number) => (answered: boolean) => void

const SLOW_SECONDS = 10
/** Writes count as slow later than reads, because a write may wait ten seconds for a lock. */
const SLOW_WRITE_SECONDS = 15

/** Runs a request, including its retries, and reports it if no response arrives for a long time. */
export async function reportIfSlow<T>(
  method: Method,
  request: () => Promise<T>,
  clock: Clock,
  onSlow: OnSlowResponse,
): Promise<T> {
  const seconds = method === 'get' ? SLOW_SECONDS : SLOW_WRITE_SECONDS
  const over = new AbortController()
  let onEnd: ReturnType<OnSlowResponse> | undefined
  void clock.sleep(seconds * 1000, over.signal).then(() => {
    if (!over.signal.aborted) onEnd = onSlow(seconds)
  })
  try {
    const answer = await request()
    onEnd?.(true)
    return answer
  } catch (error) {
    const {problem} = error as RequestError
    onEnd?.(error instanceof RequestError && problem.kind === 'status' && problem.status < 595)
    throw error
  } finally {
    // Pass a string as the reason. Otherwise each abort would create an error with a stack trace.
    over.abort('answered')
  }
}
