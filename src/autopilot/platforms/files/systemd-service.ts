import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Activity} from '../../core/drivers/hypervisor.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {unitCheck} from '../../monitoring/checks/systemd.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'
import type {RestoreSteps} from './kind.js'
import {fileSettings, listedFiles, missingPaths} from './settings.js'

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
  power: (change, {host, unit}: UnitService, {programs}) =>
    programs.run({command: 'systemctl', args: [change, '--', unit], host}),
  activity: unitActivity,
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
async function stopUnit(
  {host, unit}: UnitService,
  programs: Programs,
): Promise<Result<RestoreSteps['start'], Failure>> {
  // systemd finishes a stop without its client, so an interrupted restore must see it through, and start the unit.
  const lasting = programs.uninterruptible()
  const systemctl = (action: string) => lasting.run({command: 'systemctl', args: [action, '--', unit], host})
  let stopped = await systemctl('stop')
  // A signal to all processes has also ended systemctl.
  if (stopped.isErr() && stopped.error.kind === 'task-failed') stopped = await systemctl('stop')
  if (stopped.isOk()) return ok(() => new ResultAsync(systemctl('start')).map(() => []))
  if (stopped.error.kind === 'unreachable' || (await systemctl('is-active')).isOk()) return err(stopped.error)
  return ok(() => okAsync([`${unit} was not started: ${stopped.error.message}`]))
}
