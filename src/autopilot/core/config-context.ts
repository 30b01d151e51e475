import path from 'node:path'
import {parseEnv} from 'node:util'
import type {Result} from 'neverthrow'
import {absolute, sourceOf, type Folders} from '../../config/format/settings-of.js'
import {readSecretFile, resolveSecret, type SecretEnvironment} from '../../config/resolve-secret.js'
import type {ApprovedProject} from '../../domain/access/approved-project.js'
import type {Failure} from '../../domain/failure.js'
import {utf8Text} from '../../domain/text/bytes.js'
import type {ReadSecret} from './settings/settings.js'

export interface ConfigContext extends SecretEnvironment, Folders {
  readonly timeZone: string
  readonly approved?: ApprovedProject | undefined
  /** Environment variables for the commands that print a secret, such as `password_command`. */
  readonly commandEnv?: SecretEnvironment['env']
}

/** True if all lines of a secret count, and not only the first. */
export function isMultiLineSecret(name: string): boolean {
  return name === 'urls'
}

/**
 * Returns a function that reads a secret, which is given by one of the keys `password`, `password_command`, `password_file` and
 * `password_env`.
 */
export function secretOf(raw: object, name: string, reading: ConfigContext): ReadSecret | undefined {
  const fields = raw as Readonly<Record<string, string[] | string | undefined>>
  const text = (key: string): string | undefined => fields[key] as string | undefined
  const source = sourceOf(
    {value: text(name), file: text(`${name}_file`), env: text(`${name}_env`), command: fields[`${name}_command`]},
    reading,
  )
  const {commandEnv = reading.env} = reading
  const env = source?.kind === 'command' ? commandEnv : reading.env
  return source && (() => resolveSecret(source, {...reading, env, isMultiLine: isMultiLineSecret(name)}))
}

/** Makes the `ca_file` of a channel or health check absolute. A relative path starts at the config file. */
export function withAbsoluteCaFile<T extends object>(settings: T, reading: ConfigContext): T {
  const {ca_file: file} = settings as {readonly ca_file?: string}
  return file === undefined ? settings : {...settings, ca_file: absolute(file, reading)}
}

/** Matches environment variables that hold a file path, such as SSL_CERT_FILE, RESTIC_CACERT and RCLONE_CONFIG. */
const PATHS = /_(?:CACERT|CERT|CONFIG|CREDENTIALS|FILE)$/
/**
 * True if an environment variable holds a relative path, such as `./file` or `../file`. A bare `file` counts only if
 * the variable's name shows that it holds a path.
 */
const isRelative = (name: string, value: string): boolean =>
  /^\.{1,2}\//.test(value) || (PATHS.test(name) && /^[^/~]/.test(value))

/**
 * Returns a function that reads an environment file with one `NAME=value` per line. Relative paths in the values are
 * resolved against the folder of that file.
 */
export function variablesOf(
  file: string,
  reading: ConfigContext,
): () => Result<Readonly<Record<string, string>>, Failure> {
  const at = absolute(file, reading)
  return () =>
    readSecretFile(at, reading.uid).map((bytes) => {
      const variables = Object.entries(parseEnv(utf8Text(bytes) ?? '') as Readonly<Record<string, string>>)
      // Make relative paths absolute, because restic may be started in any working directory.
      const found = variables.map(([name, value]) => [
        name,
        isRelative(name, value) ? path.join(path.dirname(at), value) : value,
      ])
      return Object.fromEntries(found) as Readonly<Record<string, string>>
    })
}
