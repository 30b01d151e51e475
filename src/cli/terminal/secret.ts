import path from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import {resolveSecret} from '../../config/resolve-secret.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {commandLinesIn, type Prose} from '../../domain/text/advice.js'
import {Secret} from '../../domain/text/secret.js'
import {readStdin} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'

interface SecretFormat {
  /** Read all lines, as for a list of URLs. */
  readonly isMultiLine?: boolean
}

/**
 * Reads a secret from the first line of a file. Fails with `usage` if the file is unreadable, empty, or accessible to
 * other users.
 * @param flag flag with the file name, for messages: `--password-file`
 */
export function secretInFile(
  flag: string,
  file: string,
  {cwd, env, uid}: Runtime,
  format: SecretFormat = {},
): ResultAsync<Secret, Failure> {
  return resolveSecret({kind: 'file', path: path.resolve(cwd, file)}, {env, uid, ...format}).mapErr(
    ({hint, message, ...rest}): Failure => ({
      ...rest,
      // A usage error, because the file was named on the command line.
      kind: 'usage',
      message: `${flag}: ${message}`,
      hint: hint !== undefined && fixesPermissions(hint) ? hint : 'Put the secret on the first line of the file',
    }),
  )
}

function fixesPermissions(hint: Prose): boolean {
  return commandLinesIn(hint).some(({commands}) => commands[0]?.[0] === 'chmod')
}

/** The secret in a file, or on stdin for `-`. */
export const secretFrom = (
  flag: string,
  file: string,
  runtime: Runtime,
  format: SecretFormat = {},
): ResultAsync<Secret, Failure> =>
  file === '-' ? secretOnStdin(flag, runtime, format) : secretInFile(flag, file, runtime, format)

/** Reads a secret from stdin, which must be a single line by default. Fails with `usage` for any other input. */
export function secretOnStdin(
  flag: string,
  runtime: Runtime,
  {isMultiLine = false}: SecretFormat = {},
): ResultAsync<Secret, Failure> {
  return readStdin(runtime)
    .map((text) => text.replace(/\r?\n$/, ''))
    .andThen((text) =>
      text === '' || (!isMultiLine && /[\r\n]/.test(text))
        ? failAsync('usage', `${flag}: no secret on stdin`, {hint: 'Write it in a single line'})
        : okAsync(new Secret(text)),
    )
}
