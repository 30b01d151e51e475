import {err, ok, type Result} from 'neverthrow'
import {defined} from '../defined.js'
import {fail, failure, type Failure} from '../failure.js'
import {parseTags, type GuestType} from '../guest.js'
import {withoutOrigin} from '../guest/origin.js'
import {MASK, maskOption} from '../text/mask.js'
import {naturalOrder} from '../text/natural-order.js'
import {isFalseWord, isTrueWord, parsePropertyString} from '../text/property-string.js'
import {parseSize} from '../text/size.js'
import {decodeSshKeys, encodeSshKeys} from './cloud-init.js'
import {configKind, isDiskKey, isSecretKey} from './keys.js'
import {isServerKey} from './server-keys.js'
import {differingVariables, splitVariables} from './variables.js'

export type ConfigValue = boolean | number | string
/** A configuration in readable form: flags as booleans, numbers, SSH keys in plain text. */
export type ConfigValues = Readonly<Record<string, ConfigValue>>

/** Keys in the reply to `GET …/config` that describe the configuration file, not the guest. */
const FILE_METADATA_KEYS = new Set(['digest', 'snapstate', 'snaptime'])

/** Parses the reply to `GET …/config` for output, without the keys that describe the file. */
export function readConfig(type: GuestType, fields: Readonly<Record<string, unknown>>): ConfigValues {
  const entries = Object.entries(readConfigWithSecrets(type, fields))
  return Object.fromEntries(entries.map(([key, value]) => [key, shownValue(key, value)]))
}

/** Masks the values of a container's variables, and separates them by spaces. */
export function shownValue<T extends ConfigValue | undefined>(key: string, value: T): T | string {
  return typeof value === 'string' ? maskOption(key, value).replaceAll('\0', ' ') : value
}

/** Like `readConfig`, but with the values of a container's variables. Only `config show` may print the result. */
export function readConfigWithSecrets(type: GuestType, fields: Readonly<Record<string, unknown>>): ConfigValues {
  const values: Record<string, ConfigValue> = {}
  for (const key of Object.keys(fields).sort(naturalOrder)) {
    const raw = fields[key]
    const isOnlyOrigin = key === 'description' && raw !== '' && withoutOrigin(raw) === ''
    const value = FILE_METADATA_KEYS.has(key) || isOnlyOrigin ? undefined : readConfigValue(type, key, raw)
    if (value !== undefined) values[key] = value
  }

  return values
}

/** Parses one value from the API; undefined if it has no value. */
export function readConfigValue(type: GuestType, key: string, raw: unknown): ConfigValue | undefined {
  // Raw LXC options of a container are lists of key and value.
  if (Array.isArray(raw)) return raw.map((pair) => (Array.isArray(pair) ? pair.join(': ') : String(pair))).join('\n')
  if (typeof raw !== 'string' && typeof raw !== 'number' && typeof raw !== 'boolean') return undefined
  if (isSecretKey(key)) return MASK

  const kind = configKind(type, key)
  const text = String(raw)
  if (kind === 'boolean') return text === '1' || text === 'true'
  if (kind === 'number' && /^-?\d+(?:\.\d+)?$/.test(text)) return Number(text)
  if (key === 'sshkeys') return decodeSshKeys(text)
  // Proxmox VE adds a line end to the description of a container.
  return key === 'description' ? withoutOrigin(text) : text
}

/**
 * Converts a value for the API.
 * @param text as users write it: `yes` for a flag, plain SSH keys
 * @returns a `usage` failure that names the key and the value
 */
export function wireValue(type: GuestType, key: string, text: string): Result<string, Failure> {
  if (text === '' || text === '\n') {
    return fail('usage', `${key} has an empty value`, {
      hint: `To remove the key: --unset ${key}`,
      details: {field: key},
    })
  }

  switch (configKind(type, key)) {
    case 'boolean':
      if (isTrueWord(text)) return ok('1')
      if (isFalseWord(text)) return ok('0')
      return err(wrong(key, text, `Use ${key}=yes or ${key}=no`))

    case 'number':
      if (key === 'memory' || key === 'swap' || key === 'balloon') return wireMemory(key, text)
      return /^-?\d+(?:\.\d+)?$/.test(text) ? ok(text) : err(wrong(key, text, 'Write a number'))

    default:
      return key === 'sshkeys' && /\s/.test(text) ? encodeSshKeys(text.trim().split(/\r?\n/)) : ok(text)
  }
}

/** Proxmox VE counts memory in whole MiB. */
function wireMemory(key: string, text: string): Result<string, Failure> {
  if (key === 'memory' && /^current=\d+$/.test(text)) return ok(text)

  const mebibytes = parseSize(text, {unit: 'MiB'}).unwrapOr(Number.NaN) / 2 ** 20
  return Number.isInteger(mebibytes)
    ? ok(String(mebibytes))
    : err(wrong(key, text, `Use whole MiB, or a size: ${key}=2048 or ${key}=2GiB`))
}

/** True if two values mean the same: the order of tags, and of the parts of a property string, does not matter. */
export function sameConfigValue(key: string, a: ConfigValue | undefined, b: ConfigValue | undefined): boolean {
  if (a === b) return true
  if (typeof a !== 'string' || typeof b !== 'string') {
    return a !== undefined && b !== undefined && String(a) === String(b)
  }

  if (key === 'env') return sorted(splitVariables(a)) === sorted(splitVariables(b))
  if (key === 'tags') return sorted(parseTags(a)) === sorted(parseTags(b))
  if (key === 'description' || key === 'sshkeys') return a.trimEnd() === b.trimEnd()
  return a.includes('=') && sorted(valueParts(a)) === sorted(valueParts(b))
}

export interface ConfigDifference {
  readonly key: string
  /** Absent if the value was not set. */
  readonly before?: ConfigValue
  /** Absent if the value was removed. */
  readonly after?: ConfigValue
}

/** The changes that turn one configuration into the other. */
export function configDifferences(before: ConfigValues, after: ConfigValues): ConfigDifference[] {
  const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])].sort(naturalOrder)
  return keys.flatMap((key) =>
    sameConfigValue(key, before[key], after[key]) ? [] : [difference(key, before[key], after[key])],
  )
}

/** Describes the change of one key. For a container's variables, it lists those that differ, without their values. */
export function difference(
  key: string,
  before: ConfigValue | undefined,
  after: ConfigValue | undefined,
): ConfigDifference {
  if (key === 'env') return defined({key, before: maskVariables(before, after), after: maskVariables(after, before)})
  return defined({key, before: shownValue(key, before), after: shownValue(key, after)})
}

function maskVariables(env: ConfigValue | undefined, other: ConfigValue | undefined): string | undefined {
  const names = differingVariables(env, other)
  return names.length === 0 ? undefined : names.map((name) => `${name}=${MASK}`).join(' ')
}

/** Prints changes like diff(1): `- cores: 2`, `+ cores: 4`. The lines of a long value are kept together. */
export function differenceLines(differences: readonly ConfigDifference[]): string[] {
  return differences.flatMap(({key, before, after}) => [...marked('-', key, before), ...marked('+', key, after)])
}

/**
 * Removes everything that differs between any two guests: state, identifiers and, to compare two guests, also names, MAC addresses and
 * the VMID in names of volumes.
 * @param vmid VMID of the guest if it is compared with another one
 */
export function comparable(values: ConfigValues, vmid: number | undefined): ConfigValues {
  return Object.fromEntries(
    Object.entries(values).flatMap(([key, value]): [string, ConfigValue][] => {
      if (isServerKey(key) || key === 'vmgenid') return []
      if (vmid === undefined || typeof value !== 'string') return [[key, value]]
      if (key === 'name' || key === 'hostname') return []
      if (key === 'smbios1') {
        const rest = value.split(',').filter((part) => !part.startsWith('uuid='))
        return rest.length === 0 ? [] : [[key, rest.join(',')]]
      }

      if (/^net\d+$/.test(key)) return [[key, withoutMac(value)]]
      return [[key, isDisk(key) ? withoutVmid(value, vmid) : value]]
    }),
  )
}

function isDisk(key: string): boolean {
  return isDiskKey('qemu', key) || isDiskKey('lxc', key)
}

/** `nas:101/vm-101-disk-0.qcow2` -> `nas:VMID/vm-VMID-disk-0.qcow2` */
function withoutVmid(volume: string, vmid: number): string {
  return volume
    .replace(`:${vmid}/`, ':VMID/')
    .replace(new RegExp(`\\b(vm|base|subvol|basevol)-${vmid}-`, 'g'), '$1-VMID-')
}

/** Removes the MAC address: `virtio=BC:24:11:00:00:01,bridge=vmbr0` -> `virtio,bridge=vmbr0`; a container's `hwaddr` is removed completely. */
function withoutMac(net: string): string {
  return net
    .split(',')
    .filter((part) => !/^(?:hwaddr|macaddr)=/.test(part))
    .map((part) => part.replace(/^(\w[\w-]*)=(?:[\da-f]{2}:){5}[\da-f]{2}$/i, '$1'))
    .join(',')
}

function marked(mark: string, key: string, value: ConfigValue | undefined): string[] {
  if (value === undefined) return []

  const lines = plainValue(value).split('\n')
  return lines.length === 1
    ? [`${mark} ${key}: ${lines[0]}`]
    : [`${mark} ${key}:`, ...lines.map((line) => `${mark}   ${line}`)]
}

/** Formats a value as the configuration file stores it: 1 and 0 for flags. */
export function plainValue(value: ConfigValue): string {
  return typeof value === 'boolean' ? String(Number(value)) : String(value)
}

function valueParts(text: string): string[] {
  return [...parsePropertyString(text)].map(([key, value]) => `${key}=${value}`)
}

function sorted(words: readonly string[]): string {
  return JSON.stringify([...words].sort())
}

function wrong(key: string, value: string, hint: string): Failure {
  return failure('usage', `invalid value for ${key}: "${value}"`, {hint, details: {field: key, value}})
}
