import {type FailureDetails, type FailureReason} from '../../../domain/failure-details.js'
import type {FailureKind} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'

/**
 * The data that each kind of run records for its steps. The file that implements a kind adds its entry with
 * `declare module`:
 * - `progress` is saved while a step runs, so that it can be resumed. It is `never` if the kind saves none.
 * - `result` replaces the progress when the step succeeds, and is the source of the JSON output.
 * @public Tells knip to keep the export, which `declare module` needs.
 */
export interface RunData {}

export type ProgressOf<Kind extends keyof RunData> = RunData[Kind]['progress']
export type ResultOf<Kind extends keyof RunData> = RunData[Kind]['result']

/** The fields that are added to a step's progress when the step fails. */
export interface StepFailure {
  readonly kind?: FailureKind
  readonly message?: string
  readonly hint?: Prose
  /** A code for the cause, such as `storage-inactive`. */
  readonly reason?: FailureReason
  /** The node, storage or required service that caused the failure. */
  readonly node?: string
  readonly storage?: string
  readonly dependency?: string
  /** The ID of the backup that failed a restore test, and its destination if it is a copy. */
  readonly backup?: string
  readonly place?: string
  /** The run that made that backup. Absent if the failure concerns only the data at the tested destination. */
  readonly testedRun?: string
  /** The same details as in a failure: the result of a restore test that proved nothing, and why. */
  readonly details?: Pick<FailureDetails, 'obstacle' | 'verdict'>
  /** The address of the host whose Docker daemon was stopped. */
  readonly dockerHost?: string
  /** The guest whose lock caused the failure, unless a running task is known to hold the lock. */
  readonly lockedVmid?: number
  /** Set once an alert about a missed step has been queued. */
  readonly isReported?: true
  /** Set if a later run has cancelled the retries of a missed step. */
  readonly wasMissed?: true
}

/**
 * The recorded data of a step: its result, its progress, or its failure. Testing a required field, as in
 * `data.phase !== undefined`, narrows the type to the alternatives that have it.
 */
export type StepData<Kind extends keyof RunData> = WithAllKeys<
  ResultOf<Kind> | (ProgressOf<Kind> & StepFailure) | StepFailure
>

type KeysOf<Union> = Union extends unknown ? keyof Union : never

/** Lets each member of a union be read with the keys of the other members, which yield undefined. */
type WithAllKeys<Union, Keys extends PropertyKey = KeysOf<Union>> = Union extends unknown
  ? Union & {readonly [Key in Exclude<Keys, keyof Union>]?: never}
  : never
