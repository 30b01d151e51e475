import type {Result} from 'neverthrow'
import type {Failure} from './failure.js'

/** A record that outlives the command, on this machine. */
export interface StateFile<T> {
  readonly path: string
  /** Undefined if there is no record. */
  read(): Result<T | undefined, Failure>
  write(record: T): Result<void, Failure>
  remove(): Result<void, Failure>
}
