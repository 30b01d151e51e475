import {itemsOf} from './fields.js'
import type {Value} from './settings.js'

/** Stands for a secret inside a setting, in files, plans and the history. */
export const MASK = '(secret)'

/** Describes a setting whose value can contain a secret that the API returns. */
export interface Mask {
  /** Name of the secret in files: `proxyPassword` gives `proxyPasswordEnv`. */
  readonly secret: string
  /** Replaces the secrets in a value, or in one item of a list. Must not change a value that is already masked. */
  hide(text: string): string
  /** Converts a secret to the form that the setting needs. */
  encode?(secret: string): string
  /** True if the secret is the whole value, so that a file need not name the setting. */
  readonly isWhole?: boolean
}

export const base64 = (text: string): string => Buffer.from(text).toString('base64')

export const isMasked = (value: Value | undefined): boolean => String(value ?? '').includes(MASK)

export function masked(mask: Mask, value: Value): Value {
  return typeof value === 'string' ? mask.hide(value) : value.map((item) => mask.hide(item))
}

/**
 * Puts the secrets back into a value. A stored secret is only reused in an item that is otherwise unchanged, so that a proxy's
 * password does not follow a change of its address.
 * @param stored the value as the API returns it
 * @param given the new secret. If the value has several masks, it has one line for each
 * @returns undefined if a secret is missing
 */
export function unmasked(mask: Mask, value: Value, stored: Value | undefined, given?: string): Value | undefined {
  const count = String(value).split(MASK).length - 1
  const secrets = count > 1 ? (given?.split(/\r?\n/) ?? []) : [given]
  const fill = (item: string): string => {
    if (given === undefined) return [stored ?? []].flat().find((text) => mask.hide(text) === item) ?? item
    return item.replaceAll(MASK, () => {
      const secret = secrets.shift()
      return secret === undefined ? MASK : (mask.encode?.(secret) ?? secret)
    })
  }

  const filled = typeof value === 'string' ? fill(value) : value.map(fill)
  return isMasked(filled) ? undefined : filled
}

/** True if a value in a file contains a secret in plain text. */
export function revealsSecret(mask: Mask, value: Parameters<typeof itemsOf>[0]): boolean {
  return itemsOf(value).some((item) => item !== '' && mask.hide(String(item)) !== String(item))
}

const SECRET_NAME = /auth|cookie|credential|key|pass|secret|sig|token/i

/** Patterns for the passwords, and the Discord, Slack and Telegram tokens, that a URL can contain. */
const URL_SECRETS = [
  /^(\w+:\/\/[^/:@]*:)([^/]+)(?=@)/,
  /(\/api\/webhooks\/\d+\/)([^/?]+)/,
  /(\/\/hooks\.slack\.com\/services\/)([^?]+)/,
  /(\/\/api\.telegram\.org\/bot)([^/?]+)/,
]

/** Webhooks refer to their stored secrets with templates such as `{{ secrets.token }}`. */
const isTemplate = (text: string): boolean => text.includes('{{')

export function hideInUrl(url: string): string {
  const hide = (all: string, start: string, secret: string) => (isTemplate(secret) ? all : start + MASK)
  const withoutQuerySecrets = url.replaceAll(/([?&][\w-]+=)([^&]+)/g, (all, start: string, secret: string) =>
    SECRET_NAME.test(start) ? hide(all, start, secret) : all,
  )
  return URL_SECRETS.reduce((text, pattern) => text.replace(pattern, hide), withoutQuerySecrets)
}

/**
 * Masks the secret in a webhook header.
 * @param header `name=NAME,value=BASE64`
 */
export function hideInHeader(header: string): string {
  const name = /(?:^|,)name=([^,]*)/.exec(header)?.[1] ?? ''
  const value = /(?:^|,)value=([^,]*)/.exec(header)?.[1] ?? ''
  const isSecret = SECRET_NAME.test(name) && !isTemplate(Buffer.from(value, 'base64').toString())
  return isSecret ? `name=${name},value=${MASK}` : header
}
