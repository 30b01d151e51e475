import {withCreatedAt, type WithCreatedAt} from '../../../domain/time/output.js'
import type {RestoreResult} from '../drivers/restorer.js'
import type {StepRow} from './history.js'

type Restore = Pick<RestoreResult, 'backup' | 'safetyCopy' | 'source' | 'time'>

/** The result or preview of a restore, as it is printed. */
export type RestoreOutput<T> = {
  [Key in keyof T as Key extends 'time' ? 'createdAt' : Key]: Key extends 'safetyCopy' | 'source'
    ? WithCreatedAt<T[Key]>
    : T[Key]
}

/** Returns the result or preview of a restore for output: each of its backups has `createdAt` instead of `time`. */
export function restoreOutput<T extends Restore>(restore: T): RestoreOutput<T> {
  const {safetyCopy, source} = restore
  return {
    ...withCreatedAt(restore),
    ...(source && {source: withCreatedAt(source)}),
    ...(safetyCopy && {safetyCopy: withCreatedAt(safetyCopy)}),
  } as RestoreOutput<T>
}

/** Returns a recorded step as `autopilot runs RUN` and the HTTP API give it, with `createdAt` for each backup. */
export function stepOutput(step: StepRow) {
  const {result: stored, ...withoutResult} = step
  if (stored === undefined) return withoutResult

  const {plan, restored} = stored
  const result = {
    // Backups, copies and rollbacks have their time in the same field as restores.
    ...restoreOutput(stored),
    ...(restored && {restored: restoreOutput(restored)}),
    ...(plan && {plan: {...plan, bundle: withCreatedAt(plan.bundle)}}),
  }
  return {...step, result}
}
