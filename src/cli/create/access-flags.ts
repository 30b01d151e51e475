import {Flags, type Interfaces} from '@oclif/core'
import {okAsync, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../domain/failure.js'
import {Secret} from '../../domain/text/secret.js'
import {textsFlag} from '../flags.js'
import {readStdin} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import {readSshKeys} from '../process/ssh-keys.js'
import type {Prompt} from '../terminal/prompt.js'
import {list} from './options.js'

/** Flags for SSH keys and the password of a user in a guest. */
export const accessFlags = (helpGroup: string, password: string) => ({
  'ssh-key': textsFlag(
    'Add the SSH public keys in this file, or - to read them from stdin; repeatable.',
    'FILE',
    helpGroup,
  ),
  'ssh-key-agent': Flags.boolean({description: 'Add the public keys from your SSH agent.', helpGroup}),
  'ssh-key-url': textsFlag(
    'Download SSH public keys from GitHub (gh:USER), GitLab (gl:USER), Launchpad (lp:USER) or an HTTPS URL; repeatable.',
    'URL',
    helpGroup,
  ),
  'password-stdin': Flags.boolean({
    description: `Read ${password} from stdin, or prompt for it in a terminal.`,
    helpGroup,
  }),
})

/** SSH keys as an option of a file, which contains the keys themselves. */
export const keyOption = {'ssh-key': list('', '', {key: 'sshKeys', api: 'sshkeys|ssh-public-keys'})}

export type AccessFlags = Partial<Interfaces.InferredFlags<ReturnType<typeof accessFlags>>>

/** The parts of a command that are needed to read these flags. */
export interface AccessInput {
  readonly runtime: Runtime
  readonly prompt: Prompt
  readonly signal: AbortSignal
}

interface AccessRequest {
  /** Undefined if no SSH key flag was given. */
  readonly sshKeys?: readonly string[]
  readonly password?: Secret
}

/**
 * Reads the keys and the password from the sources that the flags name: files, SSH agent, URLs, stdin. Fails with
 * `usage` for an invalid key or password, or if stdin is used twice, and with `unreachable` if a key URL cannot be
 * read.
 */
export function readAccess(flags: AccessFlags, input: AccessInput): ResultAsync<AccessRequest, Failure> {
  const files = flags['ssh-key'] ?? []
  if (files.filter((file) => file === '-').length + (flags['password-stdin'] === true ? 1 : 0) > 1) {
    return failAsync('usage', 'stdin can only be used once', {
      hint: 'Use a file for the keys: --ssh-key FILE',
      details: {field: '--ssh-key'},
    })
  }

  const sources = {files, agent: flags['ssh-key-agent'] ?? false, urls: flags['ssh-key-url'] ?? []}
  return readSshKeys(sources, input.runtime, input.signal).andThen((sshKeys) =>
    (flags['password-stdin'] === true ? readNewPassword(input) : okAsync(undefined)).map((password) => ({
      ...(sshKeys !== undefined && {sshKeys}),
      ...(password !== undefined && {password}),
    })),
  )
}

/**
 * Reads a new password from stdin, without the trailing newline, or prompts for it in a terminal. Fails with `usage`
 * unless stdin has a single non-empty line, and with `interrupted` if the user cancels.
 */
function readNewPassword({runtime, prompt}: Pick<AccessInput, 'prompt' | 'runtime'>): ResultAsync<Secret, Failure> {
  const read = runtime.stdin.isTTY
    ? prompt.newSecret('New password:', '--password-stdin')
    : readStdin(runtime).map((text) => new Secret(text.replace(/\r?\n$/, '')))
  return read.andThen((secret) =>
    secret.reveal() === '' || /[\r\n]/.test(secret.reveal())
      ? failAsync('usage', '--password-stdin: no password on stdin', {hint: 'The password must be a single line'})
      : okAsync(secret),
  )
}
