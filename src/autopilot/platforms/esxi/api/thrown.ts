import type {Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'

/** Wraps a `Failure` in an `Error`, because a byte stream can report failures only by throwing. */
export class ThrownFailure extends Error {
  constructor(readonly failure: Failure) {
    super(failure.message)
  }
}

/**
 * Returns the value of a `Result`, or throws its failure as a `ThrownFailure`. For use in byte streams, which can
 * report errors only by throwing.
 */
export async function orThrow<T>(pending: PromiseLike<Result<T, Failure>>): Promise<T> {
  const result = await pending
  if (result.isErr()) throw new ThrownFailure(result.error)
  return result.value
}
