import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {hasUploadMark} from '../../domain/backup/upload-mark.js'
import {mayHang, type StorageAccess} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {allowsContent, broadContentType, hasGuestVolumes, narrowestContent} from '../../domain/storage/content.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {asFlag, asGuestType, asNumber, asText, requestRows, type Fields} from '../reply.js'
import {StorageRepository} from './storages.js'
import {stalledFailure, VolumeApi} from './volume-api.js'

export interface StorageState extends Pick<StorageDefinition, 'content' | 'enabled' | 'shared' | 'storage' | 'type'> {
  /** True if the storage is mounted or reachable. */
  readonly active: boolean
  /** Set if the node was not asked. `active` is then a guess, and the usage figures are absent. */
  readonly isAssumed?: true
  /** Only for assumed states: true if the storage may be a network share. */
  readonly mayHang?: boolean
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
  /** Absent for an uploaded backup, which belongs to no guest of this cluster. */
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
   * The enabled storages with one of the content types; `GET /nodes/{node}/storage`. The node activates all of them,
   * even if one storage is named, so pass as few types as possible. A stalled node is asked only about guest disks, and
   * only if no share can hold them. Otherwise, the states are assumed.
   * @param including storages that are needed even if they are disabled or lack the content. If one is missing, the
   * assumed states of all other storages are added
   */
  list(
    node: string,
    content: readonly string[],
    including: readonly string[] = [],
  ): ResultAsync<StorageState[], Failure> {
    const send = () => this.#states(node, content)
    const ifStalled = () =>
      this.assumed(node).andThen((states) => {
        const selected = states.filter(
          (state) => state.enabled && content.some((type) => allowsContent(state.content, type)),
        )
        const isSafe = content.every((type) => hasGuestVolumes([type])) && !selected.some((state) => state.mayHang)
        return isSafe ? send() : ok(selected)
      })
    const listed = content.length === 0 ? okAsync([]) : this.guarded(node, undefined, {send, ifStalled})
    return listed.andThen((states: StorageState[]) => {
      const isListed = (name: string) => states.some(({storage}) => storage === name)
      if (including.every(isListed)) return ok(states)
      return this.assumed(node).map((all) => [...states, ...all.filter(({storage}) => !isListed(storage))])
    })
  }

  /** Like `list`, for a storage whose content types the caller does not know. */
  listIncluding(node: string, storage: string): ResultAsync<StorageState[], Failure> {
    return this.assumed(node).andThen((all) => {
      const content = all.find((state) => state.storage === storage)?.content ?? []
      return this.list(node, narrowestContent(content), [storage])
    })
  }

  /** All storages, including disabled ones. Fails with `unreachable` on a stalled node. Prefer `list`. */
  listAll(node: string): ResultAsync<StorageState[], Failure> {
    return this.guarded(node, undefined, {
      send: () => this.#states(node),
      ifStalled: () => stalledFailure(`list the storages of node ${node}`, node),
    })
  }

  /** The states that the configuration implies, which touches no storage: an enabled storage counts as active. */
  assumed(node: string): ResultAsync<StorageState[], Failure> {
    return new StorageRepository(this.connection).list().map((definitions) =>
      definitions.map((definition) => {
        const {content, enabled, nodes, shared, storage, type} = definition
        const isUsable = enabled && (nodes?.includes(node) ?? true)
        return {
          storage,
          type,
          content,
          enabled: isUsable,
          active: isUsable,
          shared,
          isAssumed: true,
          mayHang: mayHang(definition),
        }
      }),
    )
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
    access?: StorageAccess,
  ): ResultAsync<Volume[], Failure> {
    return this.content('volumes', node, storage, filter, access).map((rows) => rows.map((row) => volumeFrom(row)))
  }

  #states(node: string, content?: readonly string[]): ResultAsync<StorageState[], Failure> {
    return requestRows(`list the storages of node ${node}`, () =>
      this.api.nodes.$(node).storage.$get(defined({content: content?.join(',')})),
    ).map((rows) => rows.map((row) => stateFrom(row)))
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
    vmid: hasUploadMark(asText(row.notes)) ? undefined : asNumber(row.vmid),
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
