import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {fileLabel, storedName, type FileContent} from '../../domain/file/file.js'
import type {Checksum} from '../../domain/file/image.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {ByteSource} from '../../domain/text/bytes.js'
import {formatSize} from '../../domain/text/size.js'
import {awakeTime} from '../../domain/time/clock.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {VolumeFileRepository} from '../../repositories/storage/files.js'
import type {Volume} from '../../repositories/storage/node-storages.js'
import {ReleaseGate} from '../access/release.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {findLostTask} from '../operation/repeat.js'
import {Service} from '../service.js'
import {FileTransfers, volumeId, type TransferredFile, type FileTransfer} from './arrival.js'
import {fileFrom} from './files.js'
import {digestOf, hashedSource, unreadable} from './hashed-source.js'
import {namedStorage, rankFileStorages, requireContent, type PlacementRequest} from './place.js'
import {transferProgress} from './progress.js'

export interface UploadRequest extends PlacementRequest {
  readonly content: FileContent
  /** The name of the local file, or the one to store it under. */
  readonly name: string
  readonly source: ByteSource
  readonly checksum?: Checksum | undefined
  /** Read the source twice, so that the server can compare a checksum. */
  readonly verify: boolean
  /** Replace a file with the same name. */
  readonly overwrite: boolean
  readonly ignoreSpace: boolean
  /** Accept an existing file with this name, unless its size is known to differ. */
  readonly keepExisting?: boolean | undefined
}

/** An upload as `--dry-run` prints it. */
export interface UploadPreview {
  readonly volume: string
  readonly storage: string
  readonly node: string
  readonly sizeBytes: number
  /** The node that receives the file first. */
  readonly receiver?: string
  /** True if the upload replaces a file with the same name. */
  readonly replaces: boolean
  /** Set if an existing file is kept. */
  readonly changes?: false
  /** Set if the storage was chosen from several. */
  readonly chosen?: boolean
}

export interface UploadedFile extends TransferredFile {
  readonly replaced: boolean
  /** `verified` means that the server checked the checksum. */
  readonly checksum?: Checksum & {readonly verified: boolean}
}

interface Upload extends FileTransfer {
  readonly sizeBytes: number
  readonly checksum?: Checksum | undefined
  readonly receiver?: string | undefined
  readonly source: ByteSource
  readonly verify: boolean
}

const PRIVILEGE = 'Datastore.AllocateTemplate'
const TARGET_LINE = /^target file: /

/** Uploads local files to storages. */
export class FileUploadService extends Service {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly access = this.pve.repository(AccessRepository)
  private readonly files = this.pve.repository(VolumeFileRepository)
  private readonly arrivals = this.pve.service(FileTransfers)
  private readonly releases = this.pve.service(ReleaseGate)

  /** Chooses the storage, and refuses what the server would refuse only after the upload, or not at all. */
  async plan(request: UploadRequest): Promise<Result<Plan<UploadPreview, UploadedFile>, Failure>> {
    const {checksum, content, source, verify} = request
    const {sizeBytes} = source
    const name = storedName(content, request.name)
    if (name.isErr()) return err(name.error)
    if (sizeBytes === 0) return err(isEmpty(name.value))

    const supported = await requireContent(this.releases, content)
    if (supported.isErr()) return err(supported.error)

    const resources = await this.cluster.resources(undefined, namedStorage(request))
    if (resources.isErr()) return err(resources.error)

    const entrances = await this.files.uploadEndpoints()
    if (entrances.isErr()) return err(entrances.error)

    const {answering, reachable} = entrances.value
    // Prefer nodes that are directly reachable. Any other node receives the file through a second node.
    const places = rankFileStorages(content, resources.value, request, [
      ...(answering ? [answering] : []),
      ...reachable,
    ])
    if (places.isErr()) return err(places.error)

    const place = await this.arrivals.choosePlace(content, name.value, places.value)
    const {node, storage} = place
    const receiver = reachable.includes(node) ? node : answering
    const upload = {content, place, name: name.value, sizeBytes, checksum, receiver, source, verify}
    const existing = await this.arrivals.findExisting(upload)
    if (existing.isErr()) return err(existing.error)

    const before = existing.value
    if (request.keepExisting === true && before?.sizeBytes === sizeBytes) {
      const preview: UploadPreview = {volume: before.volume, storage, node, sizeBytes, replaces: false, changes: false}
      const kept: UploadedFile = {...fileFrom(before, place), changed: false, replaced: false}
      return ok(makePlan({preview, changes: false, apply: () => okAsync(kept)}))
    }

    const refusal =
      (before !== undefined && !request.overwrite ? alreadyExists(upload, before) : undefined) ??
      (await this.forbidden(upload)) ??
      (request.ignoreSpace ? undefined : await this.checkFreeSpace({...upload, before}))
    if (refusal !== undefined) return err(refusal)
    return ok(
      makePlan({
        preview: {
          volume: volumeId(content, place, name.value),
          storage,
          node,
          sizeBytes,
          ...defined({receiver}),
          replaces: before !== undefined,
          ...(places.value.length > 1 && {chosen: true}),
        },
        apply: (options) => new ResultAsync(this.send({...upload, before}, options)),
      }),
    )
  }

  /**
   * Sends the file, and retries if no data arrived. After a failure nothing is stored, unless the message says
   * otherwise.
   */
  private async send(upload: Upload, options: ApplyOptions): Promise<Result<UploadedFile, Failure>> {
    const sent = await this.sendOnce(upload, options)
    const isLost = sent.isErr() && sent.error.kind === 'outcome-unknown' && sent.error.upid === undefined
    return isLost && upload.source.repeatable === true ? this.sendOnce(upload, options) : sent
  }

  private async sendOnce(upload: Upload, options: ApplyOptions): Promise<Result<UploadedFile, Failure>> {
    const {before, content, name, place, receiver = place.node, source, verify} = upload
    const {node, storage} = place
    const expected = upload.checksum === undefined && verify ? await digestFor(upload) : ok(upload.checksum)
    if (expected.isErr()) return err(expected.error)

    const checksum = expected.value
    const hashed = hashedSource(source, checksum, name)
    const sinceMs = this.clock.now()
    const leftMs = options.deadline - awakeTime(this.clock)
    const sent = await this.files.upload(
      {node, storage, content, name, source: hashed.source, through: receiver, ...defined({checksum})},
      {signal: options.signal, onSent: transferProgress(`upload ${name}`, upload.sizeBytes, options, this.clock)},
    )
    // Restart the timeout, so that the upload time does not count against the task.
    const later = {...options, deadline: awakeTime(this.clock) + leftMs}
    const found = sent.isErr() ? await this.recovered(upload, hashed.failure() ?? sent.error, sinceMs, later) : sent
    if (found.isErr()) return err(found.error)

    const arrived =
      typeof found.value === 'string' ? await this.arrivals.finish(upload, found.value, later) : ok(found.value)
    const digest = hashed.digest()
    return arrived.map((file) => ({
      ...file,
      replaced: before !== undefined,
      ...(digest !== undefined && {
        checksum: {...digest, verified: checksum !== undefined && file.task !== undefined},
      }),
    }))
  }

  /** Finds the task, or the file itself, if the response was lost after everything was sent. */
  private async recovered(
    upload: Upload,
    failed: Failure,
    sinceMs: number,
    options: ApplyOptions,
  ): Promise<Result<TransferredFile | string, Failure>> {
    if (failed.kind === 'interrupted' && failed.details?.sent === false) {
      return err({...failed, message: `${failed.message}. Nothing was stored`})
    }

    if (failed.kind !== 'outcome-unknown') return err(failed)

    const {before, name, place, receiver = place.node, sizeBytes} = upload
    const isOurs = async (log: readonly string[], task: TaskSummary): Promise<boolean> =>
      (await this.targetLines(log, task, options)).some((line) => line.endsWith(`/${name}`))
    const nodes = [...new Set([receiver, place.node])]
    const found = await Promise.all(
      nodes.map((node) => findLostTask(this.pve, {node, type: 'imgcopy', isOurs}, sinceMs, options.signal)),
    )
    const upid = found.find((taskId) => taskId !== undefined)
    if (upid !== undefined) return ok(upid)

    const existing = (await this.arrivals.findExisting(upload)).unwrapOr(undefined)
    if (existing?.sizeBytes === sizeBytes && existing.createdAt !== before?.createdAt) {
      return ok({...fileFrom(existing, place), changed: true})
    }

    return err({
      ...failed,
      message: `${failed.message}. Neither its task nor the file was found, so most likely nothing was stored`,
      hint: prose`Check the tasks of ${nodes.join(' and ')}: ${homelab`proxmox task list --node ${nodes[0]!}`}. Then upload the file again`,
    })
  }

  /** Returns the log lines that name the target file. Waits for them while the task is running. */
  private async targetLines(log: readonly string[], task: TaskSummary, {signal}: ApplyOptions): Promise<string[]> {
    const upid = parseUpid(task.upid)
    let lines = log
    let running = task.state === 'running'
    while (upid !== undefined && running && !lines.some((line) => TARGET_LINE.test(line)) && signal?.aborted !== true) {
      await this.clock.sleep(1000, signal)
      running = (await this.taskList.status(upid)).map((status) => status.running).unwrapOr(false)
      lines = (await this.taskList.log(upid)).unwrapOr([])
    }

    return lines.filter((line) => TARGET_LINE.test(line))
  }

  /** Checks the upload privilege in advance, because the server checks it only after receiving the file. */
  private async forbidden({place}: Upload): Promise<Failure | undefined> {
    const path = `/storage/${place.storage}`
    const paths = await this.access.permissions(path)
    const privileges = paths.map((all) => all[path]).unwrapOr(undefined)
    if (paths.isErr() || (typeof privileges === 'object' && privileges !== null && PRIVILEGE in privileges)) {
      return undefined
    }

    return failure('permission', `you are not allowed to upload files to storage ${place.storage}`, {
      hint: `This needs the privilege ${PRIVILEGE} on ${path}. A token with privilege separation needs it in addition to its user`,
      details: {reason: 'privilege-missing', path, privileges: [PRIVILEGE]},
    })
  }

  /** Checks the free space on the storage, and on the receiving node, which buffers the file first. */
  private async checkFreeSpace({before, content, place, receiver, sizeBytes}: Upload): Promise<Failure | undefined> {
    const storage = await this.arrivals.checkFreeSpace(content, place, sizeBytes - (before?.sizeBytes ?? 0))
    if (storage.isErr()) return storage.error

    const root = receiver === undefined ? undefined : (await this.nodes.rootSpace(receiver)).unwrapOr(undefined)
    if (root?.freeBytes === undefined || receiver === undefined) return undefined

    // A directory on the node's own file system reports the same total.
    const isSame = receiver === place.node && storage.value?.totalBytes === root.totalBytes
    const neededBytes = isSame ? 2 * sizeBytes : sizeBytes
    if (root.freeBytes >= neededBytes) return undefined
    return failure(
      'no-capacity',
      `node ${receiver} has ${formatSize(root.freeBytes)} free on its root file system, but the upload needs ${formatSize(neededBytes)}${isSame ? ' (twice the size of the file)' : ' in /var/tmp'}`,
      {
        hint: 'Free up space, let the node download the file instead, or use --ignore-space if /var/tmp is a separate file system',
        details: {reason: 'node-full', node: receiver, freeBytes: root.freeBytes, neededBytes},
      },
    )
  }
}

async function digestFor({name, source}: Upload): Promise<Result<Checksum, Failure>> {
  try {
    return ok(await digestOf(source))
  } catch (error) {
    return err(unreadable(name, error))
  }
}

function alreadyExists({content, name, place}: FileTransfer, {createdAt, sizeBytes}: Volume): Failure {
  const volume = volumeId(content, place, name)
  const size = sizeBytes === undefined ? '' : ` (${formatSize(sizeBytes)})`
  return failure('already-exists', `${fileLabel({...place, volume})} already exists${size}`, {
    hint: 'Choose another name with --name, or replace the file with --force',
    details: {volume, ...defined({sizeBytes, createdAt})},
  })
}

/** The failure for an empty file, which usually means that the program feeding the pipe failed. */
function isEmpty(name: string): Failure {
  return failure('refused', `${name} is empty`, {
    hint: 'Check the file, or the program whose output is piped to this command',
    details: {reason: 'source-empty', name},
  })
}
