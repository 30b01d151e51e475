import path from 'node:path'
import {Flags} from '@oclif/core'
import {ok, okAsync, type Result, ResultAsync} from 'neverthrow'
import type {SecretSource} from '../../config/configuration.js'
import type {NewLogin} from '../../config/contexts.js'
import {firstLine} from '../../config/resolve-secret.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {LIMITS} from '../../domain/limits.js'
import {prose, runOn} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import {splitCommand} from '../../domain/text/split-command.js'
import {textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import type {Runtime} from '../process/runtime.js'
import type {Prompt} from '../terminal/prompt.js'

/** The login and the source of its secret; no flag takes the secret itself. */
export const loginFlags = {
  'token-id': Flags.string({
    description: 'ID of the API token to log in with.',
    exclusive: ['user'],
    helpGroup: 'Login',
    helpValue: 'USER@REALM!NAME',
  }),
  user: textFlag('User name for a password login.', 'USER@REALM', 'Login'),
  'secret-stdin': Flags.boolean({
    description: 'Read the token secret or password from stdin.',
    exclusive: ['secret-file', 'secret-env', 'secret-command'],
    helpGroup: 'Login',
  }),
  'secret-file': Flags.string({
    description: 'Read the token secret or password from the first line of this file (mode 0600).',
    exclusive: ['secret-env', 'secret-command'],
    helpGroup: 'Login',
    helpValue: 'FILE',
  }),
  'secret-env': Flags.string({
    description: 'Read the token secret or password from this environment variable.',
    exclusive: ['secret-command'],
    helpGroup: 'Login',
    helpValue: 'NAME',
  }),
  'secret-command': textFlag(
    'Run this command to get the token secret or password. The secret command runs without a shell.',
    'COMMAND',
    'Login',
  ),
}

export type LoginFlagValues = FlagValues<typeof loginFlags>

export const authLoginFlags = {
  name: textFlag(
    'Name of the context to save. Default: your context at that address, or the host name in the URL.',
    'CONTEXT',
  ),
  fingerprint: Flags.string({
    description: 'Trust the server certificate with this SHA-256 fingerprint, without prompting.',
    exclusive: ['ca-file'],
    helpValue: 'AA:BB:…',
  }),
  'ca-file': textFlag('Verify the server with this CA certificate (PEM) instead of a fingerprint.', 'FILE'),
  ...loginFlags,
  'create-token': Flags.boolean({
    allowNo: true,
    description: 'Create an API token and store it instead of the password.',
    helpGroup: 'Token',
  }),
  'token-name': textFlag(
    'Name of the new API token. Default: homelab, with a number if that is taken.',
    'NAME',
    'Token',
  ),
  role: textFlag('Restrict the new API token to this role, granted on the whole cluster (path /).', 'ROLE', 'Token'),
  use: Flags.boolean({
    description: 'Make the new cluster connection the current context, even if another context is current.',
  }),
}

interface Asker {
  readonly prompt: Prompt
  readonly runtime: Runtime
}

/**
 * Reads the login from the flags, and prompts for missing values. Fails with `usage` for invalid flags or if a prompt
 * needs a terminal, with `config-invalid` for an empty secret, and with `interrupted` if the user cancels.
 */
export function loginFrom(flags: LoginFlagValues, asker: Asker): ResultAsync<NewLogin, Failure> {
  const id = flags['token-id']
  if (id !== undefined) {
    if (!/^[^\s!]+@[^\s!@]+![A-Za-z][\w.-]+$/.test(id)) {
      return failAsync('usage', `--token-id: invalid token ID "${id}"`, {hint: 'use the form user@realm!name'})
    }

    return secretFrom(flags, asker, `Secret of token ${id}`).map((secret) => ({kind: 'token', id, secret}))
  }

  const user =
    flags.user === undefined
      ? asker.prompt.text('User (e.g. root@pam):', '--user or --token-id')
      : okAsync<string, Failure>(flags.user)
  return user.andThen((name): ResultAsync<NewLogin, Failure> => {
    const username = name.trim()
    if (!/^[^\s@]+@[^\s@]+$/.test(username)) {
      return failAsync('usage', `--user: invalid user "${username}"`, {hint: 'include the realm, e.g. root@pam'})
    }

    return secretFrom(flags, asker, `Password of ${username}`).map((password) => ({
      kind: 'password',
      username,
      password,
    }))
  })
}

/** True if the secret was typed at a prompt. */
export function wasTyped(flags: LoginFlagValues): boolean {
  return !flags['secret-stdin'] && !flags['secret-file'] && !flags['secret-env'] && !flags['secret-command']
}

function secretFrom(
  flags: LoginFlagValues,
  {prompt, runtime}: Asker,
  question: string,
): ResultAsync<SecretSource, Failure> {
  if (flags['secret-file'] !== undefined) {
    return okAsync({kind: 'file', path: path.resolve(runtime.cwd, flags['secret-file'])})
  }

  if (flags['secret-env'] !== undefined) return okAsync({kind: 'env', variable: flags['secret-env']})
  if (flags['secret-command'] !== undefined) {
    return commandSource(flags['secret-command']).asyncAndThen((source) => okAsync(source))
  }

  const secret = flags['secret-stdin']
    ? new ResultAsync(firstLineOf(runtime))
    : prompt.secret(question, '--secret-stdin, --secret-file, --secret-env or --secret-command')
  return secret.map((value) => ({kind: 'value', value}))
}

function commandSource(text: string): Result<SecretSource, Failure> {
  const argv = splitCommand(text)
  return argv === undefined || argv.length === 0
    ? fail('usage', '--secret-command: unclosed quote or empty command', {
        hint: 'example: --secret-command "pass show pve/homelab"',
      })
    : ok({kind: 'command', argv})
}

async function firstLineOf(runtime: Runtime): Promise<Result<Secret, Failure>> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of runtime.stdin) {
    chunks.push(Buffer.from(chunk))
    length += chunk.length
    if (length > LIMITS.textBytes || chunks.at(-1)?.includes('\n') === true) break
  }

  return firstLine(Buffer.concat(chunks), 'stdin').mapErr((failed) => ({
    ...failed,
    kind: 'usage',
    hint: prose`example: ${runOn('this-computer')`pass show pve/homelab | homelab auth login URL --secret-stdin`}`,
  }))
}
