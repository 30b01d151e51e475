import * as z from 'zod/mini'
import {dictionary, type Dictionary} from '../dictionary.js'
import {memoize} from '../memoize.js'
import type {Prose} from '../text/advice.js'
import {FLAG, isOn, plainValue, textWhere, type Field} from './fields.js'
import {isDocument, type Desired, type Document, type FileValue, type SecretReference} from './resource.js'
import {applyPatch, type Patch, type Settings, type Value} from './settings.js'

/** A mistake in a document. */
export interface Mistake {
  readonly path: readonly string[]
  /** The text that follows the key in the error message, e.g. `is missing`. */
  readonly message: string
  readonly remedy: Prose
}

/** How files describe one kind of resource. Besides its fields, every kind has `kind`, `absent` and `options`. */
export interface Format {
  readonly kind: string
  /** Name for messages, e.g. `backup job`. */
  readonly noun: string
  /** The folder of its exported files, e.g. `backup-jobs`. */
  readonly folder: string
  /** In the order of the exported file, starting with the keys that identify the resource. */
  readonly fields: Dictionary<Field>
  /** Fields that every document must have. Default: `name`. */
  readonly required?: readonly string[]
  /** API names of the secrets, by their names in files: `password` gives `passwordFile`, `passwordEnv` and `passwordCommand`. */
  readonly secrets?: Dictionary<string>
  /** API names of the secrets that can have several lines. */
  readonly multiLineSecrets?: readonly string[]
  /** A resource that is written inside this one, under a key with the name of its kind: the firewall of a guest. */
  readonly nested?: {readonly format: Format; idOf(ownerId: string): string}
  /** The ID for a valid document. Default: its `name`. */
  idOf?(document: Document): string
  /** Name for messages about a resource that does not exist yet. Default: the ID. */
  titleOf?(document: Document): string
  /** Name of the exported file without its extension; it is escaped later. Default: the ID. */
  fileName?(identity: Document): string
  /** The settings that follow those of a document, although it does not name them. */
  dependents?(present: Settings, patch: Patch): Patch
  /** Splits a valid document that describes several resources. */
  expand?(document: Document): Document[]
  /** Checks a document beyond the schemas of its fields, which it has passed. */
  check?(document: Document): Mistake[]
}

const SECRET_SOURCES = {File: 'file', Env: 'env', Command: 'command'} as const

const OPTION_NAME = /^[a-z][\w.-]*$/i

/** Schemas are cached, because creating one costs far more than validating a document. */
const cachedSchema = memoize((format: Format) => createSchema(format, false))

/** The schema of a document, without `kind`. A nested document has no keys that identify it. */
export function schemaOf(format: Format, isNested = false): z.ZodMiniType {
  return isNested ? createSchema(format, true) : cachedSchema(format)
}

function createSchema(format: Format, isNested: boolean): z.ZodMiniType {
  const {fields, nested, required = ['name'], secrets = {}} = format
  const optional = (schema: z.ZodMiniType, description: string) => z.optional(schema).check(z.describe(description))
  const shape: Record<string, z.ZodMiniType> = {}
  for (const [name, field] of Object.entries(fields)) {
    const {description, schema} = field
    if (required.includes(name)) {
      if (!isNested) shape[name] = schema.check(z.describe(description))
    } else {
      shape[name] = optional(field.toApi === undefined ? schema : z.nullable(schema), description)
    }
  }

  for (const name of Object.keys(secrets)) {
    shape[`${name}File`] = optional(z.string(), `File that contains the secret "${name}", relative to this file.`)
    shape[`${name}Env`] = optional(z.string(), `Environment variable that contains the secret "${name}".`)
    shape[`${name}Command`] = optional(
      z.union([z.string(), z.array(z.string())]),
      `Command that prints the secret "${name}".`,
    )
  }

  if (nested !== undefined) {
    const {kind, noun} = nested.format
    const inner = schemaOf(nested.format, true)
    // A field can have the same name: in a container's file, `firewall: true` is a setting of its network interface.
    const field = fields[kind]
    shape[kind] = optional(field === undefined ? inner : z.union([inner, field.schema]), `Settings of the ${noun}.`)
  }

  const optionName = textWhere((name) => OPTION_NAME.test(name), 'use the name of a parameter of the Proxmox VE API')
  const optionValue = z.nullable(z.union([z.string(), z.boolean(), z.array(z.string())]))
  shape['options'] = optional(
    z.record(optionName as z.ZodMiniString, optionValue),
    'All other settings, by their names in the Proxmox VE API.',
  )
  if (!isNested) {
    shape['kind'] = z.literal(format.kind)
    shape['absent'] = optional(FLAG.schema, `Delete the ${format.noun}.`)
  }

  return z.strictObject(shape)
}

/** Finds the mistakes in a document that its schema cannot see. */
export function mistakesIn(format: Format, document: Document): Mistake[] {
  const mistakes: Mistake[] = []
  for (const key of Object.keys(optionsOf(document))) {
    const secret = Object.entries(format.secrets ?? {}).find(([, api]) => api === key)?.[0]
    const field = fieldFor(format, document, key)
    const path = ['options', key]
    if (secret !== undefined) {
      mistakes.push({path, message: 'is a secret', remedy: `use ${secret}File, ${secret}Env or ${secret}Command`})
    } else if (field !== undefined) {
      mistakes.push({path, message: `is also set by ${field}`, remedy: 'remove one of them'})
    }
  }

  const references = secretsOf(format, document)
  for (const reference of references) {
    const first = references.find(({key}) => key === reference.key) ?? reference
    if (first !== reference) {
      mistakes.push({path: [reference.field], message: `conflicts with ${first.field}`, remedy: 'remove one of them'})
    }
  }

  const inner = nestedIn(format, document)
  const nested = inner === undefined ? [] : mistakesIn(inner.format, inner.document)
  const moved = nested.map((mistake) => ({...mistake, path: [inner?.format.kind ?? '', ...mistake.path]}))
  return [...mistakes, ...moved, ...(format.check?.(document) ?? [])]
}

/** The state that a valid document describes, followed by that of the resource nested in it. */
export function desiredFrom(format: Format, document: Document, locate?: Desired['locate'], ownId?: string): Desired[] {
  const id = ownId ?? format.idOf?.(document) ?? String(document['name'])
  const desired: Desired = {
    kind: format.kind,
    id,
    isAbsent: isOn(document['absent']),
    document,
    patch: (present) => patchOf(format, document, present),
    secrets: secretsOf(format, document),
    ...(locate !== undefined && {locate}),
  }
  const inner = nestedIn(format, document)
  if (inner === undefined || desired.isAbsent) return [desired]

  const locateInner = locate && ((path: readonly string[]) => locate([inner.format.kind, ...path]))
  return [desired, ...desiredFrom(inner.format, inner.document, locateInner, format.nested?.idOf(id))]
}

/** Converts settings to the keys of a file. What no field can express goes to `options`, so nothing is lost. */
export function toDocument({fields}: Format, settings: Settings): Document {
  const named = new Map<string, FileValue>()
  const options: [string, FileValue][] = []
  for (const key of Object.keys(settings).sort(byName)) {
    const value = settings[key] ?? ''
    const conversions = conversionsOf(fields, key, value)
    if (conversions.length === 0) options.push([key, typeof value === 'string' ? plainValue(value) : value])

    for (const [name, converted] of conversions) named.set(name, merged(named.get(name), converted))
  }

  const entries = Object.keys(fields).flatMap((name) => (named.has(name) ? [[name, named.get(name)]] : []))
  if (options.length > 0) entries.push(['options', Object.fromEntries(options)])
  return Object.fromEntries(entries) as Document
}

/** The path in a document that sets an API key, for the position of an error. */
export function pathOf(format: Format, document: Document, key: string): string[] {
  const field = fieldFor(format, document, key)
  if (field === undefined) return Object.hasOwn(optionsOf(document), key) ? ['options', key] : []

  const value = document[field]
  return isDocument(value) && Object.hasOwn(value, key) ? [field, key] : [field]
}

/** Compares names independently of the locale, with `scsi2` before `scsi10`. */
export function byName(a: string, b: string): number {
  const padded = (name: string) => name.replaceAll(/\d+/g, (digits) => digits.padStart(12, '0'))
  return padded(a) < padded(b) || (padded(a) === padded(b) && a < b) ? -1 : Number(a !== b)
}

function conversionsOf(fields: Format['fields'], key: string, value: Value): [string, FileValue][] {
  const conversions: [string, FileValue][] = []
  for (const [name, field] of Object.entries(fields)) {
    const converted = field.toFile?.(key, value)
    if (converted === undefined) continue

    conversions.push([name, converted])
    if (field.isPartial !== true) break
  }

  return conversions
}

function merged(earlier: FileValue | undefined, later: FileValue): FileValue {
  if (!isDocument(earlier) || !isDocument(later)) return later

  const known = dictionary(earlier)
  const added = Object.entries(later).map(([key, value]) => [key, merged(known[key], value)])
  return {...earlier, ...(Object.fromEntries(added) as Document)}
}

/** Each field sees the changes of the fields before it, because several can name parts of the same setting. */
function patchOf(format: Format, document: Document, present: Settings): Patch {
  const patch: Record<string, Value | null> = {}
  for (const [name, field] of Object.entries(format.fields)) {
    const value = document[name]
    if (value !== undefined) Object.assign(patch, field.toApi?.(value, applyPatch(present, patch), document))
  }

  for (const [key, value] of Object.entries(optionsOf(document))) {
    patch[key] = typeof value === 'boolean' ? FLAG.toApi(value) : (value as Value | null)
  }

  const entries = Object.entries(patch).map(([key, value]) => [key, value?.length === 0 ? null : value])
  const named = Object.fromEntries(entries) as Patch
  return {...named, ...format.dependents?.(present, named)}
}

function fieldFor({fields}: Format, document: Document, key: string): string | undefined {
  return Object.keys(fields).find((name) => {
    const value = document[name]
    return value !== undefined && Object.hasOwn(fields[name]?.toApi?.(value, dictionary({}), document) ?? {}, key)
  })
}

function optionsOf({options}: Document): Document {
  return isDocument(options) ? options : {}
}

function nestedIn({nested}: Format, document: Document): {format: Format; document: Document} | undefined {
  const inner = nested && document[nested.format.kind]
  return nested !== undefined && isDocument(inner) ? {format: nested.format, document: inner} : undefined
}

function secretsOf({multiLineSecrets = [], secrets = {}}: Format, document: Document): SecretReference[] {
  return Object.entries(secrets).flatMap(([name, key]) =>
    Object.entries(SECRET_SOURCES).flatMap(([suffix, from]) => {
      const reference = document[name + suffix] as SecretReference['reference'] | undefined
      const lines = multiLineSecrets.includes(key) && {isMultiLine: true}
      return reference === undefined ? [] : [{key, field: name + suffix, from, reference, ...lines}]
    }),
  )
}
