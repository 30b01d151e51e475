import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {isSpared, NAMED} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {
  FILE_KINDS,
  fileLabel,
  findFilesByName,
  readFileVolume,
  type FileContent,
  type VolumeFile,
} from '../../domain/file/file.js'
import {guestLabel} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {VolumeFileRepository} from '../../repositories/storage/files.js'
import {NodeStorageRepository, type Volume} from '../../repositories/storage/node-storages.js'
import {VolumeUseService, type VolumeUse, type VolumeUser} from '../guest/volume-use.js'
import {fanOut} from '../operation/fan-out.js'
import {NodeLimit} from '../operation/node-limit.js'
import {makePlan, type ApplyOptions, type Plan, type TaskResult} from '../operation/plan.js'
import {retryIfLost} from '../operation/repeat.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {
  namedStorage,
  nodesOf,
  storagesForContent,
  checkNodeAndStorage,
  unlistableStorages,
  type PlacementRequest,
  type UnavailableStorage,
} from './place.js'

/** Maximum number of parallel requests to all nodes. */
const PARALLEL = 16

interface FileList {
  readonly files: readonly VolumeFile[]
  /** Storages that could not be read. */
  readonly unread: readonly Failure[]
  /** Storages that are not available. */
  readonly unseen: readonly UnavailableStorage[]
}

export interface ShownFile extends VolumeFile {
  /** Path on the nodes. */
  readonly path?: string
  /** Size of a disk that is created from it. */
  readonly virtualSizeBytes?: number
  readonly usedBy: readonly VolumeUser[]
}

/** A file to delete, as `--dry-run` prints it. */
export type FilePreview = Pick<VolumeFile, 'name' | 'nodes' | 'storage' | 'volume'>

export interface DeletedFile extends FilePreview, TaskResult {
  readonly changed: true
}

/** Lists and deletes ISO images, images to import and container templates. */
export class VolumeFileService extends Service {
  private readonly storages = this.pve.repository(NodeStorageRepository)
  private readonly files = this.pve.repository(VolumeFileRepository)
  private readonly volumeUse = this.pve.service(VolumeUseService)
  private readonly tasks = this.pve.service(TaskService)
  private readonly limit = new NodeLimit()

  /** The files of one kind on all storages. */
  list(content: FileContent, request: PlacementRequest): ResultAsync<FileList, Failure> {
    return this.cluster
      .resources(undefined, namedStorage(request))
      .andThen((resources) => new ResultAsync(this.listIn(content, resources, request)))
      .map(({files, ...rest}) => ({files: [...files].sort(byName), ...rest}))
  }

  /** The file with that name or volume ID. */
  async find(content: FileContent, desired: string, request: PlacementRequest): Promise<Result<VolumeFile, Failure>> {
    const kind = FILE_KINDS[content]
    const named = readFileVolume(desired)
    if (named !== undefined && named.content !== content) {
      return fail('usage', `"${desired}" is not in the content type ${content}`, {
        hint: `Volume ids of ${kind.plural} look like STORAGE:${content}/NAME`,
      })
    }

    const listed = await this.list(content, {...request, storage: request.storage ?? named?.storage})
    if (listed.isErr()) return err(listed.error)

    const {files, unread, unseen} = listed.value
    const [only, another] = findFilesByName(files, desired)
    if (only !== undefined && another === undefined) return ok(only)
    if (only === undefined) {
      return err(unread[0] ?? {...notFound(content, desired, files), isDefinite: unseen.length === 0})
    }

    const found = findFilesByName(files, desired)
    return fail(
      'ambiguous-name',
      `"${desired}" exists on ${found.length} storages: ${found.map((file) => fileLabel(file)).join(', ')}`,
      {
        hint: 'Choose one with --storage or --node',
        details: {candidates: found.map(({volume, nodes}) => ({volume, nodes}))},
      },
    )
  }

  async show(content: FileContent, desired: string, request: PlacementRequest): Promise<Result<ShownFile, Failure>> {
    const found = await this.find(content, desired, request)
    if (found.isErr()) return err(found.error)

    const file = found.value
    const facts = await this.files.facts(file.nodes[0] ?? '', file.storage, file.volume)
    if (facts.isErr()) return err(facts.error)

    const {path, sizeBytes} = facts.value
    const shown = {
      ...file,
      ...(path !== undefined && {path}),
      // For an import image, the server returns the virtual size of the disk, not the file size.
      ...(content === 'import' && sizeBytes !== undefined && {virtualSizeBytes: sizeBytes}),
    }
    return (await this.use(content, file)).map(({users}) => ({...shown, usedBy: users}))
  }

  /** Finds the VMs that have the file in a drive. Containers do not need their template after creation. */
  async use(content: FileContent, file: VolumeFile): Promise<Result<VolumeUse, Failure>> {
    if (content === 'vztmpl') return ok({users: [], unknown: []})

    const resources = await this.cluster.resources('vm')
    if (resources.isErr()) return err(resources.error)

    const near = resources.value.guests.filter(({node, type}) => type === 'qemu' && file.nodes.includes(node))
    return ok(await this.volumeUse.find(near, () => [file.volume]))
  }

  /** Plans the deletion of a file; refuses one that a guest uses, unless `force`. */
  async planDeletion(
    content: FileContent,
    desired: string,
    {force, ...request}: PlacementRequest & {readonly force: boolean},
  ): Promise<Result<Plan<FilePreview, DeletedFile>, Failure>> {
    const found = await this.find(content, desired, request)
    const use = found.isErr() || force ? undefined : await this.use(content, found.value)
    if (use?.isErr() === true) return err(use.error)
    return found.andThen((file) => {
      const obstacle = use?.isOk() === true ? obstacleOf(file, use.value) : undefined
      if (obstacle !== undefined) return err(obstacle)

      const {name, nodes, storage, volume} = file
      return ok(
        makePlan({
          preview: {volume, name, storage, nodes},
          destructive: true,
          apply: (options) => new ResultAsync(this.delete(content, file, options)),
        }),
      )
    })
  }

  /** Deletes a file and checks that it is gone, because the task reports success either way. */
  async delete(content: FileContent, file: VolumeFile, options: ApplyOptions): Promise<Result<DeletedFile, Failure>> {
    const {name, nodes, storage, volume} = file
    const [node = ''] = nodes
    const deleted = {volume, name, storage, nodes, changed: true} as const
    const isGone = () =>
      this.storages
        .volumes(node, storage, {content}, NAMED)
        .map((volumes) => !volumes.some((entry) => entry.volume === volume))
    const sent = await retryIfLost(() => this.files.delete(node, storage, volume))
    if (sent.isErr()) {
      const gone = sent.error.kind === 'outcome-unknown' && (await isGone()).unwrapOr(false)
      return gone ? ok(deleted) : err(sent.error)
    }

    const upid = sent.value
    if (options.detach === true && upid !== undefined) return ok({...deleted, upid})

    const what = `deletion of ${fileLabel(file)}`
    const task = upid === undefined ? ok(undefined) : await this.tasks.waitOk(upid, what, options)
    if (task.isErr()) return err(task.error)
    return (await isGone()).andThen((gone) =>
      gone
        ? ok({...deleted, ...defined({task: task.value})})
        : fail('task-failed', `${fileLabel(file)} still exists after its deletion`, {
            ...defined({upid}),
            details: {volume, nodes},
          }),
    )
  }

  /** Like `list`, in the order of the storages. A shared storage is read only once. */
  async listIn(
    content: FileContent,
    resources: ClusterResources,
    request: PlacementRequest,
  ): Promise<Result<FileList, Failure>> {
    const unknown = checkNodeAndStorage(resources, request)
    if (unknown !== undefined) return err(unknown)

    // A share is listed through a node that is not stalled, if there is one.
    const suitable = storagesForContent(content, resources, request).sort(
      (a, b) => Number(isSpared(resources, a)) - Number(isSpared(resources, b)),
    )
    const requested = suitable.filter(
      (nodeStorage) =>
        !nodeStorage.shared ||
        suitable.find(({shared, storage}) => shared && storage === nodeStorage.storage) === nodeStorage,
    )
    const isNamed = request.storage !== undefined
    const {limit, storages} = this
    const done = await fanOut(
      requested,
      (nodeStorage) => `${nodeStorage.storage} on ${nodeStorage.node}`,
      (nodeStorage) =>
        limit.run(nodeStorage.node, async () =>
          storages.volumes(nodeStorage.node, nodeStorage.storage, {content}, {isNamed}),
        ),
      {parallel: PARALLEL},
    )
    const unread = done.flatMap((result) => (result.ok ? [] : [result.error]))
    if (unread[0] !== undefined && unread.length === done.length) return err(unread[0])

    const files = done.flatMap((result, index) => {
      const place = requested[index]
      if (!result.ok || place === undefined) return []

      const {shared, storage} = place
      return result.value.map((volume) => fileFrom(volume, {shared, storage, nodes: nodesOf(place, resources)}))
    })
    return ok({files, unread, unseen: unlistableStorages(content, resources, request)})
  }
}

function byName(a: VolumeFile, b: VolumeFile): number {
  return naturalOrder(a.name, b.name) || naturalOrder(a.volume, b.volume) || naturalOrder(a.nodes[0], b.nodes[0])
}

export function fileFrom(
  {createdAt, format, sizeBytes, volume}: Volume,
  place: Pick<VolumeFile, 'nodes' | 'shared' | 'storage'>,
): VolumeFile {
  return {
    volume,
    name: volume.slice(Math.max(volume.lastIndexOf('/'), volume.indexOf(':')) + 1),
    storage: place.storage,
    shared: place.shared,
    nodes: place.nodes,
    ...defined({format, sizeBytes, createdAt}),
  }
}

function obstacleOf(file: VolumeFile, {unknown, users}: VolumeUse): Failure | undefined {
  const [user] = users
  const label = fileLabel(file)
  if (user !== undefined) {
    const all = users.map((user) => `${guestLabel(user)} as ${user.key}`)
    return failure('refused', `${label} is used by ${all.join(', ')}`, {
      hint: prose`Eject it first: ${homelab`proxmox vm config set ${user.vmid} ${user.key}=none,media=cdrom`}; or delete it anyway with --force`,
      details: {reason: 'in-use', volume: file.volume, usedBy: users},
    })
  }

  const [first] = unknown
  if (first === undefined) return undefined

  const all = unknown.map(({guest}) => guestLabel(guest))
  return failure('refused', `cannot check whether ${label} is used by ${all.join(', ')}: ${first.failure.message}`, {
    hint: 'Try again later, or delete it anyway with --force',
    details: {reason: 'use-unknown', volume: file.volume, guests: unknown.map(({guest}) => guest.vmid)},
  })
}

function notFound(content: FileContent, desired: string, files: readonly VolumeFile[]): Failure {
  const {noun, topic} = FILE_KINDS[content]
  const names = files.flatMap(({name, volume}) => [name, volume])
  const list = homelab`proxmox ${topic} ${content === 'vztmpl' ? 'files' : 'list'}`
  return failure('not-found', `${noun} "${desired}" not found`, {
    hint: prose`${didYouMean(desired, names)}To list them: ${list}`,
    details: {file: desired},
  })
}
