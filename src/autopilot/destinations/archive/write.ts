import type {FileHandle} from 'node:fs/promises'
import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {formatSizeMismatch} from '../../../domain/text/size.js'
import type {ArchiveFile, Sink, Stream} from '../../core/drivers/payload.js'
import type {Chunks} from '../../core/programs/streams.js'
import type {TarListing} from '../../core/programs/tar.js'
import type {Compression} from '../../core/settings/settings.js'
import {chunksOf, UNFINISHED, type SharedFolder} from '../shared-folder.js'
import {tryInFolder, explain, StreamFailure, type ServiceFolder} from './folder.js'
import {compressed, compressorOf} from './packing.js'
import {appendSealed, Sealer, sealerOf, type Checksums} from './sealed-file.js'

const BATCH_BYTES = 2 ** 20

/** An archive that is being written to `NAME.part`. */
export interface Draft {
  readonly folder: SharedFolder
  /** The file name that the archive gets once it is complete. */
  readonly archive: string
  readonly compression: Compression
}

interface Output {
  readonly file: FileHandle
  readonly sealer: Sealer
}

/**
 * Compresses a stream into a new archive. Fails with `check-failed` if a tar archive is incomplete, with `no-capacity`
 * if the disk is full, or with the failure of reading the stream or writing the file.
 * @param listing collects the file list, if the stream is a tar archive that needs one
 */
export function writeStream(
  at: ServiceFolder,
  draft: Draft,
  stream: Stream,
  listing: TarListing | undefined,
): ResultAsync<Checksums & {readonly streamBytes: number; readonly warnings: readonly string[]}, Failure> {
  const packer = compressorOf({...at.target.destination.backup, compression: draft.compression})
  let streamBytes = 0
  const counted = async function* (chunks: Chunks): Chunks {
    for await (const chunk of listing?.through(chunks) ?? chunks) {
      streamBytes += chunk.length
      yield chunk
    }
  }

  return safeTry(async function* () {
    const output = yield* createOutput(at, draft)
    const warnings = yield* store(at, output, (sink) =>
      stream.read((chunks) => sink(batched(compressed(counted(chunks), packer, at.autopilot.programs)))),
    )
    if (listing !== undefined) {
      yield* ResultAsync.fromPromise(listing.end(), (error) =>
        failure('check-failed', `the archive is incomplete: ${(error as Error).message}`),
      )
    }

    return ok({...output.sealer.end(), streamBytes, warnings})
  })
}

/**
 * Copies an archive file unchanged, and resumes an interrupted copy. Fails with `check-failed` if the copy does not
 * match the checksum.
 * @param checksum SHA-256 of the original, if it is known
 */
export function copyArchive(
  at: ServiceFolder,
  draft: Draft,
  source: ArchiveFile,
  checksum: string | undefined,
): ResultAsync<Checksums, Failure> {
  return safeTry(async function* () {
    const output = (yield* resumeOutput(at, draft, source)) ?? (yield* createOutput(at, draft))
    yield* store(at, output, (sink) => source.read(output.sealer.bytes, sink))
    const copied = output.sealer.end()
    if (copied.seal.bytes !== source.storedBytes) {
      return fail(
        'check-failed',
        `the copy of ${draft.archive} has ${formatSizeMismatch(copied.seal.bytes, source.storedBytes)}`,
      )
    }

    if (checksum !== undefined && copied.sha256 !== checksum) {
      return fail('check-failed', `the copy of ${draft.archive} does not match the checksum of its original`)
    }

    return ok(copied)
  })
}

function createOutput(at: ServiceFolder, {archive, folder}: Draft): ResultAsync<Output, Failure> {
  const created = tryInFolder(at, 'write to', () => folder.createFile(`${archive}${UNFINISHED}`))
  return created.map((file) => ({file, sealer: new Sealer()}))
}

/**
 * Reopens a partly copied archive to resume the copy. Returns undefined unless the bytes copied so far match the
 * original. Without this check, a tampered partial file would be completed and then signed as authentic.
 */
function resumeOutput(
  at: ServiceFolder,
  {archive, folder}: Draft,
  source: ArchiveFile,
): ResultAsync<Output | undefined, Failure> {
  return safeTry(async function* () {
    const file = yield* tryInFolder(at, 'write to', () => folder.reopenFile(`${archive}${UNFINISHED}`))
    if (file === undefined) return ok(undefined)

    let isGenuine = false
    try {
      const sealer = await sealExisting(file, archive, source.storedBytes).catch(() => undefined)
      if (sealer === undefined) return ok(undefined)

      const expected = await source.prefixChecksum(sealer.bytes)
      if (expected.isErr()) return err(expected.error)

      isGenuine = expected.value === sealer.sha256
      return ok(isGenuine ? {file, sealer} : undefined)
    } finally {
      if (!isGenuine) await file.close().catch(() => {})
    }
  })
}

async function sealExisting(file: FileHandle, name: string, maxBytes: number): Promise<Sealer | undefined> {
  const {size} = await file.stat()
  return size > maxBytes ? undefined : sealerOf(chunksOf(file, name, {end: size}))
}

/** Writes the data from `produce` to a file, then flushes and closes the file. */
function store<T>(
  at: ServiceFolder,
  {file, sealer}: Output,
  produce: (sink: Sink) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  let ownError: unknown
  const sink: Sink = async (chunks) => {
    try {
      for await (const chunk of throttled(at, chunks)) {
        await appendSealed(file, sealer, chunk).catch((error: unknown) => {
          ownError = error
          throw error
        })
      }
    } catch (error) {
      if (error instanceof StreamFailure) ownError = error

      throw error
    }
  }

  return safeTry(async function* () {
    const produced = await produce(sink)
    if (produced.isOk()) await file.sync().catch((error: unknown) => (ownError ??= error))

    await file.close().catch((error: unknown) => (ownError ??= error))
    // If both writing and the data source failed, report the write error. The source then failed only because its
    // output was no longer read.
    if (ownError !== undefined) yield* explain(at, 'write to', ownError)
    return produced
  })
}

/**
 * Joins small chunks into larger batches, because each file write has a fixed overhead. The buffer is reused, so a
 * batch is valid only until the next one is requested.
 */
async function* batched(chunks: Chunks): Chunks {
  const batch = Buffer.allocUnsafe(BATCH_BYTES)
  let filled = 0
  for await (const chunk of chunks) {
    if (filled + chunk.length > BATCH_BYTES) {
      yield batch.subarray(0, filled)
      filled = 0
    }

    if (chunk.length > BATCH_BYTES) {
      yield chunk
    } else {
      batch.set(chunk, filled)
      filled += chunk.length
    }
  }

  yield batch.subarray(0, filled)
}

/** Applies the destination's bandwidth limit, and ends the transfer when the run is interrupted. */
async function* throttled({autopilot: {signal, timing}, target}: ServiceFolder, chunks: Chunks): Chunks {
  const {bytesPerSecond = Infinity} = target.destination
  // Send at most one second's worth of data at a time, so that large blocks do not cause bursts.
  const sliceBytes = Math.max(1, Math.floor(Math.min(bytesPerSecond, 2 ** 25)))
  const startedAt = timing.now()
  let bytes = 0
  for await (const chunk of chunks) {
    for (let offset = 0; offset < chunk.length; offset += sliceBytes) {
      const slice = chunk.subarray(offset, offset + sliceBytes)
      bytes += slice.length
      const aheadMs = startedAt + (bytes / bytesPerSecond) * 1000 - timing.now()
      if (bytesPerSecond !== Infinity && aheadMs > 0) await timing.sleep(aheadMs, signal)
      if (signal.aborted) throw new StreamFailure(failure('interrupted', 'the transfer was interrupted'))

      yield slice
    }
  }
}
