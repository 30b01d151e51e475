import {ok, safeTry} from 'neverthrow'
import type {BaseCommand} from '../../cli/base-command.js'
import {timingOf} from '../../cli/process/environment.js'
import type {AppEnvironment} from '../../config/locations.js'
import {fail} from '../../domain/failure.js'
import type {Async} from '../core/drivers/payload.js'
import {repositoryFolder} from '../destinations/restic/server/arrivals.js'
import type {PruneContext} from '../destinations/restic/server/prune.js'
import {programEnvironment} from '../core/programs/environment.js'
import {Programs} from '../core/programs/program.js'
import {resticPassword} from '../restore/recover/restic-password.js'

/**
 * Opens a restic repository directly on the server that stores it, without a config file. Fails with `config-invalid`
 * if the password is missing, and passes on the errors of `repositoryFolder`.
 */
export function pruneContext(
  {runtime, signal}: BaseCommand,
  environment: AppEnvironment,
  address: string,
): Async<PruneContext> {
  return safeTry(async function* () {
    const folder = yield* repositoryFolder(address, runtime.cwd)
    const password = yield* await resticPassword(environment, signal)
    if (password === undefined) {
      return fail('config-invalid', `missing password for the repository ${folder}`, {
        hint: 'Set RESTIC_PASSWORD_FILE, RESTIC_PASSWORD_COMMAND or RESTIC_PASSWORD',
      })
    }

    const programs = new Programs(programEnvironment(runtime.env), signal)
    return ok({folder, password, programs, clock: timingOf(runtime), pid: process.pid})
  })
}
