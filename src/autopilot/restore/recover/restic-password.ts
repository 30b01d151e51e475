import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import {localZone} from '../../../domain/time/zone.js'
import {secretOf} from '../../core/config-context.js'

/**
 * Returns the password from restic's environment variables; undefined if none is set. Fails with `config-invalid` if
 * the password file or command cannot be used.
 */
export async function resticPassword(
  {cwd, env, home, uid}: AppEnvironment,
  signal: AbortSignal,
): Promise<Result<string | undefined, Failure>> {
  const {RESTIC_PASSWORD: value, RESTIC_PASSWORD_COMMAND: command, RESTIC_PASSWORD_FILE: file} = env
  const raw = {password_env: value && 'RESTIC_PASSWORD', password_file: file, password_command: command}
  const reading = {file: path.join(cwd, 'kit'), env, home, uid, signal, timeZone: localZone()}
  const secret = await secretOf(raw, 'password', reading)?.()
  return secret?.map((found) => found.reveal()) ?? ok(undefined)
}
