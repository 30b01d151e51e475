import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import type {Secret} from '../../../domain/text/secret.js'
import {yamlValues} from '../../config/insert.js'
import {unusedSecretFile, writeSecret} from '../../config/save.js'
import {isSameAddress} from '../../core/backup-folder.js'
import type {Fields} from '../../platforms/service-kind.js'
import {newTopicUrl} from '../add/alert.js'
import {parseDestination, PendingPassword, REMOVABLE_MAX_AGE} from '../add/copy.js'
import type {AnswerFlags} from './flags.js'

/** A new ntfy topic, and the file that holds its URL. */
export interface Topic {
  readonly url: Secret
  readonly file: string
}

/**
 * Saves a secret in a file of its own, so that the config file contains no secrets and is safe to display. Returns the
 * path.
 */
export function keepSecret(name: string, value: string, environment: AppEnvironment): string {
  const file = unusedSecretFile(name, environment)
  writeSecret(file, value, environment)
  return file
}

/** Creates and saves an ntfy topic, if the flags ask for one. Fails with `usage` if the server is invalid. */
export function createTopic(flags: AnswerFlags, environment: AppEnvironment): Result<Topic | undefined, Failure> {
  const {notify, 'ntfy-server': server} = flags
  if (notify !== 'phone' && server === undefined) return ok(undefined)
  return newTopicUrl(server).map((url) => ({url, file: keepSecret('autopilot-ntfy', url.reveal(), environment)}))
}

/**
 * Returns the email channel, if the flags ask for one.
 * @param password the typed SMTP password; undefined if the server needs none, or if a flag names its file
 */
export function mailChannels(flags: AnswerFlags, password: string | undefined, environment: AppEnvironment): Fields[] {
  if (flags.notify !== 'mail') return []

  const {'mail-password-file': file, 'mail-server': server = '', 'mail-to': to = ''} = flags
  const user = flags['mail-user'] ?? to
  const [host, port] = server.split(':')
  const passwordFile =
    password === undefined
      ? file && path.resolve(environment.cwd, file)
      : keepSecret('autopilot-mail', password, environment)
  return [
    {
      type: 'email',
      smtp_host: host,
      ...(port !== undefined && {smtp_port: Number(port)}),
      ...(passwordFile !== undefined && {smtp_user: user, smtp_password_file: passwordFile}),
      from: user.includes('@') ? user : to,
      to,
    },
  ]
}

/** What decides the password of a restic repository in a new config file. */
interface Passwords {
  /** The text of the existing config file, if it is being replaced. */
  readonly replaced: string | undefined
  /** False for a config that is only checked, whose passwords must not leave files behind. */
  readonly isSaved: boolean
  readonly environment: AppEnvironment
}

/**
 * Returns the `backup.copies` config entry for the `--copy-to` flag, if it was given. Fails with `usage` if the URL
 * contains a password.
 * @param encrypts true if the backups are encrypted, which they stay if the replaced config file had a password
 */
export function copyEntriesOf(
  flags: AnswerFlags,
  passwords: Passwords,
  encrypts = flags.encrypt,
): Result<Fields[], Failure> {
  if (flags['copy-to'] === undefined) return ok([])

  const options = flags.removable ? {max_age: REMOVABLE_MAX_AGE} : {}
  return parseDestination(flags['copy-to'], passwords.environment).map(({address, key}) => {
    if (key === 'storage') return [{name: address, storage: address, ...options}]

    const name = key === 'root' ? 'disk' : 'elsewhere'
    if (key === 'root' && !encrypts) return [{name, root: address, ...options}]

    // A new repository in the same folder would hide the existing copies. `status` warns about them instead.
    const earlier = repositoryEntry(address, passwords.replaced ?? '') ?? {}
    if (!flags.encrypt && 'root' in earlier) return [{...(earlier as Fields), name, ...options}]
    return [{name, repository: address, ...passwordSetting('autopilot-copies', address, passwords), ...options}]
  })
}

/** Returns the password setting for the backups in `root`; undefined if they are not encrypted. */
export function rootPassword(root: string | undefined, flags: AnswerFlags, passwords: Passwords): Fields | undefined {
  if (root === undefined) return undefined

  const earlier = repositoryEntry(root, passwords.replaced ?? '') ?? {}
  const wasEncrypted = Object.keys(earlier).some((key) => key.startsWith('repository_password'))
  return flags.encrypt || wasEncrypted ? passwordSetting('autopilot-backups', root, passwords) : undefined
}

/**
 * Returns the config setting for a restic repository's password. If the config file being replaced already has this
 * repository, its password is reused, because a new one would not open it.
 */
function passwordSetting(name: string, address: string, {environment, isSaved, replaced}: Passwords): Fields {
  const earlier = repositoryEntry(address, replaced ?? '') ?? {}
  const reference = Object.entries(earlier).find(([key]) => key.startsWith('repository_password_'))
  if (reference !== undefined) return Object.fromEntries([reference]) as Fields

  const plain = earlier['repository_password']
  const password = typeof plain === 'string' ? plain : new PendingPassword(address, environment).value.reveal()
  return isSaved ? {repository_password_file: keepSecret(name, password, environment)} : {repository_password: password}
}

type Entry = Readonly<Record<string, unknown>>

/**
 * Searches the text of a config file for the backup destination that uses the given restic repository. Works even if
 * the file's settings are invalid.
 */
function repositoryEntry(address: string, text: string): Entry | undefined {
  const sections = yamlValues(text).map((config) => (config as {backup?: Entry} | null)?.backup)
  const entries = sections.flatMap((backup) => [backup, backup?.['copies']].flat()) as (Entry | undefined)[]
  return entries.find((entry) => {
    const own = entry?.['repository'] ?? entry?.['root']
    return typeof own === 'string' && isSameAddress(address, own)
  })
}
