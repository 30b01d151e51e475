import {withCreatedAt} from '../../../domain/time/output.js'
import type {RestoreResult} from '../drivers/restorer.js'
import type {StepRow} from './history.js'

/** Returns the result or preview of a restore for output: each of its backups has `createdAt` instead of `time`. */
export function restoreOutput(restore: Pick<RestoreResult, 'backup' | 'safetyCopy' | 'source' | 'time'>): object {
  const {safetyCopy, source} = restore
  return {
    ...withCreatedAt(restore),
    ...(source && {source: withCreatedAt(source)}),
    ...(safetyCopy && {safetyCopy: withCreatedAt(safetyCopy)}),
  }
}

/** Returns a recorded step as `autopilot runs RUN` and the HTTP API give it, with `createdAt` for each backup. */
export function stepOutput(step: StepRow): Omit<StepRow, 'result'> & {readonly result?: object | undefined} {
  if (step.result === undefined) return step

  const {plan, restored} = step.result
  const result = {
    // Backups, copies and rollbacks have their time in the same field as restores.
    ...restoreOutput(step.result),
    ...(restored && {restored: restoreOutput(restored)}),
    ...(plan && {plan: {...plan, bundle: withCreatedAt(plan.bundle)}}),
  }
  return {...step, result}
}
