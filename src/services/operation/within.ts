import {err, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'

/**
 * Waits for a result. Fails with `timeout` after `timeoutMs`, without aborting the request, or with the request's own
 * failure.
 */
export function within<T>(answer: PromiseLike<Result<T, Failure>>, timeoutMs: number): ResultAsync<T, Failure> {
  const late = failure('timeout', `no answer within ${timeoutMs / 1000} s`)
  return new ResultAsync(
    withTimeLimit(timeoutMs, (signal) =>
      Promise.race([
        answer,
        new Promise<Result<T, Failure>>((resolve) => {
          signal.addEventListener('abort', () => resolve(err(late)))
        }),
      ]),
    ),
  )
}
