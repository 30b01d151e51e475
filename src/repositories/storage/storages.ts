import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {StorageRule} from '../../domain/snapshot/limits.js'
import type {StorageDefinition, StorageOptions} from '../../domain/storage/definition.js'
import {SHARED_TYPES} from '../../domain/storage/types.js'
import {listItems} from '../../domain/text/lines.js'
import {formatPropertyString} from '../../domain/text/property-string.js'
import {Secret} from '../../domain/text/secret.js'
import {asFlag, asText, requestChange, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

export type StorageParameters = Readonly<Record<string, Secret | boolean | number | string>>

/** Fields that all storage types have. */
const COMMON_FIELDS: ReadonlySet<string> = new Set([
  'content',
  'digest',
  'disable',
  'nodes',
  'shared',
  'storage',
  'type',
])

/** The configuration of storages: `/storage`. */
export class StorageRepository extends Repository {
  /** Lists all storages; `GET /storage`. Reading a single storage would need Datastore.Allocate. */
  list(): ResultAsync<StorageDefinition[], Failure> {
    return requestRows('list the storages', () => this.api.storage.$get()).map((rows) =>
      rows.map((row) => definitionFrom(row)),
    )
  }

  /** The properties of each storage that determine its snapshot support. */
  snapshotRules(): ResultAsync<ReadonlyMap<string, StorageRule>, Failure> {
    return this.list().map(
      (storages) =>
        new Map(
          storages.map(({options, storage, type}) => [
            storage,
            {storage, type, volumeChain: asFlag(options['snapshot-as-volume-chain'])},
          ]),
        ),
    )
  }

  /** `POST /storage` fails if the node cannot activate the storage; needs Datastore.Allocate on `/storage`. */
  add(storage: string, type: string, parameters: StorageParameters): ResultAsync<void, Failure> {
    return requestChange(`add storage ${storage}`, () =>
      this.api.storage.$post({storage, type, ...revealed(parameters)} as never),
    )
  }

  /**
   * `PUT /storage/{storage}`.
   * @param remove options to reset
   * @param digest digest of the configuration file
   */
  set(
    storage: string,
    {
      parameters = {},
      remove = [],
      digest,
    }: {readonly parameters?: StorageParameters; readonly remove?: readonly string[]; readonly digest?: string},
  ): ResultAsync<void, Failure> {
    const body = {
      ...revealed(parameters),
      ...(remove.length > 0 && {delete: remove.join(',')}),
      ...(digest !== undefined && {digest}),
    }
    return requestChange(`change storage ${storage}`, () => this.api.storage.$(storage).$put(body as never))
  }

  /** Removes a storage from the configuration, but not its contents; `DELETE /storage/{storage}`. */
  remove(storage: string): ResultAsync<void, Failure> {
    return requestChange(`remove storage ${storage}`, () => this.api.storage.$(storage).$delete())
  }
}

function revealed(parameters: StorageParameters): Record<string, boolean | number | string> {
  return Object.fromEntries(
    Object.entries(parameters).map(([name, value]) => [name, value instanceof Secret ? value.reveal() : value]),
  )
}

function definitionFrom(row: Fields): StorageDefinition {
  const type = asText(row.type) ?? ''
  const nodes = listItems(asText(row.nodes) ?? '')
  return defined({
    storage: asText(row.storage) ?? '',
    type,
    // Proxmox VE returns the content types in random order.
    content: listItems(asText(row.content) ?? '')
      .filter((kind) => kind !== 'none')
      .sort(),
    shared: asFlag(row.shared) || SHARED_TYPES.has(type),
    enabled: !asFlag(row.disable),
    nodes: nodes.length > 0 ? nodes : undefined,
    options: optionsFrom(row),
    digest: asText(row.digest),
  })
}

function optionsFrom(row: Fields): StorageOptions {
  const options: Record<string, number | string> = {}
  for (const [name, value] of Object.entries(row)) {
    if (COMMON_FIELDS.has(name) || value === null || value === undefined) continue
    if (typeof value === 'number' || typeof value === 'string') {
      options[name] = value
    }
    // Some releases return property strings as objects.
    else if (typeof value === 'object') {
      options[name] = formatPropertyString(Object.entries(value).map(([key, part]) => [key, String(part)]))
    }
  }

  return options
}
