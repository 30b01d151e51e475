import type {StorageDefinition} from '../../domain/storage/definition.js'
import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {VolumeApi} from './volume-api.js'
import {asFlag, asGuestType, asNumber, asText, requestRows, type Fields} from '../reply.js'
import {broadContentType} from '../../domain/storage/content.js'

export interface StorageState extends Pick<StorageDefinition, 'content' | 'enabled' | 'shared' | 'storage' | 'type'> {
  /** True if the storage is mounted or reachable. */
  readonly active: boolean
  readonly totalBytes?: number
  readonly usedBytes?: number
  /** Available space, which can be less than the total minus the used space. */
  readonly freeBytes?: number
}

export interface Volume {
  readonly volume: string
  /** `images`, `rootdir`, `iso`, `import`, … */
  readonly content: string
  readonly format?: string
  readonly sizeBytes?: number
  /** Only known for directories, not for LVM, ZFS and backup servers. */
  readonly usedBytes?: number
  readonly vmid?: number
  readonly guestType?: 'lxc' | 'qemu'
  /** ISO 8601 UTC. */
  readonly createdAt?: string
  /** The volume that a linked clone is based on. */
  readonly parent?: string
  readonly notes?: string
  readonly protected?: true
  /** `ok`, `failed`, …; backup servers only. */
  readonly verification?: string
  readonly encrypted?: true
}

/** The storages of a node and their contents: `/nodes/{node}/storage/…`. */
export class NodeStorageRepository extends VolumeApi {
  /**
   * `GET /nodes/{node}/storage`. The node tries to activate inactive storages.
   */
  list(node: string, filter: {readonly storage?: string} = {}): ResultAsync<StorageState[], Failure> {
    return requestRows(
      filter.storage === undefined
        ? `list the storages of node ${node}`
        : `read the state of storage ${filter.storage} on node ${node}`,
      () => this.api.nodes.$(node).storage.$get(defined({...filter})),
    ).map((rows) => rows.map((row) => stateFrom(row)))
  }

  /** Usage in the last month, without gaps; `GET /nodes/{node}/storage/{storage}/rrddata`. */
  history(node: string, storage: string): ResultAsync<{time: number; usedBytes: number}[], Failure> {
    return requestRows(`read the history of storage ${storage} on node ${node}`, () =>
      this.api.nodes.$(node).storage.$(storage).rrddata.$get({timeframe: 'month', cf: 'AVERAGE'}),
    ).map((rows) =>
      rows.flatMap((row) => {
        const [time, usedBytes] = [asNumber(row.time), asNumber(row.used)]
        return time === undefined || usedBytes === undefined ? [] : [{time, usedBytes}]
      }),
    )
  }

  volumes(
    node: string,
    storage: string,
    filter: {readonly vmid?: number; readonly content?: string} = {},
  ): ResultAsync<Volume[], Failure> {
    return this.content('volumes', node, storage, filter).map((rows) => rows.map((row) => volumeFrom(row)))
  }
}

function stateFrom(row: Fields): StorageState {
  return defined({
    storage: asText(row.storage) ?? '',
    type: asText(row.type) ?? '',
    content: (asText(row.content) ?? '').split(',').filter((kind) => kind !== ''),
    // Some releases omit these two flags when they are true.
    enabled: row.enabled === undefined || asFlag(row.enabled),
    active: row.active === undefined || asFlag(row.active),
    shared: asFlag(row.shared),
    totalBytes: asNumber(row.total),
    usedBytes: asNumber(row.used),
    freeBytes: asNumber(row.avail),
  })
}

function volumeFrom(row: Fields): Volume {
  return defined({
    volume: asText(row.volid) ?? '',
    content: broadContentType(asText(row.content) ?? ''),
    format: asText(row.format),
    sizeBytes: asNumber(row.size),
    usedBytes: asNumber(row.used),
    vmid: asNumber(row.vmid),
    guestType: asGuestType(row.subtype),
    createdAt: timeFrom(row.ctime),
    parent: asText(row.parent),
    notes: asText(row.notes),
    protected: asFlag(row.protected) ? (true as const) : undefined,
    verification: verificationFrom(row.verification),
    // The fingerprint of the encryption key, or 1.
    encrypted: asText(row.encrypted) === undefined || row.encrypted === 0 ? undefined : (true as const),
  })
}

/** Converts seconds since 1970 to ISO 8601. Storages report 0 if they do not know the time. */
function timeFrom(value: unknown): string | undefined {
  const seconds = asNumber(value)
  return seconds === undefined || seconds <= 0 ? undefined : new Date(seconds * 1000).toISOString()
}

function verificationFrom(value: unknown): string | undefined {
  return typeof value === 'object' && value !== null ? asText((value as Fields).state) : undefined
}
