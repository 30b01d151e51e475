import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'

const CHECKSUM_LINE = /^([\da-f]{64}) {2}-$/m

/**
 * Returns the checksum in the output of `sha256sum` for its standard input. Fails with `task-failed` if there is none.
 */
export function parseChecksum(output: string): Result<string, Failure> {
  const checksum = CHECKSUM_LINE.exec(output)?.[1]
  return checksum === undefined ? fail('task-failed', 'sha256sum printed no checksum') : ok(checksum)
}

/** Removes the checksum from an error output, where a command prints it because its standard output is the data. */
export function withoutChecksum(stderr: string): string {
  return stderr.replace(CHECKSUM_LINE, '')
}
