import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {ImageRef} from '../../domain/file/image.js'
import {choiceAmong, defaultFileStorage, type StorageChoice} from '../../domain/storage/choose.js'
import {enableContentHint} from '../../domain/storage/enable-content.js'
import {holdsFiles, type NodeStorage} from '../../domain/storage/storage.js'
import type {TaskReport} from '../../domain/task/task.js'
import {formatSize} from '../../domain/text/size.js'
import {DownloadRepository} from '../../repositories/storage/files.js'
import {FileTransfers} from '../file/arrival.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

export type ImageUrl = Extract<ImageRef, {kind: 'url'}>

/** A file from the web, and its location on a node's storage. */
export interface ImageFile {
  readonly node: string
  readonly storage: string
  readonly shared: boolean
  readonly volume: string
  /** True if the file is already on the storage, so that it is not downloaded. */
  readonly present: boolean
  readonly warning?: string
  readonly choice?: StorageChoice | undefined
}

type ImportStorage = NodeStorage & {readonly choice?: StorageChoice}

/** Cloud images on storages, and their download. */
export class ImageService extends Service {
  private readonly arrivals = this.pve.service(FileTransfers)
  private readonly downloads = this.pve.repository(DownloadRepository)

  /**
   * Checks whether a node already has the file. If the name contains no checksum, the sizes are compared.
   * Fails with `already-exists` if a different file has the same name.
   */
  async find(
    image: ImageUrl,
    node: string,
    {choice, shared, storage}: ImportStorage,
  ): Promise<Result<ImageFile, Failure>> {
    const volume = `${storage}:import/${image.file}`
    const place = {node, storage, shared, nodes: [node]}
    const listed = await this.arrivals.findExisting({content: 'import', name: image.file, place})
    if (listed.isErr()) return err(listed.error)

    const existing = listed.value
    const file = {node, storage, shared, volume, choice, present: existing !== undefined}
    if (existing === undefined || image.checksum !== undefined) return ok(file)

    const size = (await this.downloads.facts(node, image.url)).map(({sizeBytes}) => sizeBytes).unwrapOr(undefined)
    if (size === undefined || existing.sizeBytes === undefined) {
      return ok({...file, warning: `${volume} is used without checking that it matches ${image.url}`})
    }

    if (size === existing.sizeBytes) return ok(file)
    return fail(
      'already-exists',
      `${volume} differs from ${image.url}: ${formatSize(existing.sizeBytes)} instead of ${formatSize(size)}`,
      {
        hint: `Add --checksum, which gives the file its own name, or use the existing file with --image ${volume}`,
        details: {volume, sizeBytes: existing.sizeBytes, urlSizeBytes: size},
      },
    )
  }

  /** Downloads the file, unless it exists. */
  fetch(
    {checksum, file: name, url}: ImageUrl,
    {node, present, shared, storage, volume}: ImageFile,
    waitOptions: WaitOptions,
  ): ResultAsync<TaskReport | undefined, Failure> {
    if (present) return okAsync(undefined)

    waitOptions.onStep?.({text: `download ${volume} on ${node}`})
    const download = {url, filename: name, content: 'import' as const, ...defined({checksum})}
    const task = {type: 'download' as const, start: () => this.downloads.start(node, storage, download)}
    return this.arrivals
      .download({content: 'import', name, place: {node, storage, shared, nodes: [node]}, task}, waitOptions)
      .map((file) => file.task)
  }
}

/**
 * Chooses the storage on a node for downloaded images: the requested one, or `defaultFileStorage`. Fails with `refused`
 * if none is suitable.
 */
export function importStorage(
  node: string,
  storages: readonly NodeStorage[],
  named: string | undefined,
): Result<ImportStorage, Failure> {
  const suitable = storages.filter(
    (nodeStorage) => nodeStorage.node === node && nodeStorage.available && holdsFiles(nodeStorage, 'import'),
  )
  const allowed = named === undefined ? suitable : suitable.filter((nodeStorage) => nodeStorage.storage === named)
  const chosen = defaultFileStorage(allowed)
  if (chosen !== undefined) return ok({...chosen, choice: choiceAmong(chosen, allowed, '--image-storage')})

  const onNode = storages.filter((nodeStorage) => nodeStorage.node === node)
  const names = suitable.map((nodeStorage) => nodeStorage.storage)
  return fail(
    'refused',
    named === undefined
      ? `no storage on ${node} accepts images to import`
      : `storage ${named} on ${node} does not accept images to import`,
    {
      hint: names.length > 0 ? `Suitable storages: ${names.join(', ')}` : enableContentHint(onNode, 'import'),
      details: {node},
    },
  )
}
