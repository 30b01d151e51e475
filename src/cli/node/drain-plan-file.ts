import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import * as files from '../../config/state/drain-journals.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {SavedDrainPlan} from '../../domain/migration/drain.js'
import type {Runtime} from '../process/runtime.js'

/**
 * Reads a saved drain plan. Fails with `not-found` if the file is missing, with `usage` if it is unreadable, and with
 * `config-invalid` if its content is invalid.
 */
export function readDrainPlan(runtime: Runtime, file: string): Result<SavedDrainPlan, Failure> {
  return files
    .readDrainPlan(path.resolve(runtime.cwd, file))
    .mapErr((failed) =>
      failed.kind === 'unexpected'
        ? failure('usage', failed.message, {hint: 'Use a file that was saved with --dry-run --plan FILE'})
        : failed,
    )
    .andThen((plan) =>
      plan === undefined
        ? fail('not-found', `plan file "${file}" not found`, {hint: 'To save a plan: --dry-run --plan FILE'})
        : ok(plan),
    )
}

/** Saves a drain plan. Fails with `unexpected` if the file cannot be written. */
export function writeDrainPlan(
  runtime: Runtime,
  file: string,
  plan: SavedDrainPlan,
  unique: string,
): Result<void, Failure> {
  return files.writeDrainPlan(path.resolve(runtime.cwd, file), plan, unique)
}
