import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result, type ResultAsync} from 'neverthrow'
import type {SecretSource} from '../../config/configuration.js'
import {expandHome, secretsFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {resolveSecret} from '../../config/resolve-secret.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Desired, SecretReference} from '../../domain/resource/resource.js'
import type {Secret} from '../../domain/text/secret.js'
import {splitCommand} from '../../domain/text/split-command.js'

/**
 * Reads the secret that a file refers to. A path is relative to that file. Fails with `config-invalid` if the secret
 * cannot be read, and with `usage` for a command with an unclosed quote.
 */
export function readSecret(
  reference: SecretReference,
  desired: Desired,
  environment: AppEnvironment,
  signal: AbortSignal,
): ResultAsync<Secret, Failure> {
  const {cwd, env, uid} = environment
  const folder = path.dirname(path.resolve(cwd, desired.locate?.([]).file ?? 'stdin'))
  return sourceOf(reference, folder, environment.home).asyncAndThen((source) =>
    resolveSecret(source, {env, signal, uid, isMultiLine: reference.isMultiLine === true}),
  )
}

/**
 * Saves a new secret in a private file, so that it is neither lost nor printed into the log of a pipeline. Fails with
 * `unexpected` if the file cannot be written.
 * @returns the path of the file
 */
export function saveSecret(name: string, secret: Secret, environment: AppEnvironment): Result<string, Failure> {
  const folder = path.join(secretsFolder(environment), 'created')
  const file = path.join(folder, `${name.replaceAll(/[^\w.@-]/g, '_')}-${environment.unique()}`)
  try {
    fs.mkdirSync(folder, {recursive: true, mode: 0o700})
    replaceFile(file, `${secret.reveal()}\n`, environment.unique())
    return ok(file)
  } catch (error) {
    return fail('unexpected', `cannot save the new secret in ${folder} (${(error as NodeJS.ErrnoException).code})`, {
      hint: `Proxmox VE shows it only once. Delete ${name} and create it again`,
    })
  }
}

function sourceOf({from, reference}: SecretReference, folder: string, home: string): Result<SecretSource, Failure> {
  if (typeof reference !== 'string') return ok({kind: 'command', argv: reference})
  if (from === 'env') return ok({kind: 'env', variable: reference})
  if (from === 'file') return ok({kind: 'file', path: path.resolve(folder, expandHome(reference, home))})

  const argv = splitCommand(reference)
  return argv === undefined
    ? fail('usage', 'has an unclosed quote', {hint: 'Close it, or write a list of words'})
    : ok({kind: 'command', argv})
}
