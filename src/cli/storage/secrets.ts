import path from 'node:path'
import {ResultAsync} from 'neverthrow'
import {dictionary} from '../../domain/dictionary.js'
import type {Failure} from '../../domain/failure.js'
import {Secret} from '../../domain/text/secret.js'
import type {StorageParameters} from '../../repositories/storage/storages.js'
import type {StorageSecrets} from '../../services/storage/change.js'
import {readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import type {Prompt} from '../terminal/prompt.js'
import {secretInFile, secretOnStdin} from '../terminal/secret.js'
import type {StorageFlagValues} from './flags.js'

/** Options with a secret value, and the flags for the files that contain it. */
const FILES = dictionary<string>({
  keyring: 'keyring-file',
  'encryption-key': 'encryption-key-file',
  'master-pubkey': 'master-pubkey-file',
})

interface Terminal {
  readonly prompt: Prompt
  readonly runtime: Runtime
}

/**
 * Reads the secrets from files.
 * @param question prompt for the password if no flag contains it; undefined if no password is needed
 */
export function storageSecrets(
  flags: StorageFlagValues,
  question: string | undefined,
  {prompt, runtime}: Terminal,
): StorageSecrets {
  const files = Object.entries(FILES).flatMap(([option, name]) => {
    const file = flags[name]
    return typeof file === 'string' ? [[option, file] as const] : []
  })
  const needsPassword =
    question !== undefined || flags['password-stdin'] === true || flags['password-file'] !== undefined
  return {
    native: {...(needsPassword && {password: new Secret('')}), ...Object.fromEntries(files)},
    read: () =>
      ResultAsync.combine([
        ...(needsPassword
          ? [password(flags, question ?? '', {prompt, runtime}).map((secret): [string, Secret] => ['password', secret])]
          : []),
        ...files.map(([option, file]) =>
          readTextFile(path.resolve(runtime.cwd, file)).map((text): [string, Secret] => [
            option,
            // The API expects the public master key in base64.
            new Secret(option === 'master-pubkey' ? Buffer.from(text).toString('base64') : text.trim()),
          ]),
        ),
      ]).map((secrets): StorageParameters => Object.fromEntries(secrets)),
  }
}

function password(
  flags: StorageFlagValues,
  question: string,
  {prompt, runtime}: Terminal,
): ResultAsync<Secret, Failure> {
  const file = flags['password-file']
  if (file !== undefined) return secretInFile('--password-file', file, runtime)
  if (flags['password-stdin']) return secretOnStdin('--password-stdin', runtime)
  return prompt.secret(question, '--password-stdin or --password-file')
}
