import {parseIgnoreRule} from '../../domain/audit/ignore.js'
import {importName, parseChecksum} from '../../domain/file/image.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {normalizeEndpoint, normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {splitCommand} from '../../domain/text/split-command.js'
import {closest} from '../../domain/text/suggest.js'
import {asRecord} from '../../domain/unknown-value.js'

/** A problem without its position in the text. */
export interface Violation {
  readonly path: readonly PropertyKey[]
  readonly message: string
  readonly remedy: Prose
}

type Fields = Readonly<Record<string, unknown>>

const SECRET_KEYS = ['secret', 'secretFile', 'secretEnv', 'secretCommand'] as const
const CHECKSUM_KEYS = ['checksum', 'checksumUrl'] as const
const PASSWORD_KEYS = ['password', 'passwordFile', 'passwordEnv', 'passwordCommand'] as const

/** Checks that the schema cannot express. Accepts invalid values too. */
export function crossChecks(value: unknown): Violation[] {
  const {contexts, images} = asRecord(value)
  return [
    ...Object.entries(asRecord(contexts)).flatMap(([name, context]) => checkContext(name, asRecord(context))),
    ...Object.entries(asRecord(contexts)).flatMap(([name, context]) => checkAudit(name, asRecord(context))),
    ...Object.entries(asRecord(images)).flatMap(([name, image]) => checkImage(name, asRecord(image))),
  ]
}

function checkAudit(name: string, context: Fields): Violation[] {
  const {ignore} = asRecord(context.audit)
  if (!Array.isArray(ignore)) return []

  const violations: Violation[] = []
  for (const [index, text] of ignore.entries()) {
    if (typeof text !== 'string') continue

    const rule = parseIgnoreRule(text)
    if (rule.isOk()) continue

    const hint = String(rule.error.hint ?? '')
    violations.push({
      path: ['contexts', name, 'audit', 'ignore', index],
      message: 'is not a valid CODE or CODE:GUEST',
      remedy: hint.charAt(0).toLowerCase() + hint.slice(1),
    })
  }

  return violations
}

function checkImage(name: string, image: Fields): Violation[] {
  const at = (...path: PropertyKey[]): PropertyKey[] => ['images', name, ...path]
  const violations: Violation[] = []
  if (checkGuestName(name).isErr()) {
    violations.push({
      path: at(),
      message: 'is not a valid image name',
      remedy: 'use letters, digits, dots and inner hyphens, as for guest names',
    })
  }

  for (const key of ['url', 'checksumUrl'] as const) {
    const address = image[key]
    if (typeof address !== 'string' || address === '' || isWebAddress(address)) continue

    violations.push({
      path: at(key),
      message: 'is not a valid URL',
      remedy: 'use e.g. https://mirror.lan/debian-13.qcow2, without a password',
    })
  }

  if (typeof image.url === 'string' && isWebAddress(image.url) && importName(image.url) === undefined) {
    violations.push({
      path: at('url'),
      message: 'is not a supported disk image',
      remedy: 'use a .qcow2, .img, .raw or .vmdk file; unpack archives first',
    })
  }

  if (typeof image.checksum === 'string' && parseChecksum(image.checksum).isErr()) {
    violations.push({path: at('checksum'), message: 'is not a valid checksum', remedy: 'use e.g. sha256:9f86d0…'})
  }

  return [...violations, ...oneOf(image, CHECKSUM_KEYS, at(), 'checksum')]
}

function isWebAddress(text: string): boolean {
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text)) return false

  const {password, username} = new URL(text)
  return username === '' && password === ''
}

function checkContext(name: string, context: Fields): Violation[] {
  const at = (...path: PropertyKey[]): PropertyKey[] => ['contexts', name, ...path]
  const violations: Violation[] = []
  if (!/^[A-Za-z0-9][\w.-]*$/.test(name)) {
    violations.push({
      path: at(),
      message: 'is not a valid context name',
      remedy: 'use letters, digits, dot, dash and underscore',
    })
  }

  const endpoints = Array.isArray(context.endpoints) ? context.endpoints : [context.endpoints]
  for (const [i, endpoint] of endpoints.entries()) {
    if (typeof endpoint !== 'string' || endpoint === '' || normalizeEndpoint(endpoint) !== undefined) continue

    violations.push({
      path: Array.isArray(context.endpoints) ? at('endpoints', i) : at('endpoints'),
      message: 'is not a valid URL',
      remedy: 'use e.g. https://pve1.lan:8006',
    })
  }

  if (typeof context.fingerprint === 'string' && normalizeFingerprint(context.fingerprint) === undefined) {
    violations.push({
      path: at('fingerprint'),
      message: 'is not a SHA-256 fingerprint',
      remedy: prose`use 32 hex bytes, AA:BB:…; ${homelab`auth login`} shows them`,
    })
  }

  if (context.fingerprint !== undefined && context.caFile !== undefined) {
    violations.push({path: at('caFile'), message: 'cannot be used with fingerprint', remedy: 'keep one of them'})
  }

  return [...violations, ...checkToken(at, context.token), ...checkUser(at, context)]
}

function checkToken(at: (...path: PropertyKey[]) => PropertyKey[], value: unknown): Violation[] {
  if (value === undefined) return []

  const token = asRecord(value)
  const violations = oneOf(token, SECRET_KEYS, at('token'), 'secret')
  if (typeof token.id === 'string' && !/^[^\s!]+@[^\s!@]+![A-Za-z][\w.-]+$/.test(token.id)) {
    violations.push({
      path: at('token', 'id'),
      message: 'is not a valid token ID',
      remedy: 'use the form user@realm!name',
    })
  }

  return [...violations, ...checkCommand(token.secretCommand, at('token', 'secretCommand'))]
}

function checkUser(at: (...path: PropertyKey[]) => PropertyKey[], context: Fields): Violation[] {
  const violations = oneOf(context, PASSWORD_KEYS, at())
  const password = PASSWORD_KEYS.find((key) => context[key] !== undefined)
  if (context.token !== undefined && context.user !== undefined) {
    violations.push({path: at('user'), message: 'cannot be used with token', remedy: 'keep one of them'})
  }

  if (context.user === undefined && password !== undefined) {
    violations.push({
      path: at(password),
      message: 'has no user',
      remedy: 'add user: name@realm, or a token instead',
    })
  }

  if (typeof context.user === 'string' && !/^[^\s@]+@[^\s@]+$/.test(context.user)) {
    violations.push({path: at('user'), message: 'is not a valid user', remedy: 'include the realm, e.g. root@pam'})
  }

  return [...violations, ...checkCommand(context.passwordCommand, at('passwordCommand'))]
}

function checkCommand(value: unknown, path: readonly PropertyKey[]): Violation[] {
  if (typeof value !== 'string' || splitCommand(value) !== undefined) return []
  return [{path, message: 'has an unclosed quote', remedy: 'close it, or use a list of words'}]
}

/**
 * Checks that at most one of several keys is set.
 * @param required name of the missing value if no key is set
 */
function oneOf(fields: Fields, keys: readonly string[], path: PropertyKey[], required?: string): Violation[] {
  const present = keys.filter((key) => fields[key] !== undefined)
  if (present.length === 0 && required !== undefined) {
    // A misspelt key is already reported.
    const misspelt = Object.keys(fields).some((key) => key !== 'id' && closest(key, keys) !== undefined)
    return misspelt ? [] : [{path, message: `has no ${required}`, remedy: `add one of ${keys.join(', ')}`}]
  }

  return present
    .slice(1)
    .map((key) => ({path: [...path, key], message: `cannot be used with ${present[0]}`, remedy: 'keep one of them'}))
}
