import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {replaceFile} from '../../../config/replace-file.js'
import type {DraftChoices} from '../../file/draft.js'

/** Letters and digits that are easy to tell apart, because the topic is typed on a phone. */
const LETTERS = 'abcdefghijkmnpqrstuvwxyz23456789'

/** The flags about messages and copies. */
export interface Given {
  readonly notify?: 'mail' | 'phone' | undefined
  readonly 'mail-to'?: string | undefined
  readonly 'mail-server'?: string | undefined
  readonly 'mail-user'?: string | undefined
  readonly 'mail-password-file'?: string | undefined
  readonly 'copy-to'?: string | undefined
}

type Channels = NonNullable<DraftChoices['channels']>

/** Keeps a secret in a file of its own, so that the autopilot file can be shown. Returns the path. */
export function keepSecret(name: string, value: string, environment: AppEnvironment): string {
  const file = path.join(secretsFolder(environment), name)
  fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
  replaceFile(file, `${value}\n`, environment.unique())
  return file
}

/**
 * Returns the channel for messages.
 * @param password for the mail server; absent if it needs none, or has a file
 */
export function channelsOf(given: Given, password: string | undefined, environment: AppEnvironment): Channels {
  if (given.notify === 'phone') {
    // Whoever knows the topic can read the messages, so it cannot be guessed.
    const letters = Array.from(randomBytes(12), (byte) => LETTERS[byte % LETTERS.length])
    const topic = `homelab-${letters.join('').replaceAll(/.{4}(?=.)/g, '$&-')}`
    return [{type: 'ntfy', url_file: keepSecret('autopilot-ntfy', `https://ntfy.sh/${topic}`, environment)}]
  }

  if (given.notify !== 'mail') return []
  const {'mail-password-file': file, 'mail-server': server = '', 'mail-to': to = ''} = given
  const user = given['mail-user'] ?? to
  const [host, port] = server.split(':')
  const kept =
    password === undefined
      ? file && path.resolve(environment.cwd, file)
      : keepSecret('autopilot-mail', password, environment)
  return [
    {
      type: 'email',
      smtp_host: host,
      ...(port !== undefined && {smtp_port: Number(port)}),
      ...(kept !== undefined && {smtp_user: user, smtp_password_file: kept}),
      from: user.includes('@') ? user : to,
      to,
    },
  ]
}

/** Returns the further place for backups. */
export function copiesOf({'copy-to': to}: Given, environment: AppEnvironment): NonNullable<DraftChoices['copies']> {
  if (to === undefined) return []
  if (path.isAbsolute(to)) return [{name: 'disk', root: to}]
  if (!to.includes(':')) return [{name: to, storage: to}]
  const password = keepSecret('autopilot-copies', randomBytes(24).toString('base64url'), environment)
  return [{name: 'elsewhere', repository: to, repository_password_file: password}]
}

/** What a phone has to subscribe to, and the file with the whole address. */
export interface Topic {
  readonly name: string
  readonly file: string
}

export function topicOf([channel]: Channels): Topic | undefined {
  const file = channel?.['url_file']
  if (typeof file !== 'string') return undefined
  return {file, name: fs.readFileSync(file, 'utf8').trim().split('/').at(-1) ?? ''}
}
