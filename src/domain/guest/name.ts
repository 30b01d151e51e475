import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'

const LABEL = /^[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?$/

/**
 * Fails with `usage` unless the name is a valid DNS name: dot-separated labels of letters, digits and inner hyphens.
 * Proxmox VE does not limit the length, but a host name has at most 63 characters per label and 253 in total.
 */
export function checkGuestName(name: string): Result<string, Failure> {
  const labels = name.split('.')
  const bad = labels.find((label) => !LABEL.test(label))
  if (bad === undefined && name.length <= 253 && labels.every((label) => label.length <= 63)) return ok(name)
  return fail('usage', `NAME "${name}" is not a valid guest name`, {
    hint: 'Use letters, digits and hyphens, in labels joined by dots, as in a host name: web-1 or web.lab',
    details: {field: 'name', value: name},
  })
}
