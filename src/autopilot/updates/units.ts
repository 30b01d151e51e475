/** Finds the systemd units that an update has broken. */

import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {namedScript} from '../../domain/shell/script-name.js'
import {trimmedLines} from '../../domain/text/lines.js'
import type {Baseline, ProbeFailure} from '../core/settings/update.js'

/** Prints `UNIT LOAD ACTIVE SUB DESCRIPTION` for each service, and nothing if systemd does not run. */
export const LIST_UNITS = namedScript(
  'list-units',
  'systemctl list-units --type=service --all --full --plain --no-legend 2>/dev/null || true',
)

/** Prints a paragraph of `KEY=VALUE` lines for each unit among the arguments. */
const SHOW_UNITS = namedScript(
  'show-units',
  'TZ=UTC systemctl show -p Id,ActiveEnterTimestamp,ActiveState,ConditionResult,NRestarts,TriggeredBy,Type,UnitFileState,WantedBy -- "$@"',
)

export type Execute = (script: string, args?: readonly string[]) => Promise<Result<string, Failure>>
type UnitProperties = Readonly<Record<string, string | undefined>>

/** These come and go with logins. In a container without that terminal, a getty restarts forever. */
const SESSION_UNIT = /^(?:[\w-]*getty|user|user-runtime-dir)[@.]/

const REMOVED = ['masked', 'not-found']

const NO_UNITS = 'systemctl printed no list of units'

function parseUnits(printed: string) {
  return trimmedLines(printed)
    .map((line) => line.replace(/^[●*×]\s+/, '').split(/\s+/))
    .map(([name = '', load, state, detail]) => ({name, load, state, detail}))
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
 * Fails with `check-failed` if a unit that ran before an update has failed, has stopped, or waits for its next restart.
 * It also fails if systemd has stopped listing its units.
 */
export function checkUnits(execute: Execute, {repeating = [], running}: Baseline): ResultAsync<void, ProbeFailure> {
  return safeTry<void, ProbeFailure>(async function* () {
    const printed = yield* await execute(LIST_UNITS)
    // systemd does not answer while it restarts after its own update.
    if (running.length > 0 && !hasUnits(printed)) return err({...failure('check-failed', NO_UNITS), isDoubtful: true})

    const units = parseUnits(printed).filter(({name}) => running.includes(name))
    const failed = units.filter(({state}) => state === 'failed').map(({name}) => `${name} has failed`)
    const restarting = units
      .filter(({detail, name}) => detail === 'auto-restart' && !repeating.includes(name))
      .map(({name}) => `${name} keeps restarting`)
    // A unit that the update has removed is `not-found` or `masked`, if it is listed at all.
    const inactive = units.filter(({load = '', state}) => state === 'inactive' && !REMOVED.includes(load))
    const stopped = yield* unitsThatMustRun(
      execute,
      inactive.map(({name}) => name),
    )
    const problems = [...failed, ...restarting, ...stopped.map((name) => `${name} has stopped`)]
    if (problems.length === 0) return ok()

    // Some units exit and restart on purpose, so a single sighting proves nothing.
    return err({...failure('check-failed', problems.join(', ')), isDoubtful: failed.length === 0})
  })
}

/** Returns those of some inactive units that are enabled, and that no socket, timer or path starts when needed. */
function unitsThatMustRun(execute: Execute, names: readonly string[]): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const units = yield* await showUnits(execute, names)
    const triggersOf = (name: string): string[] => units.get(name)?.['TriggeredBy']?.match(/\S+/g) ?? []
    // A package may stop its socket together with its service.
    const triggers = yield* await showUnits(execute, names.flatMap(triggersOf))
    const isWaiting = (name: string): boolean =>
      !['failed', 'inactive'].includes(triggers.get(name)?.['ActiveState'] ?? '')
    return ok(names.filter((name) => startsAtBoot(units.get(name) ?? {}) && !triggersOf(name).some(isWaiting)))
  })
}

function startsAtBoot({ConditionResult, Type, UnitFileState = 'enabled', WantedBy}: UnitProperties): boolean {
  // A job for the first boot, such as sshd-keygen, is skipped after a reboot or a rollback.
  if (Type === 'oneshot' && ConditionResult === 'no') return false
  // The unit of an init script is `generated`. One of D-Bus may be enabled only under an alias, and ends when idle.
  if (UnitFileState === 'generated' || Type === 'dbus') return UnitFileState !== 'static' && Boolean(WantedBy)
  return UnitFileState.startsWith('enabled')
}

/** Returns the properties of some units, by name. Fails like `execute`. */
export async function showUnits(
  execute: Execute,
  names: readonly string[],
): Promise<Result<ReadonlyMap<string | undefined, UnitProperties>, Failure>> {
  const printed = names.length === 0 ? ok('') : await execute(SHOW_UNITS, ['sh', ...names])
  return printed.map((text) => {
    const units = text
      .split(/\n\s*\n/)
      .map((paragraph): UnitProperties =>
        Object.fromEntries(paragraph.matchAll(/^(\w+)=(.*)$/gm).map(([, key, value]) => [key, value])),
      )
    return new Map(units.map((unit) => [unit['Id'], unit]))
  })
}
