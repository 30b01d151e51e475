import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import type {Secret} from '../../../domain/text/secret.js'
import {unusedSecretFile, writeSecret} from '../../config/save.js'
import type {Fields} from '../../platforms/service-kind.js'
import {newTopicUrl} from '../add/alert.js'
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
