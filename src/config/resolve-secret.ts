import fs from 'node:fs'
import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {dictionary} from '../domain/dictionary.js'
import {fail, failAsync, failure, type Failure} from '../domain/failure.js'
import {LIMITS} from '../domain/limits.js'
import {exitText, killedText} from '../domain/shell/signals.js'
import {homelab, prose, runOn} from '../domain/text/advice.js'
import {decodeText, textTooLarge} from '../domain/text/decode.js'
import {Secret} from '../domain/text/secret.js'
import type {SecretSource} from './configuration.js'
import {guardFile} from './file-guard.js'
import {readTextBytes} from './read-text.js'

/** Time limit of a command that prints a secret, in ms: long enough to unlock a password store. */
const COMMAND_TIMEOUT_MS = 10_000

export interface SecretEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly uid?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** Time limit for commands that print a secret. Default: 10 s. */
  readonly commandTimeoutMs?: number
  /** Read all lines, as a keyring needs. Default: only the first one. */
  readonly isMultiLine?: boolean
}

/**
 * Reads a secret from its source. Only the first line counts, as in the output of `pass`. Fails with `config-invalid`
 * if the source is missing, empty, unsafe or fails. Errors never contain the value.
 */
export function resolveSecret(source: SecretSource, environment: SecretEnvironment): ResultAsync<Secret, Failure> {
  const read = readerOf(environment)
  switch (source.kind) {
    case 'value':
      return okAsync(source.value)

    case 'env': {
      const value = dictionary(environment.env)[source.variable] ?? ''
      if (value !== '') return new ResultAsync(Promise.resolve(read(Buffer.from(value), source.variable)))
      return failAsync('config-invalid', `environment variable ${source.variable} is not set`, {
        hint: 'set it, or use another source for the secret',
      })
    }

    case 'file':
      return new ResultAsync(
        Promise.resolve(
          readSecretFile(source.path, environment.uid).andThen((bytes) =>
            read(bytes, `the secret file ${source.path}`),
          ),
        ),
      )
    case 'command':
      return new ResultAsync(fromCommand(source.argv, environment))
  }
}

/** Reads a file with secrets. Fails if other users could read or change it. */
export function readSecretFile(file: string, uid: number | undefined): Result<Uint8Array, Failure> {
  try {
    // Pipes and devices need no check of their owner.
    const [problem] = fs.statSync(file).isFile() ? guardFile(file, uid) : []
    if (problem !== undefined) {
      return fail('config-invalid', `secret file ${problem.file} ${problem.message}`, {hint: problem.remedy})
    }

    const descriptor = fs.openSync(file, 'r')
    try {
      const {mode} = fs.fstatSync(descriptor)
      if (uid !== undefined && (mode & 0o077) !== 0) {
        return fail('config-invalid', `${file} contains a secret and is readable by other users`, {
          hint: runOn('this-computer')`chmod 600 ${file}`,
        })
      }

      const bytes = readTextBytes(descriptor)
      return bytes.length > LIMITS.textBytes ? err({...textTooLarge(file), kind: 'config-invalid'}) : ok(bytes)
    } finally {
      fs.closeSync(descriptor)
    }
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error'
    const why = code === 'ENOENT' ? 'does not exist' : `cannot be read (${code})`
    return fail('config-invalid', `secret file ${file} ${why}`, {
      hint: prose`write the secret to this file, or log in again: ${homelab`auth login`}`,
    })
  }
}

async function fromCommand(argv: readonly string[], environment: SecretEnvironment): Promise<Result<Secret, Failure>> {
  const {execFile} = await import('node:child_process')
  const [program = '', ...args] = argv
  const timeout = environment.commandTimeoutMs ?? COMMAND_TIMEOUT_MS
  return new Promise((resolve) => {
    // Runs without a shell. stderr is ignored, because it may contain the secret.
    const child = execFile(
      program,
      args,
      {
        encoding: 'buffer',
        env: {...environment.env},
        killSignal: 'SIGKILL',
        maxBuffer: 64 * 1024,
        signal: environment.signal,
        timeout,
      },
      (error, stdout) => {
        if (error) resolve(err(commandFailure(program, error, timeout)))
        else resolve(readerOf(environment)(stdout, `the command ${program}`))
      },
    )
    child.stdin?.end()
    child.stderr?.resume()
  })
}

type CommandError = Error & {code?: number | string | null; killed?: boolean; signal?: string | null}

function commandFailure(program: string, error: CommandError, timeout: number): Failure {
  return failure('config-invalid', `secret command ${program} ${failureReason(error, timeout)}`, {
    hint: 'run the command yourself to check it; it runs without a shell or terminal',
  })
}

function failureReason(error: CommandError, timeout: number): string {
  if (error.code === 'ENOENT') return 'does not exist'
  if (error.killed) return `timed out after ${timeout / 1000} s`
  if (typeof error.signal === 'string') return killedText(error.signal)
  if (typeof error.code === 'number') return exitText(error.code)
  return `failed (${error.code ?? error.name})`
}

function readerOf({isMultiLine}: SecretEnvironment): typeof firstLine {
  if (isMultiLine !== true) return firstLine
  return (bytes, source) =>
    firstLine(bytes, source)
      .andThen(() => decodeText(bytes, source))
      .map((text) => new Secret(text.trim()))
}

/**
 * Returns the first line as a secret. Fails with `config-invalid` if it is empty, and with `usage` if the data is not
 * text. Errors never contain the value.
 */
export function firstLine(bytes: Uint8Array, source: string): Result<Secret, Failure> {
  return decodeText(bytes, source)
    .mapErr((failed): Failure => ({...failed, kind: 'config-invalid'}))
    .andThen((text) => {
      const [line = ''] = text.split('\n', 1)
      return line === ''
        ? fail('config-invalid', `no secret in ${source}: the first line is empty`, {
            hint: 'write the secret in the first line',
          })
        : ok(new Secret(line))
    })
}
