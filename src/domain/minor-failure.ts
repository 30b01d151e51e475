import type {Result} from 'neverthrow'
import type {Failure} from './failure.js'

/** Discards a result on purpose. The reason tells the reader of the code why its failure needs no report. */
export function ignoreFailure(_result: Result<unknown, unknown> | undefined, _reason: string): void {}

/**
 * Reports a failure that must not end the operation, such as a cleanup that leaves data behind.
 * @param action completes the words "could not", e.g. `delete /var/tmp/dump`
 */
export function warnOnFailure(
  result: Result<unknown, Failure>,
  action: string,
  listener: {readonly onWarning?: ((text: string) => void) | undefined},
): void {
  if (result.isErr()) listener.onWarning?.(`could not ${action}: ${result.error.message}`)
}
