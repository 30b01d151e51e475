import {err, ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, failure, type Failure} from '../failure.js'
import {normalizeFingerprint} from '../text/fingerprint.js'
import {listItems} from '../text/lines.js'
import {closest} from '../text/suggest.js'
import {broadContentType} from './content.js'
import type {StorageDefinition} from './definition.js'
import {BOOLEAN_OPTIONS, CONTENT_TYPES, storageTypeOf, type StorageType, type StorageTypeName} from './types.js'

/** Options by the names of the API; lists are written with commas. */
export type StorageValues = Readonly<Record<string, boolean | number | string>>

/** A new storage, without passwords and keys. */
export interface NewStorage {
  readonly storage: string
  readonly type: StorageTypeName
  readonly values: StorageValues
}

/** Types that support the content `none`. */
const ALLOWS_NO_CONTENT: ReadonlySet<string> = new Set(['btrfs', 'dir', 'iscsi', 'pbs'])
const STORAGE_ID = /^[a-z][a-z0-9\-_.]*[a-z0-9]$/i
const LVM_NAME = /^[a-z0-9][a-z0-9\-_.]*[a-z0-9]$/i
const LIMITS = ['clone', 'default', 'migration', 'move', 'restore']

interface Shape {
  readonly pattern: RegExp
  readonly hint: string
}

const DIRECTORY: Shape = {
  pattern: /^\/[-/\w.@]*$/,
  hint: 'Use an absolute path with letters, digits and - _ . @ /, e.g. /srv/files',
}
const ABSOLUTE: Shape = {pattern: /^\/\S*$/, hint: 'Use an absolute path, e.g. /srv/files'}
const HOST: Shape = {
  pattern: /^(?:[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?|[0-9a-f]*:[0-9a-f:.]*)$/i,
  hint: 'Use a name or an IP address without https:// and port, e.g. nas.lan',
}
const LVM: Shape = {pattern: LVM_NAME, hint: 'Use the name that "vgs" or "lvs" shows on the node'}

/** Patterns for valid option values. Proxmox VE accepts some invalid values and only fails later. */
const SHAPES = dictionary<Shape>({
  path: DIRECTORY,
  export: ABSOLUTE,
  subdir: ABSOLUTE,
  mountpoint: ABSOLUTE,
  server: HOST,
  vgname: LVM,
  thinpool: LVM,
  portal: {
    pattern: /^(?:[a-z0-9][a-z0-9.-]*|\[[0-9a-f:.]+\]|[0-9a-f:]+)(?::\d{1,5})?$/i,
    hint: 'Use a name or an IP address, and a port if it is not 3260, e.g. 192.0.2.20:3260',
  },
  target: {pattern: /^\S+$/, hint: 'Use the name of the target, e.g. iqn.2003-01.lan.nas:disks'},
  base: {pattern: /^[a-z][\w.-]*:\S+$/i, hint: 'Use a volume id, e.g. san:0.0.1.scsi-36001405'},
  pool: {pattern: /^[\w.:/-]+$/, hint: 'Use the name of a pool or dataset, e.g. tank/vms'},
  blocksize: {pattern: /^\d+[kmg]?$/i, hint: 'Use a size, e.g. 16k'},
})

/** Fails with `usage` for an invalid storage name (docs/proxmox/api.md, "Names and limits"). */
function checkStorageName(name: string): Result<string, Failure> {
  return STORAGE_ID.test(name)
    ? ok(name)
    : fail('usage', `invalid storage name "${name}"`, {
        hint: 'Use at least two letters, digits, -, _ or .; start with a letter and end with a letter or digit',
        details: {field: 'storage', value: name},
      })
}

/**
 * Checks and normalizes a new storage. Fails with `usage` for an unknown type, an invalid name, or a missing or invalid
 * option.
 */
export function checkNewStorage(request: NewStorage): Result<NewStorage, Failure> {
  const type = storageTypeOf(request.type)
  if (type === undefined) return fail('usage', `unknown storage type "${request.type}"`)

  const missing = type.required.filter((option) => request.values[option] === undefined)
  if (missing.length > 0) {
    return fail('usage', `missing ${missing.map((option) => flagOf(option)).join(' and ')}`, {
      details: {fields: missing},
    })
  }

  return checkStorageName(request.storage)
    .andThen(() => checkStorageValues(request.type, type, request.values))
    .andThen((values) => retentionWithoutBackups(type, values).map(() => ({...request, values})))
}

/** Checks and normalizes storage options. Fails with `usage` for an invalid value. */
export function checkStorageValues(
  name: string,
  type: Pick<StorageType, 'content'>,
  values: StorageValues,
): Result<StorageValues, Failure> {
  const checked: Record<string, boolean | number | string> = {...values}
  for (const [option, value] of Object.entries(values)) {
    const shape = SHAPES[option]
    if (shape !== undefined && !shape.pattern.test(String(value))) return err(unlike(option, value, shape.hint))
    if (option === 'content') {
      const wrong = contentProblem(name, type, listItems(String(value)))
      if (wrong !== undefined) return err(wrong)
    }

    if (option === 'bwlimit') {
      const wrong = listItems(String(value)).find(
        (part) => !new RegExp(`^(?:${LIMITS.join('|')})=\\d+(?:\\.\\d+)?$`).test(part),
      )
      if (wrong !== undefined) {
        return err(unlike(option, wrong, `Use KiB/s for ${LIMITS.join(', ')}, e.g. restore=102400,move=51200`))
      }
    }

    if (option === 'fingerprint') {
      const fingerprint = normalizeFingerprint(String(value))
      if (fingerprint === undefined) return err(unlike(option, value, 'Use 32 hexadecimal bytes: AA:BB:…'))

      checked[option] = fingerprint
    }
  }

  return ok(checked)
}

/**
 * Makes a type accept the unknown content types in `values`, which a newer server may have. A likely typo is left out,
 * because the server's refusal would suggest no spelling.
 */
export function withNewerContent(type: StorageType, values: StorageValues): Pick<StorageType, 'content'> {
  const known: readonly string[] = [...CONTENT_TYPES, 'none']
  const newer = listItems(String(values['content'] ?? '')).filter(
    (kind) => !known.includes(broadContentType(kind)) && closest(kind, known) === undefined,
  )
  return {content: [...type.content, ...newer]}
}

/** True if a storage already has these settings. Passwords and keys cannot be compared. */
export function matchesDefinition(
  definition: StorageDefinition,
  {type, values}: Pick<NewStorage, 'type' | 'values'>,
): boolean {
  return (
    definition.type === type &&
    Object.entries(values).every(([option, value]) => matchesStorageValue(definition, option, value))
  )
}

export function matchesStorageValue(
  definition: StorageDefinition,
  option: string,
  value: boolean | number | string,
): boolean {
  switch (option) {
    case 'content':
      return sameWords(
        definition.content,
        listItems(String(value)).filter((kind) => kind !== 'none'),
      )

    case 'nodes':
      return sameWords(definition.nodes ?? [], listItems(String(value)))
    case 'shared':
      return definition.shared === asBoolean(value)
    case 'disable':
      return definition.enabled === !asBoolean(value)

    default: {
      const now = definition.options[option]
      return now === undefined
        ? value === false || (value === '0' && BOOLEAN_OPTIONS.has(option))
        : String(now) === String(typeof value === 'boolean' ? Number(value) : value)
    }
  }
}

/** Converts an API option to a flag: `is_mountpoint` -> `--is-mountpoint`. */
export function flagOf(option: string): string {
  return `--${option.replaceAll('_', '-')}`
}

function asBoolean(value: boolean | number | string): boolean {
  return value === true || value === 1 || value === '1'
}

function sameWords(a: readonly string[], b: readonly string[]): boolean {
  return new Set(a).size === new Set([...a, ...b]).size && new Set(b).size === new Set([...a, ...b]).size
}

function contentProblem(
  name: string,
  {content}: Pick<StorageType, 'content'>,
  desired: readonly string[],
): Failure | undefined {
  const able = ALLOWS_NO_CONTENT.has(name) ? [...content, 'none'] : content
  const wrong = desired.find((kind) => !able.includes(broadContentType(kind)))
  if (wrong !== undefined) {
    const near = closest(wrong, able)
    return failure('usage', `invalid content type "${wrong}" for ${name}`, {
      hint: `${near === undefined ? '' : `Did you mean "${near}"? `}Content types: ${able.join(', ')}`,
      details: {field: 'content', value: wrong, possible: able},
    })
  }

  return desired.length === 0 || (desired.includes('none') && desired.length > 1)
    ? failure(
        'usage',
        desired.length === 0 ? 'missing content type' : '"none" cannot be combined with other content types',
        {
          hint: `Content types: ${able.join(', ')}`,
          details: {field: 'content'},
        },
      )
    : undefined
}

/** A retention policy needs a storage for backups. */
function retentionWithoutBackups({content, defaultContent}: StorageType, values: StorageValues): Result<void, Failure> {
  const rule = ['prune-backups', 'max-protected-backups'].find((option) => values[option] !== undefined)
  const kinds = values['content'] === undefined ? defaultContent : listItems(String(values['content']))
  return rule === undefined || kinds.includes('backup') || !content.includes('backup')
    ? ok(undefined)
    : fail('usage', `${rule} needs the content type backup`, {
        hint: `Use --content ${[...kinds, 'backup'].join(',')}`,
        details: {field: rule},
      })
}

function unlike(option: string, value: boolean | number | string, hint: string): Failure {
  return failure('usage', `invalid ${option} "${String(value)}"`, {hint, details: {field: option, value}})
}
