import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Activity} from '../../core/drivers/hypervisor.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {unitCheck} from '../../monitoring/checks/systemd.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'
import type {RestoreSteps} from './kind.js'
import {fileSettings, listedFiles, missingPaths} from './settings.js'

/** Has a file for each unit that a recovery has disabled. It is on the host, because another machine may start the unit. */
const DISABLED_UNITS = '/var/lib/homelab/disabled-units'
const SUSPEND = `[ "$(systemctl is-enabled -- "$1" 2>/dev/null)" = enabled ] || exit 0
mkdir -p "$0" && : >"$0/$1" && systemctl disable -- "$1" >&2 && printf 'disabled\\0'`
const RESUME = '[ ! -e "$0/$1" ] || { systemctl enable -- "$1" >&2 && rm -- "$0/$1"; }'

interface UnitService extends ServiceSettings {
  readonly unit: string
}

/** The service type for a systemd unit and its files. */
export const systemd: ServiceKind = {
  type: 'systemd',
  description: 'A systemd unit and its files. The built-in health check tests that the unit is active.',
  settings: fileSettings,
  missing: missingPaths,
  read: ({name, unit = name}) => ({unit: String(unit)}),
  checks: ({unit}: UnitService) => [unitCheck(unit)],
  ...fromFiles({
    ...listedFiles,
    stop: stopUnit,
    isRunning: (service: UnitService, programs) => unitActivity(service, programs).map(({isRunning}) => isRunning),
  }),
  async power(change, service: UnitService, {programs}) {
    const {host, unit} = service
    const changed = await programs.run({command: 'systemctl', args: [change, '--', unit], host})
    return changed.isOk() && change === 'start' ? resumeAtBoot(service, programs) : changed
  },
  activity: unitActivity,
}

/**
 * Keeps a reboot from starting a unit, until the autopilot starts it. Returns true if that took disabling it. Fails like
 * `Programs.run`.
 */
export function suspendAtBoot(service: ServiceSettings, programs: Programs): ResultAsync<boolean, Failure> {
  const {host, unit} = service as UnitService
  return query(SUSPEND, [DISABLED_UNITS, unit], host, programs).map((records) => records.length > 0)
}

function resumeAtBoot({host, unit}: UnitService, programs: Programs): ResultAsync<unknown, Failure> {
  return query(RESUME, [DISABLED_UNITS, unit], host, programs)
}

/** systemd gives each start of a unit a new invocation ID, and keeps it after a crash. */
function unitActivity({host, unit}: UnitService, programs: Programs): ResultAsync<Activity, Failure> {
  const args = ['show', '--property=ActiveState,InvocationID', '--', unit]
  return new ResultAsync(programs.run({command: 'systemctl', args, host})).andThen((output) => {
    const state = /^ActiveState=(.+)$/m.exec(output)?.[1]
    if (state === undefined) return fail('unexpected', `systemctl did not print the state of ${unit}`)
    return ok({isRunning: state !== 'inactive' && state !== 'failed', starts: output.match(/^InvocationID=.+$/m) ?? []})
  })
}

/**
 * Stops a systemd unit for a restore, and returns a function that starts it again. If the unit is not installed, as on
 * a new host, the restore continues.
 */
async function stopUnit(service: UnitService, programs: Programs): Promise<Result<RestoreSteps['start'], Failure>> {
  const {host, unit} = service
  // systemd finishes a stop without its client, so an interrupted restore must see it through, and start the unit.
  const lasting = programs.uninterruptible()
  const systemctl = (action: string) => lasting.run({command: 'systemctl', args: [action, '--', unit], host})
  let stopped = await systemctl('stop')
  // A signal to all processes has also ended systemctl.
  if (stopped.isErr() && stopped.error.kind === 'task-failed') stopped = await systemctl('stop')

  const start = () => new ResultAsync(systemctl('start')).andThen(() => resumeAtBoot(service, lasting))
  if (stopped.isOk()) return ok(() => start().map(() => []))
  if (stopped.error.kind === 'unreachable' || (await systemctl('is-active')).isOk()) return err(stopped.error)
  return ok(() => okAsync([`${unit} was not started: ${stopped.error.message}`]))
}
