import * as z from 'zod/mini'
import {defined} from '../../defined.js'
import {dictionary} from '../../dictionary.js'
import {cloudInitValues, decodeSshKeys, encodeSshKeys, type CloudInitSpec} from '../../guest-config/cloud-init.js'
import {withoutLabel} from '../../text/lines.js'
import {formatPropertyString, parsePropertyString} from '../../text/property-string.js'
import {FLAG, itemsOf, listType, settingField, TEXT, TEXTS, type Field, type ValueType} from '../fields.js'
import type {Mistake} from '../format.js'
import {isDocument, type Document, type FileValue} from '../resource.js'
import {applyPatch, type Patch, type Settings, type Value} from '../settings.js'
import {textOf} from './values.js'

/** The parts of `ipconfigN`, by their names in files. */
const ADDRESSES = {ip: 'ip', gateway: 'gw', ip6: 'ip6', gateway6: 'gw6'} as const

const linesOf = (value: FileValue | undefined): string[] =>
  itemsOf(value)
    .flatMap((item) => String(item).split('\n'))
    .filter((line) => line.trim() !== '')

/** Returns a canonical text, so that different spellings of the same SSH keys compare equal. */
export function canonicalSshKeys(value: string): string {
  return encodeSshKeys(linesOf(decodeSshKeys(value))).unwrapOr(value)
}

/** Keys that were read from a file end with a line break, which a block of text preserves. */
const SSH_KEYS: ValueType = {
  schema: TEXTS.schema,
  toFile(value) {
    const keys = decodeSshKeys(textOf(value))
    return textOf(value).endsWith('%0A') ? `${keys}\n` : linesOf(keys)
  },
  toApi: (value) => encodeSshKeys(linesOf(value)).unwrapOr('') + (String(value).endsWith('\n') ? '%0A' : ''),
}

const FIELDS = dictionary<Field>({
  user: settingField('ciuser', TEXT, 'User account that gets the SSH keys and the password.'),
  ip: {schema: TEXTS.schema, description: 'IPv4 address with prefix, or dhcp. For another interface: net1=ADDRESS.'},
  gateway: {schema: TEXT.schema, description: 'IPv4 gateway.'},
  ip6: {schema: TEXTS.schema, description: 'IPv6 address with prefix, dhcp or auto.'},
  gateway6: {schema: TEXT.schema, description: 'IPv6 gateway.'},
  dns: settingField('nameserver', listType(' '), 'Addresses of the DNS servers.'),
  searchDomain: settingField('searchdomain', TEXT, 'DNS search domain.'),
  custom: settingField('cicustom', listType(','), 'Custom cloud-init files, e.g. user=local:snippets/web.yml.'),
  upgrade: settingField('ciupgrade', FLAG, 'Upgrade packages on the first boot.'),
  sshKeys: settingField('sshkeys', SSH_KEYS, 'All public SSH keys to authorize: the keys themselves, not file names.'),
})

export const CLOUD_INIT: Field = {
  schema: z.strictObject(
    Object.fromEntries(
      Object.entries(FIELDS).map(([name, {description, schema}]) => [
        name,
        z.optional(z.nullable(schema)).check(z.describe(description)),
      ]),
    ),
  ),
  description: 'Cloud-init settings. After a change, cloud-init runs again at the next start.',
  toFile(key, value) {
    if (key === 'ipconfig0') return addressesToFile(textOf(value))

    const entries = Object.entries(FIELDS).map(([name, field]) => [name, field.toFile?.(key, value)] as const)
    const [name, converted] = entries.find((entry) => entry[1] !== undefined) ?? []
    if (name === undefined || converted === undefined) return undefined
    return cloudInitMistakes({[name]: converted}).length === 0 ? {[name]: converted} : undefined
  },
  toApi(value, present) {
    const named = isDocument(value) ? value : Object.fromEntries(Object.keys(FIELDS).map((name) => [name, null]))
    const patches = Object.entries(named).map(([name, part]) => FIELDS[name]?.toApi?.(part, present, named))
    return Object.assign({}, ...patches, addressPatch(named, present)) as Patch
  },
}

/** Checks the values under `cloudInit` with the rules of the flags. */
export function cloudInitMistakes(named: FileValue | undefined): Mistake[] {
  if (!isDocument(named)) return []

  const {ip, ip6, gateway, gateway6} = addressSpec(named)
  const keys = linesOf(named['sshKeys'])
  const specs: [string, CloudInitSpec][] = [
    ['ip', ip === undefined ? {} : defined({ip, gateway})],
    ['ip6', ip6 === undefined ? {} : defined({ip6, gateway6})],
    ['sshKeys', {sshKeys: keys}],
  ]
  const mistakes = specs.flatMap(([name, spec]) =>
    cloudInitValues(spec).match(
      () => [],
      ({details, hint = '', message}) => {
        const reason = withoutLabel(message, details?.field)
        return [{path: ['cloudInit', name], message: `is not valid: ${reason}`, remedy: hint}]
      },
    ),
  )
  if (keys.every((line) => line.startsWith('#') || /\sAAAA/.test(line))) return mistakes

  const remedy = 'write the key itself, like ssh-ed25519 AAAA...'
  return [...mistakes, {path: ['cloudInit', 'sshKeys'], message: 'contains a line that is not a public key', remedy}]
}

function addressesToFile(value: string): Document | undefined {
  const parts = parsePropertyString(value)
  const entries = Object.entries(ADDRESSES).filter(([, api]) => parts.has(api))
  const named = Object.fromEntries(entries.map(([name, api]) => [name, parts.get(api) ?? '']))
  return cloudInitMistakes(named).length === 0 && addressPatch(named, {})['ipconfig0'] === value ? named : undefined
}

function addressSpec({gateway, gateway6, ip, ip6}: Document): CloudInitSpec {
  const list = (value: FileValue | undefined) => (itemsOf(value).length === 0 ? undefined : itemsOf(value).map(String))
  return defined({ip: list(ip), gateway: list(gateway)?.[0], ip6: list(ip6), gateway6: list(gateway6)?.[0]})
}

function addressPatch(named: Document, present: Settings): Patch {
  const first = parsePropertyString(textOf(present['ipconfig0']))
  const given = Object.entries(ADDRESSES).filter(([name]) => named[name] !== undefined)
  if (given.length === 0) return {}
  // An unchanged address keeps its gateway, even one outside its network.
  if (given.every(([name, api]) => named[name] === (first.get(api) ?? null))) {
    return {ipconfig0: formatPropertyString(first)}
  }

  const removed = given.filter(([name]) => named[name] === null).map(([, api]) => api)
  for (const api of removed) for (const part of [api, api.replace('ip', 'gw')]) first.delete(part)

  const cleared: Record<string, Value> = removed.length === 0 ? {} : {ipconfig0: formatPropertyString(first)}
  const spec = addressSpec(named)
  const merged = cloudInitValues(spec, applyPatch(present, cleared))
  if (merged.isOk()) return {...cleared, ...merged.value}

  // The gateway does not fit the current address. The later check against the API description reports this error.
  return {
    ipconfig0: formatPropertyString(
      new Map([...first, ...Object.entries(defined({gw: spec.gateway, gw6: spec.gateway6}))]),
    ),
  }
}
