import type {Autopilot} from '../core/autopilot.js'

/**
 * An unfinished backup counts as abandoned once it is this old. A younger one may still be in progress on another
 * machine.
 */
const MAX_AGE_MS = 12 * 3_600_000

/**
 * True if an unfinished backup will never be completed, because its run failed or was killed.
 * @param time when it was written, in ms since 1970
 */
export function isAbandoned(run: string, time: number, currentRun: string, {state, timing}: Autopilot): boolean {
  return run === currentRun || time < timing.now() - MAX_AGE_MS || state.runs(1, run).length > 0
}
