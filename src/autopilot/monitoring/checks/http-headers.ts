/** The request headers of an HTTP check, whose values may be secrets. */

import {ok, ResultAsync, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {CheckViolation} from '../../core/drivers/check.js'
import {secretKeys, text} from '../../core/settings/fields.js'
import type {ReadSecret} from '../../core/settings/settings.js'

export const headersSetting = optional(
  z.record(text, z.union([text, z.strictObject(secretKeys('value', 'Value of the header.'))])),
  'Request headers, by name. A value is text, or `{value_file: PATH}`, `{value_command: COMMAND}` or `{value_env: NAME}`. A redirect keeps them only on the same host and port, or on the way from HTTP to HTTPS.',
)

export type Headers = Readonly<Record<string, ReadSecret>>

/** The `token` of RFC 9110, section 5.6.2. */
const NAME = /^[\w!#$%&'*+.^`|~-]+$/
const VALUE = /^[\t\x20-\x7E\x80-\xFF]*$/
/** The request sets these itself. A wrong value would make the server wait for more data. */
const RESERVED = /^(?:connection|content-length|transfer-encoding)$/i
/** Any other header may carry a login, because applications name theirs freely. */
const PUBLIC = /^(?:accept(?:-.+)?|cache-control|content-type|host|origin|referer|user-agent|x-forwarded-.+)$/i

export const isSecretHeader = (name: string): boolean => !PUBLIC.test(name)

const entriesOf = (headers: unknown): [string, unknown][] =>
  typeof headers === 'object' && headers !== null ? Object.entries(headers) : []

/** True if the `headers` of a config file have a secret in plain text. */
export function holdsSecretHeader(headers: unknown): boolean {
  const isPlain = (value: unknown): boolean =>
    typeof value === 'string' || entriesOf(value).some(([key]) => key === 'value')
  return entriesOf(headers).some(([name, value]) => isSecretHeader(name) && isPlain(value))
}

export function headerViolations(headers: unknown): CheckViolation[] {
  return entriesOf(headers).flatMap(([name, value]): CheckViolation[] => {
    const path = ['headers', name]
    if (!NAME.test(name)) return [{path, message: 'is no header name', remedy: 'use letters, digits and hyphens'}]
    if (RESERVED.test(name)) return [{path, message: 'the check sets this header itself', remedy: 'remove it'}]
    if (typeof value !== 'object' || entriesOf(value).length > 0) return []
    return [{path, message: 'has no value', remedy: 'add the text, or value_file, value_command or value_env'}]
  })
}

/** Reads the values again for each run, so that a rotated token needs no restart. Errors never contain a value. */
export function readHeaders(headers: Headers): ResultAsync<Record<string, string>, Failure> {
  const entries = Object.entries(headers).map(([name, read]) =>
    read()
      .mapErr((failed) => ({...failed, message: `header ${name}: ${failed.message}`}))
      .andThen((secret): Result<[string, string], Failure> => {
        const value = secret.reveal().trim()
        return VALUE.test(value)
          ? ok([name.toLowerCase(), value])
          : fail('config-invalid', `header ${name}: its value has a character that HTTP does not allow`)
      }),
  )
  return ResultAsync.combine(entries).map((all) => Object.fromEntries(all))
}

/** Returns the values to keep out of messages. A server may repeat only the token of `Bearer TOKEN`. */
export function secretValues(headers: Readonly<Record<string, string>>): string[] {
  return Object.entries(headers).flatMap(([name, value]) =>
    isSecretHeader(name) ? [value, value.split(' ').at(-1)!] : [],
  )
}
