import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'

/** A health check whose output decides. */
export interface NamedCheck {
  readonly name: string
  readonly script: string
  /** How long the check is repeated while it fails, in ms. */
  readonly retryMs?: number
  /** True if a guest that cannot run the check gets only a warning. */
  readonly isOptional?: boolean
  /** Fails with `task-failed` if the output shows a fault, and with another kind if the check could not run. */
  judge(output: string): Result<string, Failure>
}
