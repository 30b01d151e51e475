import {createHash} from 'node:crypto'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {FileQuery} from '../../core/drivers/destination.js'
import {unreadable, type Payload, type ReadFailure, type Sink} from '../../core/drivers/payload.js'
import {metered} from '../../core/programs/progress.js'
import {drain, type Chunks} from '../../core/programs/streams.js'
import {storedName} from '../../core/settings/settings.js'
import type {Damage, FileEntry, ReadResult, Receipt} from '../../core/state/catalog-records.js'
import {filesInTar} from '../../platforms/files/unpack.js'
import {codeOf, SharedFolder, UnexpectedEntry} from '../shared-folder.js'
import {signingKeyOf} from '../signing.js'
import {readFileList} from './file-list.js'
import {folderAddressOf, tryInFolder, explain, isOutOfSpace, withFolder, type ServiceFolder} from './folder.js'
import {fingerprintOf, formatOf, isOpaque, readManifest, visibleDamage, type StoredManifest, SEAL} from './manifest.js'
import {decompressed, testedByDecompressor} from './packing.js'
import {Damaged, modifiedFileError, readSealed, sealerOf, type SealedReadOptions} from './sealed-file.js'

type OnDamage = (damage: Damage) => void

/**
 * Error codes that mean that a backup file is lost: it is missing, was replaced by a symbolic link, or cannot be read
 * from the disk.
 */
const DATA_LOSS_ERRORS = new Set(['EBADMSG', 'EIO', 'ELOOP', 'ENOENT', 'EUCLEAN'])

/**
 * Opens a stored backup for reading, either decompressed or as the compressed file. Fails with `check-failed` if its
 * manifest or file size shows damage.
 */
export function openReplica(at: ServiceFolder, receipt: Receipt, onDamage: OnDamage): ResultAsync<Payload, Failure> {
  return manifestFor(at, receipt, onDamage).map((manifest): Payload => {
    const {compression, storedBytes} = manifest
    const format = formatOf(manifest)
    const read = archiveReader(at, manifest)
    const readUnpacked = (sink: Sink) =>
      pipeToSink(at, decompressed(read(0), compression, at.autopilot.programs), sink, onDamage).map(() => [])
    const prefixChecksum = (bytes: number): ResultAsync<string, Failure> => {
      const hash = createHash('sha256')
      const hashPrefix: Sink = async (chunks) => {
        let left = bytes
        for await (const chunk of chunks) {
          hash.update(chunk.subarray(0, left))
          left -= chunk.length
          if (left <= 0) return
        }
      }

      return pipeToSink(at, read(0), hashPrefix, onDamage).map(() => hash.digest('hex'))
    }

    return {
      stream: {format, ...(isOpaque(manifest) && {isOpaque: true}), read: readUnpacked},
      archive: {
        format,
        compression,
        storedBytes,
        read: (start, sink) => pipeToSink(at, read(start), sink, onDamage),
        prefixChecksum,
      },
    }
  })
}

/**
 * Verifies a backup by reading it from the disk and decompressing it. Damage is returned as a successful result, not as
 * an error. Fails with `task-failed` or `unreachable` if the folder cannot be read, and with `refused` if the disk was
 * removed.
 */
export function verifyReplica(at: ServiceFolder, receipt: Receipt): ResultAsync<ReadResult, Failure> {
  let damage: Damage | undefined
  const onDamage: OnDamage = (found) => (damage = found)
  return safeTry(async function* () {
    const manifest = yield* manifestFor(at, receipt, onDamage)
    // Record the file's size and ctime before reading it, so that the next listing notices a change made during the
    // read.
    const fingerprint = yield* tryInFolder(at, 'read', () =>
      withFolder(at, (folder) => folder && fingerprintOf(folder, manifest.archive)),
    )
    const stored = archiveReader(at, manifest, {fromMedium: true, reusesMemory: true})(0)
    yield* pipeToSink(at, testedByDecompressor(stored, manifest.compression, at.autopilot.programs), drain, onDamage)
    return ok<ReadResult>({kind: 'read', sizeBytes: manifest.sizeBytes, checksum: manifest.sha256, fingerprint})
  }).orElse((failed) => (damage === undefined ? err(failed) : ok<ReadResult>({kind: 'damaged', ...damage})))
}

/**
 * Lists the files in a backup from its signed file list, or else by reading the archive. Fails with `not-supported` for
 * disk images, and with `check-failed` if the backup is missing or damaged.
 */
export function listArchiveFiles(
  at: ServiceFolder,
  receipt: Receipt,
  query?: FileQuery,
): ResultAsync<readonly FileEntry[], Failure> {
  return safeTry(async function* () {
    const manifest = yield* manifestFor(at, receipt, () => {})
    if (formatOf(manifest) !== 'tar') {
      return fail('not-supported', `backup ${receipt.id} contains disk images, not files`)
    }

    const seal = manifest.trust === 'signed' && manifest.fileList ? SEAL.fromStored(manifest.fileList.seal) : undefined
    const name = `${receipt.id}.files.gz`
    const listed = yield* tryInFolder(at, 'read', () =>
      withFolder(at, (folder) => folder && seal && readFileList(folder, name, seal, query).catch(() => undefined)),
    )
    if (listed !== undefined) return ok(listed)

    const tar = decompressed(archiveReader(at, manifest)(0), manifest.compression, at.autopilot.programs)
    return filesInTar((sink) => pipeToSink(at, tar, sink, () => {}), query)
  })
}

/**
 * True if an error from reading a backup file means that the file is damaged. The caller must also check that the disk
 * is still connected.
 */
export function isDamage(error: unknown): error is Error {
  return error instanceof Damaged || error instanceof UnexpectedEntry || DATA_LOSS_ERRORS.has(codeOf(error) ?? '')
}

/** Returns the manifest of a recorded backup, after checking that nobody has replaced the backup with another one. */
function manifestFor(
  at: ServiceFolder,
  {checksum, id}: Receipt,
  onDamage: OnDamage,
): ResultAsync<StoredManifest, Failure> {
  const name = storedName(at.target.service)
  const found = withFolder(at, (folder) => {
    const manifest = folder && readManifest(folder, `${id}.json`, name, signingKeyOf(at.autopilot))
    if (folder === undefined || manifest === undefined) {
      throw new Damaged(`backup ${id} of ${name} not found in ${folderAddressOf(at)}`)
    }

    const damage = visibleDamage(folder, manifest)
    if (damage !== undefined) throw new Damaged(damage)
    if (checksum !== undefined && manifest.sha256 !== checksum) {
      throw new Damaged(`${id} was replaced by another backup with the same ID`)
    }

    return manifest
  })
  return ResultAsync.fromPromise(found, (error) => error).orElse((error) => readFailure(at, error, onDamage))
}

/**
 * Returns a function that reads a backup archive from a given offset. It yields data only after checking it against the
 * manifest's checksums.
 */
function archiveReader(
  at: ServiceFolder,
  manifest: StoredManifest,
  options: SealedReadOptions = {},
): (start: number) => Chunks {
  const {archive, sha256, storedBytes} = manifest
  let seal = manifest.trust === 'signed' ? SEAL.fromStored(manifest.seal) : undefined
  return async function* (start) {
    const folder = SharedFolder.open(at.root, storedName(at.target.service))
    if (folder === undefined) throw new Damaged(`${archive} is gone`)

    try {
      // The block checksums in an unsigned manifest cannot be trusted. Recompute them from the archive, and check the
      // archive's overall checksum in the same pass.
      if (seal === undefined) {
        const measured = (await sealerOf(folder.read(archive, {...options, end: storedBytes}))).end()
        if (measured.sha256 !== sha256) throw modifiedFileError(folder, archive)

        seal = measured.seal
      }

      const pass = {totalBytes: storedBytes - start, action: options.fromMedium === true ? 'verifying' : undefined}
      yield* metered(readSealed(folder, archive, seal, {...options, start}), pass)
    } finally {
      folder.close()
    }
  }
}

/** Passes backup data to a consumer (`sink`), and distinguishes read errors from errors that the consumer throws. */
function pipeToSink(at: ServiceFolder, stored: Chunks, sink: Sink, onDamage: OnDamage): ResultAsync<void, Failure> {
  let readError: unknown
  const chunks = (async function* () {
    try {
      for await (const chunk of stored) yield chunk
    } catch (error) {
      readError = error
      throw error
    }
  })()
  // Wrap the backup stream in a second generator. `Readable.from` throws a consumer's errors into its source generator,
  // where a write error would be mistaken for an unreadable backup.
  const forward = async function* (): Chunks {
    for await (const chunk of chunks) yield chunk
  }

  return safeTry(async function* () {
    const consumed = await ResultAsync.fromThrowable(async () => sink(forward()))()
    await chunks.return()
    if (readError !== undefined) yield* readFailure(at, readError, onDamage)
    return consumed.mapErr((error) =>
      failure(isOutOfSpace(error) ? 'no-capacity' : 'task-failed', (error as Error).message),
    )
  })
}

function readFailure(at: ServiceFolder, error: unknown, onDamage: OnDamage): Result<never, ReadFailure> {
  const failed = isDamage(error)
    ? at.disk.check().andThen(() => {
        onDamage({message: error.message})
        return fail('check-failed', error.message)
      })
    : explain(at, 'read', error)
  return failed.mapErr(unreadable)
}
