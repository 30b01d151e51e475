import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {VolumeFile} from '../../domain/file/file.js'
import type {ImageRef} from '../../domain/file/image.js'
import {chooseVersion, uncheckedWarning, versionsOf} from '../../domain/file/stored-download.js'
import {choiceAmong, defaultFileStorage, type StorageChoice} from '../../domain/storage/choose.js'
import {enableContentHint} from '../../domain/storage/enable-content.js'
import {holdsFiles, type NodeStorage} from '../../domain/storage/storage.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {Prose} from '../../domain/text/advice.js'
import {DownloadRepository} from '../../repositories/storage/files.js'
import {FileTransfers} from '../file/arrival.js'
import {OutdatedFiles} from '../file/outdated.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

export type ImageUrl = Extract<ImageRef, {kind: 'url'}>

/** A file from the web, and its location on a node's storage. */
export interface ImageFile {
  readonly node: string
  readonly storage: string
  readonly shared: boolean
  readonly name: string
  readonly volume: string
  /** True if the file is already on the storage, so that it is not downloaded. */
  readonly present: boolean
  /** Older versions, which the download deletes. */
  readonly outdated: readonly VolumeFile[]
  readonly warning?: Prose | undefined
  readonly choice?: StorageChoice | undefined
}

type ImportStorage = NodeStorage & {readonly choice?: StorageChoice}

/** Cloud images on storages, and their download. */
export class ImageService extends Service {
  private readonly arrivals = this.pve.service(FileTransfers)
  private readonly downloads = this.pve.repository(DownloadRepository)

  /** Checks whether a node already has the file. If the name contains no checksum, the web server is asked. */
  async find(
    {checksum, file: plainName, url}: ImageUrl,
    node: string,
    {choice, shared, storage}: ImportStorage,
  ): Promise<Result<ImageFile, Failure>> {
    const listed = await this.arrivals.list('import', {node, storage, shared, nodes: [node]})
    if (listed.isErr()) return err(listed.error)

    const fileNamed = (name: string) => ({node, storage, shared, choice, name, volume: `${storage}:import/${name}`})
    const stored = versionsOf(plainName, listed.value)
    // A node reports only the size of a URL, so this machine asks for the rest.
    const isRaw = checksum === undefined && plainName.endsWith('.raw')
    const head = isRaw ? await this.pve.externalNetwork.images.head({location: url, stem: plainName}) : undefined
    const validator = head?.unwrapOr(undefined)?.validator
    if (validator === undefined && (stored.length === 0 || checksum !== undefined)) {
      return ok({...fileNamed(plainName), present: stored.length > 0, outdated: []})
    }

    const facts = validator === undefined ? await this.downloads.facts(node, url).unwrapOr(undefined) : undefined
    const published = {url, name: plainName, sizeBytes: facts?.sizeBytes, isCompressed: false, validator}
    const {current, name, warning} = chooseVersion(published, stored)
    const doubt =
      current && isRaw && validator === undefined ? uncheckedWarning(current, `no date for ${url}`) : undefined
    const present = current !== undefined
    return ok({...fileNamed(name), present, outdated: present ? [] : stored, warning: warning ?? doubt})
  }

  /** Downloads the file, unless it exists. */
  fetch(
    {checksum, url}: ImageUrl,
    {name, node, outdated, present, shared, storage, volume}: ImageFile,
    waitOptions: WaitOptions,
  ): ResultAsync<TaskReport | undefined, Failure> {
    if (present) return okAsync(undefined)

    waitOptions.onStep?.({text: `download ${volume} on ${node}`})
    const download = {url, filename: name, content: 'import' as const, ...defined({checksum})}
    const task = {type: 'download' as const, start: () => this.downloads.start(node, storage, download)}
    return this.arrivals
      .download({content: 'import', name, place: {node, storage, shared, nodes: [node]}, task}, waitOptions)
      .map(async (file) => {
        await this.pve.service(OutdatedFiles).delete('import', outdated, waitOptions)
        return file.task
      })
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
