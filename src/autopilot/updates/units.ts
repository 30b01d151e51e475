/** Finds the systemd units that an update has broken. */

import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {namedScript} from '../../domain/shell/script-name.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Baseline, ProbeFailure} from '../core/settings/update.js'

/** Prints `UNIT LOAD ACTIVE SUB DESCRIPTION` for each service, and nothing if systemd does not run. */
export const LIST_UNITS = namedScript(
  'list-units',
  'systemctl list-units --type=service --all --full --plain --no-legend 2>/dev/null || true',
)

/** These come and go with logins. In a container without that terminal, a getty restarts forever. */
const SESSION_UNIT = /^(?:[\w-]*getty|user|user-runtime-dir)[@.]/

const NO_UNITS = 'systemctl printed no list of units'

function parseUnits(printed: string) {
  return trimmedLines(printed)
    .map((line) => line.replace(/^[●*×]\s+/, '').split(/\s+/))
    .map(([name = '', , state, detail]) => ({name, state, detail}))
    .filter(({name}) => !SESSION_UNIT.test(name))
}

function hasUnits(printed: string): boolean {
  return /\.service +[a-z-]+ +[a-z-]+ +[a-z-]+/.test(printed)
}

/**
 * Fails with `task-failed` if the output is not a list of units.
 * @param printed the output of `LIST_UNITS`
 */
export function unitBaseline(printed: string): Result<Baseline, Failure> {
  if (printed.trim() !== '' && !hasUnits(printed)) return fail('task-failed', NO_UNITS)

  const active = parseUnits(printed).filter(({state}) => state === 'active')
  return ok({running: active.map(({name}) => name)})
}

/**
 * Fails with `check-failed` if a unit that ran before an update has failed, or waits for its next restart.
 * It also fails if systemd has stopped listing its units.
 * @param printed the output of `LIST_UNITS`
 */
export function checkUnits(printed: string, {running}: Baseline): Result<void, ProbeFailure> {
  // systemd does not answer while it restarts after its own update.
  if (running.length > 0 && !hasUnits(printed)) return err({...failure('check-failed', NO_UNITS), isDoubtful: true})

  const units = parseUnits(printed).filter(({name}) => running.includes(name))
  const failed = units.filter(({state}) => state === 'failed').map(({name}) => `${name} has failed`)
  const restarting = units.filter(({detail}) => detail === 'auto-restart').map(({name}) => `${name} keeps restarting`)
  if (failed.length + restarting.length === 0) return ok()

  // Some units exit and restart on purpose, so a single sighting proves nothing.
  return err({...failure('check-failed', [...failed, ...restarting].join(', ')), isDoubtful: failed.length === 0})
}
