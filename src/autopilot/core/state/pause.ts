import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'

/**
 * While this file exists in the state folder, no new jobs start. `autopilot deploy` keeps touching it while it waits
 * for running jobs and replaces the installation.
 */
export const PAUSE_FILE = 'paused'
/**
 * How long `autopilot deploy` can block new jobs without renewing the block, in ms. The block expires so that a killed
 * deployment cannot stop backups forever.
 */
const PAUSE_MS = 10 * 60_000

/**
 * Checks that new jobs may start. Fails with `locked` while `autopilot deploy` is changing the installation.
 * @param now ms since 1970
 */
export function checkNotPaused(stateFolder: string | undefined, now: number): Result<void, Failure> {
  const file = stateFolder === undefined ? undefined : path.join(stateFolder, PAUSE_FILE)
  const touched = file !== undefined && fs.existsSync(file) ? fs.statSync(file, {throwIfNoEntry: false}) : undefined
  if (touched === undefined || Math.abs(now - touched.mtimeMs) >= PAUSE_MS) return ok(undefined)
  return fail('locked', 'no new job can start while "autopilot deploy" is changing this installation', {
    hint: 'Try again when the deployment has finished',
  })
}
