import {randomUUID} from 'node:crypto'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {DamagedArchiveError, damageInZstdOutput} from '../../../domain/backup/damage.js'
import {defined} from '../../../domain/defined.js'
import {fail, failAsync, failure, type Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import type {FileQuery, Listed, Upload, UploadOptions, WrittenData} from '../../core/drivers/destination.js'
import {damagedOriginal, type ArchiveFile, type Payload, type Stream} from '../../core/drivers/payload.js'
import {drain} from '../../core/programs/streams.js'
import {storedName, type Compression} from '../../core/settings/settings.js'
import type {Label, Summary} from '../../core/state/catalog-records.js'
import {isAbandoned} from '../abandoned.js'
import {findDefect} from '../guest-archives/formats.js'
import {SharedFolder, UNFINISHED} from '../shared-folder.js'
import {signingKeyOf} from '../signing.js'
import {toStoredSummary} from '../summary.js'
import {createFileList, readFileList, type FileListWriter} from './file-list.js'
import {folderAddressOf, tryInFolder, StreamFailure, type ServiceFolder} from './folder.js'
import {CHECKSUMS, fingerprintOf, idFor, listedFrom, manifestText, SEAL, type Manifest} from './manifest.js'
import {Compressors, decompressed, suffixOf, testedByDecompressor} from './packing.js'
import {isDamage} from './read.js'
import {modifiedFileError, readSealed, type Checksums} from './sealed-file.js'
import {copyArchive, writeStream, type Draft} from './write.js'

/**
 * Matches the valid archive formats. A format becomes a file extension, so it must not collide with the other files of
 * a backup.
 */
const FORMAT = /^(?!json$|files$|part$)\w+$/

interface UploadContext {
  readonly at: ServiceFolder
  readonly folder: SharedFolder
  readonly id: string
  readonly label: Label
  readonly options: UploadOptions
  /**
   * The compression to use for a new archive. An archive that is copied from another destination keeps its original
   * compression.
   */
  readonly compression: Compression
}

/** An archive that has been written, but not yet verified by reading it back. */
interface Pending extends Draft, Checksums {
  readonly format: string
  readonly sizeBytes: number
  /** The writer of the archive's file list. Undefined for the backup of a guest. */
  readonly list: FileListWriter | undefined
  /**
   * Checksums of the archive's file list. Undefined until the list is written. A copied archive gets its list during
   * verification.
   */
  readonly fileList?: Checksums | undefined
}

/**
 * Prepares to store an archive. The new files end in `.part` until `commit`, so an existing backup with the same ID
 * stays intact until then. Fails with `refused` in a read-only run, and like `tryInFolder` if the folder cannot be
 * written.
 */
export function beginUpload(at: ServiceFolder, label: Label, options: UploadOptions): ResultAsync<Upload, Failure> {
  return safeTry(async function* () {
    if (at.disk.medium === undefined) {
      return fail('refused', `cannot create ${folderAddressOf(at)}: this command is read-only`)
    }

    const compression = await at.autopilot.part(Compressors).choose(at.target.destination.backup)
    const id = yield* tryInFolder(at, 'write to', () => idFor(label))
    const folder = yield* tryInFolder(at, 'write to', () => SharedFolder.create(at.root, storedName(at.target.service)))
    yield* tryInFolder(at, 'write to', () => removeAbandoned(at, folder, label.run, id)).orTee(() => folder.close())
    return ok(uploadTo({at, folder, id, label, options, compression}))
  })
}

/** Deletes all files of some backups. The manifests go first, so that a half-deleted backup never appears in listings. */
export function removeBackups(folder: SharedFolder, ids: readonly string[]): void {
  for (const id of ids) folder.remove(`${id}.json`)

  const prefixes = new Set(ids.map((id) => `${id}.`))
  for (const name of folder.names()) if (prefixes.has(name.slice(0, name.indexOf('.') + 1))) folder.remove(name)
}

function uploadTo(context: UploadContext): Upload {
  const {at, folder, id, options} = context
  const {original} = options
  let pending: Pending | undefined
  let list: FileListWriter | undefined
  let listFile = `${id}.files.gz${UNFINISHED}`
  /**
   * The file name of a partly copied archive. Cleanup leaves this file in place, so that a later attempt can resume the
   * copy.
   */
  let resumable: string | undefined

  /**
   * Chooses the file name for a new backup archive. Also starts writing the archive's file list, except for guest
   * backups, which have none.
   */
  function start(format: string, compression: Compression, isOpaque: boolean): ResultAsync<Draft, Failure> {
    if (!FORMAT.test(format)) {
      return failAsync('not-supported', `cannot store an archive with the format ${JSON.stringify(format)}`)
    }

    return tryInFolder(at, 'write to', async () => {
      if (pending !== undefined) {
        await list?.close()
        for (const name of [`${pending.archive}${UNFINISHED}`, listFile]) folder.remove(name)

        pending = undefined
      }

      if (format === 'tar' && !isOpaque) list = await createFileList(folder, listFile)
      return {folder, archive: `${id}.${format}${suffixOf(compression)}`, compression}
    })
  }

  function pack(stream: Stream): ResultAsync<WrittenData, Failure> {
    return safeTry(async function* () {
      const draft = yield* start(stream.format, context.compression, stream.isOpaque === true)
      const {seal, sha256, streamBytes, warnings} = yield* writeStream(at, draft, stream, list?.listing)
      const fileList = yield* tryInFolder(at, 'write to', () => list?.finish())
      const sizeBytes = original?.sizeBytes ?? list?.listing.bytes ?? streamBytes
      pending = {...draft, format: stream.format, seal, sha256, sizeBytes, list, fileList}
      const files =
        fileList &&
        ((query?: FileQuery) => tryInFolder(at, 'read', () => readFileList(folder, listFile, fileList.seal, query)))
      return ok<WrittenData>({sizeBytes, warnings, ...defined({files})})
    })
  }

  function copy(source: ArchiveFile, isOpaque: boolean): ResultAsync<WrittenData, Failure> {
    return safeTry(async function* () {
      const draft = yield* start(source.format, source.compression, isOpaque)
      const unfinished = `${draft.archive}${UNFINISHED}`
      resumable = unfinished
      // An archive without a manifest is left over from an interrupted copy. Rename it back to its temporary name, so
      // that the copy can resume.
      yield* tryInFolder(at, 'write to', () => {
        const isOrphan = folder.stat(`${id}.json`) === undefined && folder.stat(draft.archive)?.isFile() === true
        if (isOrphan) folder.rename(draft.archive, unfinished)
      })
      const checksums = yield* copyArchive(at, draft, source, original?.checksum)
      const sizeBytes = original?.sizeBytes ?? source.storedBytes
      pending = {...draft, ...checksums, format: source.format, sizeBytes, list}
      return ok<WrittenData>({sizeBytes, warnings: []})
    })
  }

  function write({archive, stream}: Payload): ResultAsync<WrittenData, Failure> {
    if (archive !== undefined) return copy(archive, stream?.isOpaque === true || original?.volume !== undefined)
    if (stream !== undefined) return pack(stream)
    return failAsync(
      'not-supported',
      `cannot store this backup in ${folderAddressOf(at)}, because it cannot be converted to an archive`,
    )
  }

  /**
   * A failed copy normally leaves its partial file behind, so that it can resume later. This marks the file for
   * deletion instead if it is corrupt or the disk is full.
   */
  function stopResumingAfter({kind}: Failure): void {
    if (kind === 'check-failed' || kind === 'no-capacity') resumable = undefined
  }

  return {
    write: (payload) => write(payload).orTee(stopResumingAfter),

    commit: (summary) =>
      safeTry(async function* () {
        const written = pending
        if (written === undefined) return fail('unexpected', `no archive was written to ${folderAddressOf(at)}`)

        const fileList = yield* tryInFolder(at, 'write to', () => readBack(at, written, options))
        const manifest = manifestOf(context, {...written, fileList}, summary)
        const listed = yield* tryInFolder(at, 'write to', () => publish(context, manifest))
        listFile = `${id}.files.gz`
        yield* at.disk.check()
        return ok(listed)
      }).orTee(stopResumingAfter),

    async close() {
      await list?.close().catch(() => {})
      const removed = await tryInFolder(at, 'write to', () =>
        folder.closeAfter(() => {
          const unfinished = folder.names().filter((name) => name.startsWith(`${id}.`) && name.endsWith(UNFINISHED))
          for (const name of unfinished) if (name !== resumable) folder.remove(name)
        }),
      )
      ignoreFailure(removed, 'the next upload deletes the unfinished files')
    },
  }
}

function manifestOf({at, label, options}: UploadContext, pending: Pending, summary: Summary): Manifest {
  return {
    version: 1,
    nonce: randomUUID(),
    service: storedName(at.target.service),
    run: label.run,
    configFile: label.configFile,
    computer: label.computer,
    host: label.host,
    createdAt: new Date(label.time).toISOString(),
    archive: pending.archive,
    compression: pending.compression,
    sha256: pending.sha256,
    seal: SEAL.toStored(pending.seal),
    storedBytes: pending.seal.bytes,
    sizeBytes: pending.sizeBytes,
    files: pending.list?.listing.files ?? 1,
    fileList: pending.fileList && CHECKSUMS.toStored(pending.fileList),
    opaque: pending.list === undefined ? true : undefined,
    volume: options.original?.volume,
    notes: options.original?.notes,
    // The first receipt is parsed from this object, so its advice must be text already, as it is in the file.
    summary: JSON.parse(JSON.stringify(toStoredSummary(summary))),
  }
}

/**
 * Signs the manifest and renames all files of a backup to their final names. The manifest is renamed last, because that
 * makes the backup appear in listings.
 */
function publish({at, folder, id, options}: UploadContext, manifest: Manifest): Listed {
  const key = signingKeyOf(at.autopilot)
  const files = [manifest.archive, ...(manifest.fileList === undefined ? [] : [`${id}.files.gz`]), `${id}.json`]
  folder.remove(`${id}.json${UNFINISHED}`)
  folder.createText(`${id}.json${UNFINISHED}`, manifestText(manifest, key))
  for (const file of files) folder.rename(`${file}${UNFINISHED}`, file)

  folder.flush()

  const replaced = options.replaces?.id
  if (replaced !== undefined && replaced !== id) removeBackups(folder, [replaced])

  // Remove any other files with this backup's ID. A replaced backup may have used a different compression, and so a
  // different file extension.
  for (const name of folder.names()) if (name.startsWith(`${id}.`) && !files.includes(name)) folder.remove(name)
  return listedFrom(folder, {...manifest, trust: key === undefined ? 'unsigned' : 'signed'}, at.disk.medium)
}

/**
 * Verifies a new archive by reading it back from the disk and decompressing it. Returns the checksums of its file list.
 * Throws `damagedOriginal` as a `StreamFailure` if the exact copy of a guest's archive is incomplete or corrupt.
 */
async function readBack(
  at: ServiceFolder,
  pending: Pending,
  {isRestorable, original}: UploadOptions,
): Promise<Checksums | undefined> {
  const {compression, fileList, folder, format, list, seal} = pending
  const name = `${pending.archive}${UNFINISHED}`
  const {programs} = at.autopilot
  const read = () => decompressed(readSealed(folder, name, seal, {fromMedium: true}), compression, programs)
  const test = () =>
    testedByDecompressor(readSealed(folder, name, seal, {fromMedium: true, reusesMemory: true}), compression, programs)
  const listing = fileList === undefined ? list?.listing : undefined
  // Only the backups of Proxmox VE guests have a volume. A passed restore test outranks our reader.
  const checksFormat = original?.volume !== undefined && !isRestorable
  let defect: Error | undefined
  try {
    let fingerprint = fingerprintOf(folder, name)
    if (checksFormat) defect = await findDefect(format, read())
    else await drain(listing?.through(read()) ?? test())

    await listing?.end()
    // If the file's size or ctime changed during verification, verify it again instead of failing. A network share can
    // update timestamps late, so the change does not prove that the file was modified.
    if (fingerprintOf(folder, name) !== fingerprint) {
      fingerprint = fingerprintOf(folder, name)
      await drain(test())
    }

    if (fingerprintOf(folder, name) !== fingerprint || folder.stat(name)?.size !== seal.bytes) {
      throw modifiedFileError(folder, name)
    }
  } catch (error) {
    if (!isDamage(error)) throw error

    // The original is at fault only if this disk returns the bytes that were received.
    const reason = original?.volume === undefined ? undefined : damageInZstdOutput(error.message, true)
    const isExactCopy =
      reason !== undefined &&
      (await drain(readSealed(folder, name, seal, {fromMedium: true})).then(
        () => true,
        () => false,
      ))
    throw new StreamFailure(isExactCopy ? damagedOriginal(reason) : failure('check-failed', error.message))
  }

  if (defect instanceof DamagedArchiveError) throw new StreamFailure(damagedOriginal(defect.message))
  if (defect !== undefined) {
    at.autopilot.installation.onWarning?.(
      `cannot check the contents of ${original?.volume}: ${defect.message}. If you do not expect that, test a restore of this backup`,
    )
  }

  return fileList ?? list?.finish()
}

/**
 * Deletes the partial uploads of runs that failed or were killed.
 * @param id the backup being uploaded now. Its partial files are kept, so that the upload can resume.
 */
function removeAbandoned({autopilot}: ServiceFolder, folder: SharedFolder, currentRun: string, id: string): void {
  for (const name of folder.names()) {
    if (!name.endsWith(UNFINISHED) || name.startsWith(`${id}.`)) continue

    const [, run = ''] = /Z-([^.]+)/.exec(name) ?? []
    if (isAbandoned(run, folder.stat(name)?.mtimeMs ?? 0, currentRun, autopilot)) folder.remove(name)
  }
}
