import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {NAMED, type StorageAccess} from '../../domain/cluster/stalled.js'
import {parseStorageId} from '../../domain/device/disks.js'
import {dictionary} from '../../domain/dictionary.js'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {describeStorage} from '../../domain/storage/affinity.js'
import {allowsContent, isUnlisted} from '../../domain/storage/content.js'
import {isThick, type NodeStorage} from '../../domain/storage/storage.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {formatSize} from '../../domain/text/size.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {NodeStorageRepository, type StorageState, type Volume} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Service} from '../service.js'

/** The requirements that a new volume has of a storage. */
export interface SpaceNeed {
  readonly node: string
  readonly storage: string
  /** `images` for disks of VMs, `rootdir` for those of containers; any storage if absent. */
  readonly content?: string
  readonly bytes?: number
  /** True for a VM's disk that is no linked clone. Default: true if `content` is `images`. */
  readonly isFullVmDisk?: boolean
  /** Ignore the free space of a thin storage. */
  readonly overcommit?: boolean
}

const CONTENT_NOUNS = dictionary<string>({
  backup: 'backups',
  images: 'disks of VMs (images)',
  rootdir: 'disks of containers (rootdir)',
})

/** Checks whether a storage can hold a new volume. */
export class StorageCheck extends Service {
  private readonly storages = this.pve.repository(NodeStorageRepository)

  require(requirements: SpaceNeed): ResultAsync<StorageState, Failure> {
    const {content, node, storage: name} = requirements
    const listed =
      content === undefined ? this.storages.listIncluding(node, name) : this.storages.list(node, [content], [name])
    return this.steps(async function* () {
      const states = yield* listed
      const state = states.find(({enabled, storage}) => storage === name && enabled)
      if (state === undefined) return this.missing(requirements, states)

      const {bytes = 0, isFullVmDisk = content === 'images'} = requirements
      const shortage = await this.reservationShortage(state, node, isFullVmDisk ? bytes : 0)
      return shortage === undefined ? fits(state, requirements, states) : err(shortage)
    })
  }

  /**
   * Returns `no-capacity` if disks of VMs do not fit on ZFS without `sparse`, which reserves their full size. Volumes of
   * containers and linked clones reserve nothing. If the option cannot be read, the server decides.
   */
  async reservationShortage(state: StorageState, node: string, bytes: number): Promise<Failure | undefined> {
    const full = insufficientSpace(state, node, bytes)
    if (full === undefined || !state.active || !['zfs', 'zfspool'].includes(state.type)) return undefined

    const definitions = await this.pve.repository(StorageRepository).list().unwrapOr([])
    const definition = definitions.find(({storage}) => storage === state.storage)
    if (definition === undefined || Number(definition.options['sparse']) === 1) return undefined

    const hint =
      'ZFS without the option "sparse" reserves the full size. Use a smaller disk, free up space, or choose another storage'
    return {...full, hint}
  }

  /**
   * Like `require`, for a new or growing disk that nothing is written to yet. It takes no space on a thin storage, so a
   * size above the free space is only a warning there, and `overcommit` omits the warning.
   */
  requireForEmptyDisk(requirements: SpaceNeed): ResultAsync<{state: StorageState; warnings: string[]}, Failure> {
    const {bytes = 0, node, overcommit} = requirements
    return this.require({...requirements, overcommit: true}).map((state) => {
      const warning = overcommit === true ? undefined : overcommitWarning(state, node, bytes)
      return {state, warnings: warning === undefined ? [] : [warning]}
    })
  }

  volume(node: string, volume: string): ResultAsync<Volume, Failure> {
    const storage = parseStorageId(volume)
    if (storage === undefined) {
      return failAsync('usage', `invalid volume id "${volume}"`, {
        hint: 'Use STORAGE:NAME, e.g. local-lvm:vm-101-disk-1',
        details: {volume},
      })
    }

    return this.steps(async function* () {
      const {content} = yield* this.require({node, storage})
      const volumes = yield* this.storages.volumes(node, storage, {}, NAMED)

      const found = volumes.find((entry) => entry.volume === volume)
      if (found !== undefined) return ok(found)
      if (!isUnlisted(content, volume)) return err(unknownVolume(node, volume, volumes))
      return fail('refused', `cannot look up "${volume}": its content type is not enabled on storage "${storage}"`, {
        hint: prose`See: ${homelab`proxmox storage show ${storage}`}`,
        details: {reason: 'storage-content', storage, content},
      })
    })
  }

  /** The volumes of a guest on a storage. */
  volumesOf(node: string, storage: string, vmid: number, access?: StorageAccess): ResultAsync<Volume[], Failure> {
    return this.storages.volumes(node, storage, {vmid}, access)
  }

  private missing({content, node, storage}: SpaceNeed, states: readonly StorageState[]): ResultAsync<never, Failure> {
    return this.cluster
      .resources('storage')
      .map(({storages}) => storages)
      .orElse(() => okAsync([]))
      .andThen((all) => {
        const nodes = all
          .filter((nodeStorage) => nodeStorage.storage === storage && nodeStorage.node !== node)
          .map((nodeStorage) => nodeStorage.node)
        const hint = alternatives(states, content, node, all)
        if (nodes.length > 0) {
          return failAsync(
            'refused',
            `storage "${storage}" is not on node ${node}, only on ${nodes.sort().join(', ')}`,
            {
              hint,
              details: {reason: 'storage-not-on-node', storage, node, nodes},
            },
          )
        }

        if (states.some((storageState) => storageState.storage === storage)) {
          return failAsync('refused', `storage "${storage}" is disabled`, {
            hint: prose`To enable it: ${homelab`proxmox storage enable ${storage}`}. ${hint}`,
            details: {reason: 'storage-disabled', storage, node},
          })
        }

        const names = states.map((storageState) => storageState.storage)
        return failAsync('not-found', `storage "${storage}" not found on node ${node}, or not accessible`, {
          hint: prose`${didYouMean(storage, names)}${hint}`,
          details: {reason: 'storage-unknown', storage, node},
        })
      })
  }
}

function fits(
  state: StorageState,
  {bytes = 0, content, node, overcommit, storage}: SpaceNeed,
  states: readonly StorageState[],
): Result<StorageState, Failure> {
  if (!state.active) {
    return fail('refused', `storage "${storage}" is not active on node ${node}`, {
      hint: prose`Check the mount and its server. For the reason: ${homelab`proxmox storage show ${storage}`}`,
      details: {reason: 'storage-inactive', storage, node},
    })
  }

  if (content !== undefined && !allowsContent(state.content, content)) {
    const what = CONTENT_NOUNS[content] ?? content
    return fail('refused', `storage "${storage}" cannot hold ${what}, only ${state.content.join(', ') || 'nothing'}`, {
      hint: alternatives(states, content, node),
      details: {reason: 'storage-content', storage, content: state.content},
    })
  }

  const full = insufficientSpace(state, node, bytes, overcommit)
  return full === undefined ? ok(state) : err(full)
}

/** `no-capacity` if a new volume does not fit; `overcommit` allows it on a thin storage. */
export function insufficientSpace(
  {freeBytes: free, storage, type}: StorageState,
  node: string,
  bytes: number,
  overcommit = false,
): Failure | undefined {
  const thin = !isThick({type})
  if (free === undefined || bytes <= free || (overcommit && thin && free > 0)) return undefined
  return failure(
    'no-capacity',
    `storage "${storage}" has ${formatSize(free)} free on node ${node}, but ${formatSize(bytes)} are needed`,
    {
      hint:
        thin && free > 0
          ? 'Use a smaller disk, free up space, or choose another storage. To ignore the free space of a thin storage: --overcommit'
          : 'Use a smaller disk, free up space, or choose another storage',
      details: {reason: 'storage-full', storage, node, freeBytes: free, neededBytes: bytes},
    },
  )
}

/** Warns if new disks can grow by more bytes than a thin storage has free. */
export function overcommitWarning({freeBytes, storage}: StorageState, node: string, bytes: number): string | undefined {
  if (freeBytes === undefined || bytes <= freeBytes) return undefined

  const shortage = `storage "${storage}" has ${formatSize(freeBytes)} free on node ${node}, but the disk can grow by ${formatSize(bytes)}`
  return `${shortage}. If the storage fills up, all guests on it stop working`
}

function alternatives(
  states: readonly StorageState[],
  content: string | undefined,
  node: string,
  all: readonly NodeStorage[] = [],
): string {
  const suitable = states
    .filter(
      (storageState) =>
        storageState.enabled &&
        storageState.active &&
        (content === undefined || allowsContent(storageState.content, content)),
    )
    .sort((a, b) => naturalOrder(a.storage, b.storage))
    .map(({freeBytes, ...storageState}) => ({
      ...storageState,
      node,
      available: true,
      ...(freeBytes !== undefined && {totalBytes: freeBytes, usedBytes: 0}),
    }))
  return suitable.length === 0
    ? `Node ${node} has no suitable storage`
    : `Suitable storages on ${node}: ${suitable.map((storageState) => describeStorage(storageState, all)).join(', ')}`
}

function unknownVolume(node: string, volume: string, volumes: readonly Volume[]): Failure {
  const names = volumes.map((entry) => entry.volume)
  const list = homelab`proxmox storage content ${parseStorageId(volume) ?? 'STORAGE'} --node ${node}`
  return failure('not-found', `volume "${volume}" not found on node ${node}`, {
    hint: prose`${didYouMean(volume, names)}To list volumes: ${list}`,
    details: {reason: 'volume-unknown', volume, node},
  })
}
