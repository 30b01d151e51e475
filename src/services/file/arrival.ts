import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {NAMED} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, fileLabel, type FileContent, type VolumeFile} from '../../domain/file/file.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {NodeStorageRepository, type StorageState, type Volume} from '../../repositories/storage/node-storages.js'
import type {ApplyOptions} from '../operation/plan.js'
import {startTask} from '../operation/repeat.js'
import {isTaskStillRunning} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {insufficientSpace} from '../storage/check.js'
import {TaskService} from '../task/tasks.js'
import {fileFrom} from './files.js'
import type {FilePlace, FilePlaces} from './place.js'

/** A file that is being copied to a storage. */
export interface FileTransfer {
  readonly content: FileContent
  readonly place: FilePlace
  /** Name of the stored file. */
  readonly name: string
  /** The expected size, if it is known. */
  readonly sizeBytes?: number | undefined
  /** An existing file with the same name. */
  readonly before?: Volume | undefined
}

/** A file that a node downloads itself. */
export interface Download extends FileTransfer {
  readonly task: {
    /** The task; its ID is the name of the file. */
    readonly type: 'download' | 'ociregistrypull'
    readonly start: () => ResultAsync<string, Failure>
  }
}

/** A file on its storage. If the command did not wait, there is only `upid`. */
export interface TransferredFile extends VolumeFile {
  readonly changed: boolean
  readonly task?: TaskReport
  readonly upid?: string
}

/** Copies files to storages and checks that they are there afterwards. */
export class FileTransfers extends Service {
  private readonly storages = this.pve.repository(NodeStorageRepository)
  private readonly tasks = this.pve.service(TaskService)
  private readonly downloads = new Map<string, Promise<Result<TransferredFile, Failure>>>()

  /** The best storage that already has the file, so that a repeated command makes no second copy; or else the best one. */
  async choosePlace(content: FileContent, name: string, places: FilePlaces): Promise<FilePlace> {
    if (places.length === 1) return places[0]

    // A storage that cannot be listed must not prevent the use of another.
    const existing = await Promise.all(
      places.map((place) => this.findExisting({content, name, place}).unwrapOr(undefined)),
    )
    return places.find((_, index) => existing[index] !== undefined) ?? places[0]
  }

  /** The files of one kind on the storage. */
  list(content: FileContent, place: FilePlace): ResultAsync<VolumeFile[], Failure> {
    return this.storages
      .volumes(place.node, place.storage, {content}, NAMED)
      .map((volumes) => volumes.map((volume) => fileFrom(volume, place)))
  }

  /** The file with that name on the storage. */
  findExisting({content, name, place}: FileTransfer): ResultAsync<Volume | undefined, Failure> {
    const volume = volumeId(content, place, name)
    return this.storages
      .volumes(place.node, place.storage, {content}, NAMED)
      .map((volumes) => volumes.find((entry) => entry.volume === volume))
  }

  /** State of the storage; `no-capacity` if the file does not fit. */
  checkFreeSpace(
    content: FileTransfer['content'],
    {node, storage}: FilePlace,
    neededBytes: number,
  ): ResultAsync<StorageState | undefined, Failure> {
    return this.storages.list(node, [content]).andThen((listed) => {
      const state = listed.find((storageState) => storageState.storage === storage)
      const full = state && insufficientSpace(state, node, neededBytes)
      return full ? err({...full, hint: 'Free up space, or choose another storage with --storage'}) : ok(state)
    })
  }

  /**
   * Makes a node download a file, and waits for it. Guests of one command that need the same file share the download.
   */
  download(download: Download, options: ApplyOptions): ResultAsync<TransferredFile, Failure> {
    const {content, name, place} = download
    const key = `${place.shared ? '' : place.node} ${volumeId(content, place, name)}`
    const running = this.downloads.get(key) ?? this.runDownload(download, options)
    this.downloads.set(key, running)
    return new ResultAsync(running)
  }

  /** Waits for the task, and checks that the file is there with the right size. */
  async finish(arrival: FileTransfer, upid: string, options: ApplyOptions): Promise<Result<TransferredFile, Failure>> {
    const {content, name, place} = arrival
    const volume = volumeId(content, place, name)
    const label = fileLabel({...place, volume})
    if (options.detach === true) return ok({...fileFrom({volume, content}, place), changed: true, upid})

    const task = await this.tasks.waitOk(upid, `transfer of ${label}`, options)
    if (task.isErr()) return err(await this.withRemains(arrival, task.error))

    const now = await this.findExisting(arrival)
    if (now.isErr()) return err({...now.error, upid})
    if (now.value === undefined) {
      return fail('task-failed', `the task ended with OK, but ${label} does not exist`, {upid})
    }

    return checkSize(arrival, now.value, upid).map((stored) => ({
      ...fileFrom(stored, place),
      changed: true,
      task: task.value,
    }))
  }

  private async runDownload(download: Download, options: ApplyOptions): Promise<Result<TransferredFile, Failure>> {
    const {name, place, task} = download
    const isOurs = (_log: readonly string[], {id}: {readonly id?: string}) => id === name || decoded(id) === name
    const sent = await startTask(this.pve, {node: place.node, type: task.type, isOurs}, task.start, options)
    const arrived = sent.isErr() ? err(sent.error) : await this.finish(download, sent.value, options)
    if (arrived.isOk() || isTaskStillRunning(arrived.error)) return arrived

    // A node only stores complete downloads, so an existing file means that another client downloaded it first.
    const now = (await this.findExisting(download)).unwrapOr(undefined)
    return now === undefined || checkSize(download, now).isErr()
      ? arrived
      : ok({...fileFrom(now, place), changed: false})
  }

  /** Adds a cleanup hint to the failure if the upload left a partial file. */
  private async withRemains(arrival: FileTransfer, failed: Failure): Promise<Failure> {
    const now = isTaskStillRunning(failed) ? undefined : (await this.findExisting(arrival)).unwrapOr(undefined)
    const {before} = arrival
    if (now === undefined || (before?.sizeBytes === now.sizeBytes && before?.createdAt === now.createdAt)) return failed

    const remains = prose`${now.volume} is incomplete. To delete it: ${deleteCommand(arrival)}`
    return {
      ...failed,
      hint: sentences(remains, failed.hint),
      details: {...failed.details, remains: now.volume},
    }
  }
}

/** Fails if the stored file has an unexpected size, even if its task succeeded. */
function checkSize(arrival: FileTransfer, stored: Volume, upid?: string): Result<Volume, Failure> {
  const {place, sizeBytes} = arrival
  if (sizeBytes === undefined || stored.sizeBytes === undefined || stored.sizeBytes === sizeBytes) return ok(stored)

  const label = fileLabel({...place, volume: stored.volume})
  return fail('task-failed', `${label} has ${stored.sizeBytes} bytes instead of ${sizeBytes}`, {
    hint: prose`To delete it: ${deleteCommand(arrival)}`,
    ...defined({upid}),
    details: {reason: 'size-differs', volume: stored.volume, sizeBytes: stored.sizeBytes, wantedBytes: sizeBytes},
  })
}

export function deleteCommand({content, name, place}: FileTransfer): Prose {
  return homelab`proxmox ${FILE_KINDS[content].topic} delete ${name} --storage ${place.storage}`
}

export function volumeId(content: FileContent, {storage}: Pick<FilePlace, 'storage'>, name: string): string {
  return `${storage}:${content}/${name}`
}

/** The server percent-encodes text in a UPID. */
function decoded(id: string | undefined): string | undefined {
  return id?.replaceAll(/%([\dA-Fa-f]{2})/g, (_, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)))
}
