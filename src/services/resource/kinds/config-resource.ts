import {okAsync, ResultAsync} from 'neverthrow'
import {dictionary, type Dictionary} from '../../../domain/dictionary.js'
import {resetsOf, type EntryKind, type Parameters, type Values} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import type {Field} from '../../../domain/resource/fields.js'
import type {Mistake} from '../../../domain/resource/format.js'
import {isMasked, MASK, masked, revealsSecret, unmasked, type Mask} from '../../../domain/resource/masks.js'
import {isDocument, type Change, type Desired, type Document, type Resource} from '../../../domain/resource/resource.js'
import {applyPatch, settingsFrom, type Settings, type Value} from '../../../domain/resource/settings.js'
import type {EntryRequest} from '../../../repositories/entry.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {EntryResource, matchPath, type EntryResourceOptions} from '../entry-resource.js'
import type {Assessment, Comparer, PlanContext, Reference} from '../kind.js'
import {combined, refuse} from './checks.js'

interface ConfigOptions extends EntryResourceOptions {
  /** Fields that replace or add to those of the entry. */
  readonly fields?: Dictionary<Field>
  /** The settings that can contain a secret, by their API names. */
  readonly masks?: Dictionary<Mask>
  readonly multiLineSecrets?: readonly string[]
  /** True if unset keys are inherited from elsewhere, so that only `defaults` count. */
  readonly inherits?: boolean
  /** Requests of other kinds that change this one, e.g. `DELETE /storage/{storage}`. */
  readonly touchedAlso?: readonly string[]
  /** Rewrites a value as the server does, for comparisons. */
  readonly normalize?: Dictionary<(text: string) => string>
  readonly references?: (id: string, settings: Settings) => Reference[]
  readonly rank?: (change: Change) => number
  readonly isBuiltIn?: (row: Values) => boolean
  readonly keepsSecret?: (key: string, present: Resource) => boolean
  /** Kind-specific checks. `row` is the resource's row in the list, and empty for a new resource. */
  readonly assess?: (change: Change, context: PlanContext, row: Values) => Assessment | ResultAsync<Assessment, Failure>
  /**
   * Adjusts a change before it is sent, for settings that the server does not accept in the form that it returns them.
   */
  readonly toSend?: (change: Change) => Change
}

/** A configuration entry as a resource, with kind-specific behavior passed as options. */
export class ConfigResource extends EntryResource {
  declare readonly fields: Dictionary<Field>
  declare readonly secrets: Dictionary<string>
  readonly multiLineSecrets: readonly string[]

  constructor(
    entry: EntryKind,
    protected override readonly options: ConfigOptions,
  ) {
    super(entry, options)
    this.fields = {...(this as EntryResource).fields, ...options.fields}
    this.multiLineSecrets = options.multiLineSecrets ?? []
    const hidden = this.masks().map(([key, {secret}]) => [secret, key] as const)
    this.secrets = {...(this as EntryResource).secrets, ...Object.fromEntries(hidden)}
  }

  references(id: string, settings: Settings): Reference[] {
    return this.options.references?.(id, settings) ?? []
  }

  rank(change: Change): number {
    return this.options.rank?.(change) ?? 0
  }

  keepsSecret(key: string, present: Resource): boolean {
    return this.options.keepsSecret?.(key, present) ?? false
  }

  check(document: Document): Mistake[] {
    return this.masks().flatMap(([key, mask]) => {
      const [name = ''] = Object.entries(this.entry.fields).find(([, {api}]) => api === key) ?? []
      const value = document[name]
      if (isDocument(value) || !revealsSecret(mask, value)) return []

      const remedy = `write ${MASK} instead, and provide the secret with ${sourcesOf(mask)}`
      return [{path: [name], message: 'contains a secret', remedy}]
    })
  }

  override read(reader: ClusterReader, id: string, _desired?: Desired): ResultAsync<Resource | undefined, Failure> {
    const isSet = (key: string, {settings}: Resource) => !this.maskOf(key) || isMasked(settings[key])
    return super
      .read(reader, id)
      .map((found) => found && {...found, secrets: found.secrets?.filter((key) => isSet(key, found)) ?? []})
  }

  override comparer(reader: ClusterReader): ResultAsync<Comparer, Failure> {
    const defaults = dictionary(this.options.defaults ?? {})
    const normalize = dictionary(this.options.normalize ?? {})
    return super.comparer(reader).map((canonical) => (key, value) => {
      if (value === undefined && this.options.inherits === true && defaults[key] === undefined) return '\0inherited'
      return canonical(key, typeof value === 'string' ? (normalize[key]?.(value) ?? value) : value)
    })
  }

  override assess(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
    const {reader} = context
    if (!this.isSupported(reader)) return super.assess(change, context)
    return ResultAsync.combine([super.assess(change, context), this.stored(reader, change.id)]).andThen(
      ([general, row]) => {
        const own = this.options.assess?.(change, context, row) ?? {}
        return (own instanceof ResultAsync ? own : okAsync(own)).map((rules) => {
          const exact = combined([rules, this.assessRequired(change), this.assessMasks(change, row)])
          // Skip schema errors for keys that already have a more helpful refusal.
          const refused = new Set(exact.refusals?.map(({key}) => key))
          return combined([exact, {...general, refusals: general.refusals?.filter(({key}) => !refused.has(key)) ?? []}])
        })
      },
    )
  }

  override touchedBy(request: EntryRequest): 'all' | readonly string[] {
    return isRequestOf(this.options.touchedAlso ?? [], request) ? 'all' : super.touchedBy(request)
  }

  protected override isBuiltIn(row: Values): boolean {
    return this.options.isBuiltIn?.(row) ?? false
  }

  protected override settingsOf(row: Values, reader: ClusterReader): Settings {
    const raw = settingsFrom(row, (key) => this.maskOf(key) !== undefined)
    const hidden = this.masks().map(([key, mask]) => [key, raw[key] === undefined ? null : masked(mask, raw[key])])
    return applyPatch(super.settingsOf(row, reader), Object.fromEntries(hidden) as Settings)
  }

  protected override requestFor(
    planned: Change,
    reader: ClusterReader,
    secrets: Parameters,
  ): ResultAsync<EntryRequest, Failure> {
    const change = this.options.toSend?.(planned) ?? planned
    return this.stored(reader, change.id).andThen((row) => {
      const settings = {...resetsOf(this.entry, change.keys), ...change.settings}
      const filled = this.filled(change, row, secrets).map(([key, value]) => [key, value ?? MASK])
      const plain = Object.entries(secrets).filter(([key]) => this.maskOf(key) === undefined)
      return super.requestFor({...change, settings}, reader, Object.fromEntries([...plain, ...filled]) as Parameters)
    })
  }

  /** The resource as the API returns it, including secrets. */
  private stored(reader: ClusterReader, id: string): ResultAsync<Values, Failure> {
    return this.listed(reader, id).andThen((row) => (row === undefined ? okAsync({}) : this.complete(reader, id, row)))
  }

  private masks(): [string, Mask][] {
    return Object.entries(this.options.masks ?? {}) as [string, Mask][]
  }

  private maskOf(key: string): Mask | undefined {
    return dictionary(this.options.masks ?? {})[key]
  }

  /** The masked settings that a change sends, with their secrets. The value is undefined if a secret is missing. */
  private filled({keys, settings}: Change, row: Values, secrets: Parameters): [string, Value | undefined][] {
    const stored = settingsFrom(row, () => true)
    return this.masks().flatMap(([key, mask]): [string, Value | undefined][] => {
      const given = secrets[key] as string | undefined
      const value = settings[key] ?? (mask.isWhole === true && given !== undefined ? MASK : '')
      const isSent = isMasked(value) && (keys.includes(key) || given !== undefined)
      return isSent ? [[key, unmasked(mask, value, stored[key], given)]] : []
    })
  }

  private assessMasks(change: Change, row: Values): Assessment {
    const {action, keys, present, secrets, settings} = change
    if (action === 'delete') return {}

    const given = new Set(secrets.map(({key}) => key))
    const missing = this.filled(change, row, {}).filter(([key, value]) => value === undefined && !given.has(key))
    const isLost = (key: string) =>
      [present?.settings[key] ?? []].flat().some((item) => isMasked(item) && ![settings[key]].flat().includes(item))
    return combined(
      this.masks().flatMap(([key, mask]) => [
        missing.some(([name]) => name === key) &&
          refuse(`the value of ${MASK} is not known`, `Add ${sourcesOf(mask)}`, key),
        given.has(key) &&
          mask.isWhole !== true &&
          !isMasked(settings[key]) &&
          refuse(`has no placeholder for the secret ${mask.secret}`, `Write ${MASK} where it belongs`, key),
        keys.includes(key) && isLost(key) && {irreversible: [`the secret ${mask.secret} cannot be restored`]},
      ]),
    )
  }

  private assessRequired({action, keys, settings}: Change): Assessment {
    const missing = Object.entries(this.entry.fields).filter(
      ([, {api, isRequired}]) =>
        isRequired === true && settings[api] === undefined && (action === 'create' || keys.includes(api)),
    )
    return combined(missing.map(([name, {api}]) => refuse('is required', `Set ${name} in the file`, api)))
  }
}

const sourcesOf = ({secret}: Mask): string => `${secret}File, ${secret}Env or ${secret}Command`

/** @param methods e.g. `DELETE /storage/{storage}` */
export function isRequestOf(methods: readonly string[], {method, path}: EntryRequest): boolean {
  return methods.some((text) => {
    const [verb = '', template = ''] = text.split(' ')
    return verb === method.toUpperCase() && matchPath(template, path) !== undefined
  })
}

/** Reduces the rows of a list to the given keys, because the list fills in values that the entry itself does not have. */
export function listOnly(path: string, ...keys: string[]): NonNullable<EntryKind['list']> {
  return {path, rows: (rows) => rows.map((row) => Object.fromEntries(keys.map((key) => [key, row[key]])))}
}

/** The change without some settings. */
export function without(change: Change, ...keys: string[]): Change {
  return {...change, settings: applyPatch(change.settings, Object.fromEntries(keys.map((key) => [key, null])))}
}
