import {err, ok, okAsync, type ResultAsync} from 'neverthrow'
import {dictionary, type Dictionary} from '../../domain/dictionary.js'
import {fillPath, type EntryKind, type Parameters, type Place, type Values} from '../../domain/entry/kind.js'
import {failure, type Failure} from '../../domain/failure.js'
import {entryFields, textWhere} from '../../domain/resource/fields.js'
import type {Change, Document, Resource} from '../../domain/resource/resource.js'
import {settingsFrom, type Settings} from '../../domain/resource/settings.js'
import {Secret} from '../../domain/text/secret.js'
import {EntryRepository, type EntryRequest} from '../../repositories/entry.js'
import type {ClusterReader} from '../../repositories/resource/reader.js'
import {compareReleases} from '../access/release.js'
import type {
  Assessment,
  Comparer,
  Gap,
  ResourceListing,
  PlanContext,
  Refusal,
  ResourceKind,
  WriteContext,
} from './kind.js'

/** The options that turn an `EntryKind` into a resource kind. */
export interface EntryResourceOptions {
  readonly kind: string
  /** Folder for exported files. Default: the name of the kind plus `s`. */
  readonly folder?: string
  /**
   * The privileges needed for a complete list; without them the server silently omits entries. Absent if the server
   * refuses the request instead.
   */
  readonly audit?: {readonly path: string; readonly privileges: readonly string[]; pathOf?(name: string): string}
  /** Response keys that are not settings, in addition to `digest` and the fields without a flag. */
  readonly readOnly?: readonly string[]
  /** Secrets that have no flag. */
  readonly secrets?: Dictionary<string>
  /** False for the entries that have none of the kind's secrets. */
  readonly canHaveSecrets?: (change: Change) => boolean
  /** True if the list omits some settings, so that each entry must be read individually. */
  readonly readsEach?: boolean
  /** The effective values of unset keys, where the API schema has no default or a wrong one. */
  readonly defaults?: Settings
  /** The API methods that describe the settings, if the path of the entry depends on its type. */
  readonly methods?: readonly string[]
  /** The object that the entries belong to, such as a node. Their IDs are `OWNER/NAME`. */
  readonly owner?: {
    readonly key: string
    readonly description: string
    list(reader: ClusterReader): ResultAsync<ResourceListing, Failure>
  }
}

/** A dummy secret, used when a request is only validated. */
const PLACEHOLDER = 'placeholder'

/** Makes an entry of the configuration available as a resource. Kinds with quirks override single methods. */
export class EntryResource implements ResourceKind {
  readonly kind: string
  readonly noun: string
  readonly folder: string
  readonly fields: ResourceKind['fields']
  readonly required: readonly string[]
  readonly secrets: Dictionary<string>

  constructor(
    protected readonly entry: EntryKind,
    protected readonly options: EntryResourceOptions,
  ) {
    const {folder, kind, owner} = options
    // Validate the name, because it becomes part of an API path.
    const schema = textWhere(
      (text) => /^[^\s?#%\\]+$/.test(text) && !/^\.+$/.test(text),
      `write a name like ${entry.example}`,
    )
    const name = {schema, description: entry.idDescription ?? `Name of the ${entry.noun}.`}
    const secrets = Object.entries(entry.fields).filter(([, {type}]) => type === 'secret')
    this.kind = kind
    this.noun = entry.noun
    this.folder = folder ?? `${kind}s`
    this.fields = {name, ...(owner && {[owner.key]: {schema, description: owner.description}}), ...entryFields(entry)}
    this.required = owner === undefined ? ['name'] : ['name', owner.key]
    this.secrets = {...Object.fromEntries(secrets.map(([field, {api}]) => [field, api])), ...options.secrets}
  }

  idOf(document: Document): string {
    const {owner} = this.options
    return owner === undefined ? String(document['name']) : `${String(document[owner.key])}/${String(document['name'])}`
  }

  list(reader: ClusterReader): ResultAsync<ResourceListing, Failure> {
    const {audit, owner} = this.options
    if (!this.isSupported(reader)) return okAsync({ids: [], gaps: []})
    return (owner?.list(reader) ?? okAsync({ids: [''], gaps: []})).map(async (owners) => {
      const visible = await (audit && reader.requireAudit(audit.path, audit.privileges, true))
      const gaps: Gap[] = [...owners.gaps, ...(visible?.isErr() === true ? [visible.error] : [])]
      const ids: string[] = []
      for (const ownerId of owners.ids) {
        const prefix = owner === undefined ? '' : `${ownerId}/`
        const rows = await this.rows(reader, this.split(prefix).place)
        if (rows.isErr()) gaps.push({...rows.error, idPrefix: prefix})
        else ids.push(...rows.value.filter((row) => !this.isBuiltIn(row)).map((row) => prefix + this.nameOf(row)))
      }

      return {ids, gaps}
    })
  }

  read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
    const {owner} = this.options
    const {name, place} = this.split(id)
    return this.listed(reader, id).andThen((listed) => {
      if (listed === undefined) return this.requireVisible(reader, name).map(() => undefined)
      return this.complete(reader, id, listed).map((row): Resource => {
        const {digest} = row
        return {
          kind: this.kind,
          id,
          identity: {name, ...(owner && {[owner.key]: String(place.values[owner.key])})},
          settings: this.settingsOf(row, reader),
          secrets: Object.values(this.secrets).filter((key) => row[key] !== undefined),
          ...(typeof digest === 'string' && {digest}),
        }
      })
    })
  }

  comparer(reader: ClusterReader): ResultAsync<Comparer, Failure> {
    const parameters = this.parameters(reader)
    const defaults = dictionary({disable: '0', ...this.options.defaults})
    return okAsync((key, value) => parameters.canonical(key, value ?? defaults[key]))
  }

  assess(change: Change, {reader, undoOf}: PlanContext): ResultAsync<Assessment, Failure> {
    const {loss, noun, reveals, since} = this.entry
    if (!this.isSupported(reader)) {
      const message = `requires Proxmox VE ${since}; this server runs ${reader.api.release}`
      return okAsync({refusals: [{failure: failure('not-supported', message)}]})
    }

    // Undoing a deletion cannot restore the secrets. Undoing a creation loses nothing.
    const hasSecret = reveals !== undefined || Object.keys(this.secrets).length > 0
    const isLoss = change.action === (undoOf === undefined ? 'delete' : 'create')
    const losesSecrets = hasSecret && isLoss && this.options.canHaveSecrets?.(change) !== false
    const irreversible = losesSecrets ? [`the secrets of the ${noun} cannot be restored`] : []
    if (change.action === 'delete') return okAsync({warnings: loss === undefined ? [] : [loss], irreversible})

    const secrets = Object.fromEntries(change.secrets.map(({key}) => [key, PLACEHOLDER]))
    return this.requestFor(change, reader, secrets).map((request) => ({
      refusals: this.refusalsOf(change, request, reader),
      warnings: reader.api.warnings(request, Object.keys(secrets)),
      irreversible,
    }))
  }

  write(change: Change, context: WriteContext): ResultAsync<void, Failure> {
    const {reader} = context
    const {noun, reveals} = this.entry
    if (change.action === 'finish') return okAsync(undefined)
    return this.requestFor(change, reader, context.secretsOf(change))
      .andThen((request) =>
        reader.pve.repository(EntryRepository).sendRequest(`${change.action} the ${noun} ${change.id}`, request),
      )
      .andThen((answer) => {
        if (change.action !== 'create' || reveals === undefined) return ok(undefined)

        const secret = new Secret(String((answer as Values | null)?.[reveals] ?? ''))
        return context.keepSecret?.(change.id, secret) ?? ok(undefined)
      })
  }

  touchedBy({parameters, path}: EntryRequest): 'all' | readonly string[] {
    const {alias, entryPath = `${this.entry.path}/{id}`, id, idParts, path: collection} = this.entry
    const own = typeof entryPath === 'string' ? entryPath : entryPath('')
    const name = matchPath(own, path)?.at(-1) ?? (matchPath(collection, path) && String(parameters[id] ?? ''))
    if (name === undefined) return []
    // Reading the whole kind is simpler than rebuilding a compound ID, and costs few requests.
    return name === '' || alias !== undefined || idParts !== undefined || this.options.owner !== undefined
      ? 'all'
      : [name]
  }

  /** True for entries that Proxmox VE defines itself. They are not exported. */
  protected isBuiltIn(_row: Values): boolean {
    return false
  }

  protected isSupported({api}: ClusterReader): boolean {
    return this.entry.since === undefined || compareReleases(api.release, this.entry.since) >= 0
  }

  protected rows(reader: ClusterReader, {base, values}: Place): ResultAsync<Values[], Failure> {
    const {
      parameters = {},
      path = this.entry.path,
      rows = (data: readonly Values[]) => [...data],
    } = this.entry.list ?? {}
    return reader.rows(fillPath(base + path, values), parameters).map(rows)
  }

  protected settingsOf(row: Values, reader: ClusterReader): Settings {
    const {constant = {}, fields, id} = this.entry
    const known = Object.values(fields)
    const skipped = new Set([id, 'digest', ...(this.options.readOnly ?? []), ...Object.values(this.secrets)])
    for (const {api, flag} of known) if (flag === undefined) skipped.add(api)

    for (const key of Object.keys(constant)) if (!known.some(({api}) => api === key)) skipped.add(key)

    const parameters = this.parameters(reader)
    const entries = Object.entries(settingsFrom(row, (key) => !skipped.has(key)))
    return dictionary(Object.fromEntries(entries.map(([key, value]) => [key, parameters.stable(key, value)])))
  }

  /** Builds the request for a change. */
  protected requestFor(change: Change, reader: ClusterReader, secrets: Parameters): ResultAsync<EntryRequest, Failure> {
    const {action, id, keys, present, settings} = change
    if (action === 'create') return okAsync(this.request(reader, 'post', id, {...settings, ...secrets}, {}))

    const method = action === 'delete' ? 'delete' : 'put'
    return this.listed(reader, id).map((row = {}) => {
      const accepted = reader.api.parameters(
        `${method.toUpperCase()} ${this.request(reader, method, id, {}, row).path}`,
      )
      const digest = present?.digest !== undefined && accepted.get('digest') !== undefined && {digest: present.digest}
      if (action === 'delete') return this.request(reader, method, id, {...digest}, row)

      const repeated = Object.values(this.entry.fields)
        .filter(({isRepeated}) => isRepeated)
        .map(({api}) => api)
      const sent = new Set([...keys, ...repeated, ...accepted.required()])
      const values = Object.fromEntries(Object.entries(settings).filter(([key]) => sent.has(key)))
      const removed = keys.filter((key) => settings[key] === undefined)
      return this.request(reader, method, id, {...values, ...removal(removed, accepted), ...secrets, ...digest}, row)
    })
  }

  /** Splits an ID into the location of the entry and its name. */
  protected split(id: string): {name: string; place: Place} {
    const {owner} = this.options
    if (owner === undefined) return {name: id, place: {base: '', values: {}}}

    const slash = id.indexOf('/')
    return {name: id.slice(slash + 1), place: {base: '', values: {[owner.key]: id.slice(0, slash)}}}
  }

  /** The row of an entry in the list. */
  protected listed(reader: ClusterReader, id: string): ResultAsync<Values | undefined, Failure> {
    const {name, place} = this.split(id)
    const {owner} = this.options
    if (!this.isSupported(reader)) return okAsync(undefined)

    const find = () => this.rows(reader, place).map((rows) => rows.find((row) => this.nameOf(row) === name))
    if (owner === undefined) return find()
    // The entries of an owner that does not exist yet cannot be listed.
    return owner.list(reader).andThen(({gaps: [gap], ids}) => {
      if (ids.includes(String(place.values[owner.key]))) return find()
      return gap === undefined ? ok(undefined) : err(gap)
    })
  }

  /** Completes the row of an entry with the settings that the list omits. */
  protected complete(reader: ClusterReader, id: string, listed: Values): ResultAsync<Values, Failure> {
    if (this.options.readsEach !== true) return okAsync(listed)
    return reader.object(this.request(reader, 'get', id, {}, listed).path).map((answer) => ({...listed, ...answer}))
  }

  /** Fails if the entry could exist without appearing in this login's list. */
  private requireVisible(reader: ClusterReader, name: string): ResultAsync<void, Failure> {
    const {audit} = this.options
    if (audit === undefined || !this.isSupported(reader)) return okAsync(undefined)
    return reader.requireAudit(audit.pathOf?.(name) ?? audit.path, audit.privileges, audit.pathOf === undefined)
  }

  private nameOf(row: Values): string {
    return String(row[this.entry.alias ?? this.entry.id])
  }

  private parameters(reader: ClusterReader) {
    const {entryPath = `${this.entry.path}/{id}`, isNamedByPath, path} = this.entry
    const own = typeof entryPath === 'string' ? entryPath : entryPath('')
    return reader.api.parameters(
      ...(this.options.methods ?? [`PUT ${own}`, `POST ${isNamedByPath === true ? own : path}`]),
    )
  }

  private request(
    reader: ClusterReader,
    method: EntryRequest['method'],
    id: string,
    parameters: Parameters,
    row: Values,
  ) {
    const {name, place} = this.split(id)
    const ownId = String(row[this.entry.id] ?? name)
    return reader.pve.repository(EntryRepository).requestFor(this.entry, place, method, ownId, parameters, row)
  }

  private refusalsOf({action, keys, secrets}: Change, request: EntryRequest, reader: ClusterReader): Refusal[] {
    const accepted = reader.api.parameters(`PUT ${request.path}`)
    const isFixed = (key: string) =>
      Object.values(this.entry.fields).some((field) => field.api === key && field.isFixed === true) ||
      (reader.api.isExact && accepted.get(key) === undefined && this.parameters(reader).get(key) !== undefined)
    const secretKeys = secrets.map(({key}) => key)
    const fixed = action === 'update' ? [...keys, ...secretKeys].filter(isFixed) : []
    const hint = `Keep the current value, or delete the ${this.noun} and create it again`
    const invalid = reader.api.errors(request).filter(([key]) => !fixed.includes(key) && !secretKeys.includes(key))
    return [
      ...fixed.map((key) => ({
        key,
        failure: failure('refused', `can only be set when the ${this.noun} is created`, {hint}),
      })),
      ...invalid.map(([key, reason]) => ({key, failure: failure('invalid-parameter', reason)})),
    ]
  }
}

/** The parameters that remove settings: `delete`, or the default or an empty value if the method lacks that parameter. */
export function removal(keys: readonly string[], accepted: ReturnType<ClusterReader['api']['parameters']>): Parameters {
  if (keys.length === 0) return {}

  const type = accepted.get('delete')?.type
  if (type === 'array' || type === 'string') return {delete: type === 'array' ? keys : keys.join(',')}
  return Object.fromEntries(keys.map((key) => [key, accepted.canonical(key, undefined)]))
}

/** The values of the placeholders, or undefined if the path does not match the template. */
export function matchPath(template: string, path: string): string[] | undefined {
  const values = new RegExp(`^${template.replaceAll(/{[\w-]+}/g, '([^/]+)')}/?$`).exec(path)?.slice(1)
  return values?.map((value) => value.replaceAll('%2F', '/'))
}
