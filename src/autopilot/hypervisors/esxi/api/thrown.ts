import type {Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'

/** Wraps a `Failure` in an `Error`, because a byte stream can report failures only by throwing. */
export class ThrownFailure extends Error {
  constructor(readonly failure: Failure) {
    super(failure.message)
  }
}

/** Unwraps a result inside a byte stream. Throws `ThrownFailure`. */
export async function orThrow<T>(pending: PromiseLike<Result<T, Failure>>): Promise<T> {
  const result = await pending
  if (result.isErr()) throw new ThrownFailure(result.error)
  return result.value
}
