import {Readable} from 'node:stream'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, isOutcomeUnknown, type Failure} from '../../../../domain/failure.js'
import {formatSize} from '../../../../domain/text/size.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {BackupData} from '../../../core/drivers/restorer.js'
import {inPhase, startMeter, type Meter} from '../../../core/programs/progress.js'
import {drain, type Chunks} from '../../../core/programs/streams.js'
import {isReplicaAtFault} from '../../files/unpack.js'
import type {Esxi} from '../api/client.js'
import {
  childOf,
  copyAsThinDisk,
  deleteFolder,
  findInDatastoreRoots,
  hostPath,
  listDatastores,
  makeFolder,
  type Datastore,
  type DatastorePath,
} from '../api/datastores.js'
import {RETRY_PAUSES_MS, upload} from '../api/files.js'
import type {Context} from '../context.js'
import {dataBytes, NVRAM_FILE, readArchive, VMX_FILE, type ReadLayer, type SavedVm} from '../format/archive.js'
import {descriptorName, formatDescriptor} from '../format/descriptor.js'
import type {RestoredVmx} from '../format/restored-vmx.js'
import {withZeros} from '../format/windows.js'

/** The subfolder for uploaded disk files, where they stay until they are converted to thin disks. */
const CHAINS = 'upload'

interface UploadRequest {
  readonly data: BackupData
  /**
   * Name of the folder for the restored VM's files. It is created at the top level of each ESXi datastore that receives
   * a file.
   */
  readonly folder: string
  /** Returns the `.vmx` file for the restored VM. @param disks file names by slot */
  configure(saved: SavedVm, disks: ReadonlyMap<string, string>, datastores: readonly Datastore[]): RestoredVmx
}

export interface Uploaded {
  readonly vmx: DatastorePath
  readonly saved: SavedVm
  readonly dropped: RestoredVmx['dropped']
}

/** The folders to which the files of a restored VM are written. */
interface Placement {
  readonly home: DatastorePath
  /** Returns the folder to restore a disk to, given the datastore that it was on originally. */
  folderFor(datastore: string): DatastorePath
}

/** Writes a backup into a new folder as a VM with thin disks, without registering it. Deletes the folder if that fails. */
export function uploadVm(context: Context, order: UploadRequest): ResultAsync<Uploaded, Failure> {
  const {esxi} = context
  const uploaded = safeTry(async function* () {
    const datastores = yield* listDatastores(esxi)
    const {placement, saved} = yield* uploadChains(context, order, datastores)
    const {folderFor, home} = placement
    const files = new Map<string, string>()
    for (const {datastore, layers, slot} of saved.disks) {
      const folder = folderFor(datastore)
      const top = childOf(childOf(folder, CHAINS), layers.at(-1)!.name)
      const name = descriptorName(slot, 0)
      yield* inPhase('creating thin disks', () => copyAsThinDisk(esxi, top, childOf(folder, name)))
      files.set(slot, folder.datastore === home.datastore ? name : hostPath(childOf(folder, name), datastores))
    }

    for (const folder of foldersOf(saved, placement)) yield* deleteFolder(esxi, childOf(folder, CHAINS))

    const {dropped, vmx} = order.configure(saved, files, datastores)
    if (saved.nvram !== undefined) yield* uploadSmall(esxi, childOf(home, NVRAM_FILE), saved.nvram)

    yield* uploadSmall(esxi, childOf(home, VMX_FILE), vmx.toBuffer())
    return ok({vmx: childOf(home, VMX_FILE), saved, dropped})
  })
  return uploaded.orElse((failed) =>
    deleteUpload(esxi.uninterrupted(), order.folder)
      .mapErr(() => withLeftover(failed, order.folder))
      .andThen(() => err(failed)),
  )
}

/**
 * Extends the error of a failed upload to mention the incomplete folder left on the ESXi host. If the connection was
 * lost, the hint says to rerun the restore, because a rerun deletes that folder.
 */
function withLeftover(failed: Failure, folder: string): Failure {
  if (!isOutcomeUnknown(failed)) {
    return {...failed, message: `${failed.message}. The folder ${folder} may still be on the host`}
  }

  const hint = `Run the same command again, which also deletes the incomplete folder ${folder}`
  return {...failed, kind: failed.kind === 'unreachable' ? 'outcome-unknown' : failed.kind, hint}
}

/** Deletes the folder with a VM's uploaded files from all ESXi datastores. Fails like `Esxi.task`. */
export function deleteUpload(esxi: Esxi, folder: string): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const found of yield* findInDatastoreRoots(esxi, folder)) {
      if (found.path === folder) yield* deleteFolder(esxi, found)
    }

    return ok()
  })
}

/**
 * Uploads a VM's disk files. ESXi cannot resume an upload, so after a broken connection the backup is read again from
 * the start, and files that are already complete are skipped.
 */
function uploadChains(
  context: Context,
  {data, folder}: UploadRequest,
  datastores: readonly Datastore[],
): ResultAsync<{readonly saved: SavedVm; readonly placement: Placement}, Failure> {
  const {esxi} = context
  const finished = new Set<string>()
  const attempt = (saved: SavedVm, read: ReadLayer, meter: Meter) =>
    safeTry(async function* () {
      const placement = yield* chooseDatastores(context, saved, folder, datastores)
      yield* checkSpace(saved, placement, datastores, data.backup.sizeBytes)
      for (const parent of foldersOf(saved, placement)) {
        if (finished.has(parent.datastore)) continue

        yield* makeFolder(esxi, parent)
        yield* makeFolder(esxi, childOf(parent, CHAINS))
        finished.add(parent.datastore)
      }

      let sentBytes = 0
      async function* counted(chunks: Chunks): Chunks {
        for await (const chunk of chunks) {
          yield chunk
          sentBytes += chunk.length
          meter.set(sentBytes, dataBytes(saved.disks))
        }
      }

      for (const {datastore, layers} of saved.disks) {
        const parent = childOf(placement.folderFor(datastore), CHAINS)
        for (const layer of layers) {
          const {descriptor, name, sizeBytes} = layer
          const body = counted(withZeros(read(layer), sizeBytes))
          if (finished.has(name)) {
            await drain(body)
            continue
          }

          yield* upload(esxi, childOf(parent, descriptor.dataFile), body, sizeBytes)
          yield* uploadSmall(esxi, childOf(parent, name), formatDescriptor(descriptor))
          finished.add(name)
        }
      }

      return ok({saved, placement})
    })

  return retried(esxi, () => {
    // Reading the backup and uploading it to ESXi both report progress, but only the meter that starts first is shown.
    // Start the upload's meter first.
    const meter = startMeter()
    const read = data.open().andThen((payload) => readArchive(payload, (saved, next) => attempt(saved, next, meter)))
    return withCleanup(read, async () => meter.end())
  })
}

function uploadSmall(esxi: Esxi, file: DatastorePath, bytes: Buffer): ResultAsync<void, Failure> {
  return retried(esxi, () => upload(esxi, file, Readable.from([bytes]), bytes.length))
}

function retried<T>({session, signal}: Esxi, attempt: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
  return safeTry(async function* () {
    for (const pauseMs of RETRY_PAUSES_MS) {
      const result = await attempt()
      if (result.isOk() || result.error.kind !== 'unreachable' || isReplicaAtFault(result.error)) return result

      await session.clock.sleep(pauseMs, signal)
    }

    return ok(yield* attempt())
  })
}

/**
 * Chooses the datastores for a restored VM. By default, each file goes to the datastore named in the backup or, if the
 * host lacks it, to the one with the most free space.
 */
function chooseDatastores(
  {esxi, settings}: Context,
  saved: SavedVm,
  folder: string,
  datastores: readonly Datastore[],
): Result<Placement, Failure> {
  const usable = datastores.filter(({isAccessible}) => isAccessible).toSorted((a, b) => b.freeBytes - a.freeBytes)
  const names = usable.map(({name}) => name)
  const {restoreDatastore: chosen} = settings
  const fallback = chosen ?? names[0]
  if (fallback === undefined || !names.includes(fallback)) {
    return fail('config-invalid', `${esxi.name} has no accessible datastore ${chosen ?? 'for the restore'}`, {
      hint: `Set restore_datastore to one of its datastores: ${names.join(', ') || 'none'}`,
    })
  }

  const folderFor = (datastore: string): DatastorePath => ({
    datastore: chosen === undefined && names.includes(datastore) ? datastore : fallback,
    path: folder,
  })
  return ok({home: folderFor(saved.datastore), folderFor})
}

function foldersOf({disks}: SavedVm, {folderFor, home}: Placement): DatastorePath[] {
  const folders = [home, ...disks.map(({datastore}) => folderFor(datastore))]
  return [...new Map(folders.map((folder) => [folder.datastore, folder])).values()]
}

/**
 * Fails with `no-capacity` if the restore could fill a datastore. A full datastore pauses every VM that has a thin disk
 * on it.
 * @param storedBytes the size of the backup. The restored thin disks are at most this large.
 */
function checkSpace(
  saved: SavedVm,
  placement: Placement,
  datastores: readonly Datastore[],
  storedBytes: number,
): Result<void, Failure> {
  for (const {freeBytes, name} of datastores) {
    const uploadBytes = dataBytes(
      saved.disks.filter(({datastore}) => placement.folderFor(datastore).datastore === name),
    )
    const neededBytes = uploadBytes + Math.min(uploadBytes, storedBytes)
    if (neededBytes > freeBytes) {
      return fail(
        'no-capacity',
        `${name} has ${formatSize(freeBytes)} free, but the restore needs ${formatSize(neededBytes)}`,
        {
          hint: 'Disks are uploaded at their full size, then converted to thin disks. Free some space, or set restore_datastore',
        },
      )
    }
  }

  return ok()
}
