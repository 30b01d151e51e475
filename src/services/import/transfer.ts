import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {Failure} from '../../domain/failure.js'
import {normalFileName} from '../../domain/file/file.js'
import type {Checksum} from '../../domain/file/image.js'
import {withSource} from '../../domain/file/source-name.js'
import {versionOf} from '../../domain/file/stored-download.js'
import type {ImportSource} from '../../domain/import/source.js'
import type {StorageNeed} from '../../domain/placement/new-guest.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import type {ByteSource} from '../../domain/text/bytes.js'
import {ReleaseGate} from '../access/release.js'
import {ImageService, importStorage, type ImageUrl} from '../create/image.js'
import {bestNode} from '../create/placement.js'
import {digestOf, hashedSource, unreadable} from '../file/hashed-source.js'
import {requireContent} from '../file/place.js'
import {FileUploadService} from '../file/upload.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {ImportSourceService} from './sources.js'

/** An OVA file that is not on a storage yet. */
export type RemoteOva = ImageUrl | LocalOva

interface LocalOva {
  readonly kind: 'file'
  /** File name, without folders. */
  readonly name: string
  readonly bytes: ByteSource
  readonly checksum?: Checksum | undefined
}

interface TransferTarget {
  readonly node?: string | undefined
  /** Storage for the file; undefined: choose one. */
  readonly imageStorage?: string | undefined
  /** Storage for the disks of the VM, which the node must have too. */
  readonly storage?: string | undefined
}

/** Where an OVA file is stored. */
export interface TransferPreview {
  /** `none`: the storage already has the file. */
  readonly action: 'download' | 'none' | 'upload'
  readonly volume: string
  readonly node: string
}

export type TransferPlan = Plan<TransferPreview, TaskResult>

/** Copies OVA files to a storage, because Proxmox VE can only import them from there. */
export class OvaTransferService extends Service {
  private readonly images = this.pve.service(ImageService)

  /**
   * Plans the upload or download. A file from an earlier attempt is used again.
   * @returns `not-supported` for an older release; the failures of `importStorage`, `ImageService.find` and `FileUploadService.plan`
   */
  plan(ova: RemoteOva, target: TransferTarget): ResultAsync<TransferPlan, Failure> {
    return this.steps(async function* () {
      yield* requireContent(this.pve.service(ReleaseGate), 'import')
      const named = ova.kind === 'url' ? ova : yield* hashed(ova)

      const [resources, {sources}] = yield* ResultAsync.combine([
        this.cluster.resources(undefined, 'all'),
        this.pve.service(ImportSourceService).list(target.node),
      ] as const)
      return this.planAmong(named, target, sources, resources)
    })
  }

  private async planAmong(
    ova: HashedOva | ImageUrl,
    target: TransferTarget,
    sources: readonly ImportSource[],
    resources: ClusterResources,
  ): Promise<Result<TransferPlan, Failure>> {
    const {imageStorage} = target
    const earlier = sources.find(
      ({kind, name, storage}) =>
        kind === 'ova' && versionOf(ova.file, {name}) !== undefined && (imageStorage ?? storage) === storage,
    )
    const chosen: Result<string, Failure> =
      earlier === undefined ? this.chooseNode(ova.file, target, resources) : ok(earlier.nodes[0] ?? '')
    const storage = chosen.andThen((node) => importStorage(node, resources.storages, earlier?.storage ?? imageStorage))
    if (storage.isErr()) return err(storage.error)
    if (ova.kind === 'url') return this.planDownload(ova, storage.value)
    return earlier === undefined
      ? this.planUpload(ova, storage.value)
      : ok(nothingToDo(earlier.volume, storage.value.node))
  }

  /** Chooses the node with the most free memory that has the storages, because the size of the VM is not known yet. */
  private chooseNode(name: string, target: TransferTarget, resources: ClusterResources): Result<string, Failure> {
    const {imageStorage, node, storage} = target
    const storagesOn = (candidate: string): StorageNeed[] | string => {
      const forFile = importStorage(candidate, resources.storages, imageStorage)
      if (forFile.isErr()) return forFile.error.message
      return storage === undefined ? [] : [{storage, content: 'images'}]
    }

    const request = {name, memoryBytes: 0, storagesOn, ...(node !== undefined && {node})}
    return bestNode(request, resources).map((place) => place.node)
  }

  private async planDownload(image: ImageUrl, storage: NodeStorage): Promise<Result<TransferPlan, Failure>> {
    const found = await this.images.find(image, storage.node, storage)
    return found.map((file) =>
      makePlan<TransferPreview, TaskResult>({
        preview: {action: file.present ? 'none' : 'download', volume: file.volume, node: file.node},
        changes: !file.present,
        warnings: file.warning === undefined ? [] : [file.warning],
        apply: (options) => this.images.fetch(image, file, options).map((task) => (task === undefined ? {} : {task})),
      }),
    )
  }

  private async planUpload(ova: HashedOva, {node, storage}: NodeStorage): Promise<Result<TransferPlan, Failure>> {
    const planned = await this.pve.service(FileUploadService).plan({
      content: 'import',
      name: ova.file,
      source: ova.bytes,
      checksum: ova.checksum,
      node,
      storage,
      verify: false,
      overwrite: false,
      ignoreSpace: false,
    })
    return planned.map((plan) => ({...plan, preview: {action: 'upload', volume: plan.preview.volume, node}}))
  }
}

interface HashedOva extends LocalOva {
  /** Name on the storage. It contains the checksum, so a file with this name has the same contents. */
  readonly file: string
}

/** Reads the whole file, and compares it with the user's checksum if there is one. */
function hashed(ova: LocalOva): ResultAsync<HashedOva, Failure> {
  const {bytes, name} = ova
  const checked = hashedSource(bytes, ova.checksum, name)
  const stem = normalFileName(name).replace(/\.ova$/i, '')
  return ResultAsync.fromPromise(digestOf(checked.source), (error) => checked.failure() ?? unreadable(name, error)).map(
    (checksum) => ({...ova, checksum, file: `${withSource(stem, checksum)}.ova`}),
  )
}

function nothingToDo(volume: string, node: string): TransferPlan {
  return makePlan({preview: {action: 'none', volume, node}, changes: false, apply: () => okAsync({})})
}
