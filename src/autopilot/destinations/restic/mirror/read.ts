import {createHash} from 'node:crypto'
import {Readable} from 'node:stream'
import {pipeline} from 'node:stream/promises'
import {createGunzip, createGzip} from 'node:zlib'
import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {fileCollector, type FileQuery} from '../../../core/drivers/destination.js'
import type {IndexedFile, Sink, Stream} from '../../../core/drivers/payload.js'
import {mayBeWithin} from '../../../core/programs/file-names.js'
import {collectGarbage, pacedCollection} from '../../../core/programs/garbage.js'
import {isWithin, overlaps} from '../../../core/programs/paths.js'
import {metered} from '../../../core/programs/progress.js'
import {drain, type Chunks} from '../../../core/programs/streams.js'
import {
  ARCHIVE_END,
  encodeHeader,
  extentsOf,
  padding,
  readEntries,
  type Take,
  type TarEntry,
} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'
import {DownloadError} from '../download.js'
import {failureOfSink} from '../restic.js'
import {fromIndexEntry, hardLinker, INDEX_FILE, listIndex, readIndex, type IndexEntry} from './index-file.js'
import {PieceReader} from './piece-reader.js'
import {PiecePlanner, type Piece} from './pieces.js'

/** Reads files from one restic snapshot. */
export interface SnapshotReader {
  /** True if the data comes over a connection that can be lost. */
  readonly isRemote: boolean
  /** Streams a path from the snapshot to `sink`. A file is sent as it is, and a directory as a tar archive. */
  dump(path: string, sink: Sink): ResultAsync<void, Failure>
  /**
   * Streams this machine's copy of the snapshot's index to `sink`. Returns false if there is no intact copy. Discard
   * what `sink` has received then.
   */
  readLocalIndex(sink: Sink): Promise<boolean>
  /**
   * Marks the snapshot as damaged, and fails with `check-failed`. Call this if its contents differ from the file list
   * stored in it.
   */
  damaged(reason: string): ResultAsync<never, Failure>
}

/**
 * Converts a snapshot of remote files back to a tar archive. The file metadata comes from the snapshot's index file,
 * and the contents from `restic dump`.
 */
export function indexedStream(reader: SnapshotReader, root = '/'): Stream {
  // A restore uses the index several times. restic needs much memory for a large one, so it is downloaded only once.
  let cached: Selection | undefined
  const select = (): ResultAsync<Selection, Failure> =>
    cached === undefined ? selectEntries(reader, root).andTee((selection) => (cached = selection)) : okAsync(cached)
  const only = (isWanted: Filter): Stream => ({
    format: 'tar',
    read: (sink) =>
      select()
        .andThen((selection) => new ResultAsync(readArchive(reader, selection, isWanted, sink)))
        .map(() => []),
  })

  return {
    ...only(() => true),
    index: {
      only,
      list: (onFile) =>
        select().andThen((selection) => ResultAsync.fromPromise(listEntries(selection, onFile), failureOfSink)),
    },
    subtree: (path) => indexedStream(reader, path),
  }
}

/**
 * Lists the files of a restic snapshot with their checksums, by reading the index file stored in the snapshot. Returns
 * the failures of `SnapshotReader.dump`.
 */
export function indexedFiles(reader: SnapshotReader, query?: FileQuery): ResultAsync<readonly FileEntry[], Failure> {
  const {add, files, isWanted} = fileCollector(query)
  const sink: Sink = async (index) => {
    for await (const batch of listIndex(index, isWanted)) for (const file of batch) add(file)
  }

  return reader.dump(INDEX_FILE, sink).map(() => files)
}

type Filter = (path: ByteString) => boolean

/** The entries of a snapshot's index that belong to one file or folder. */
interface Selection {
  /** The entries, compressed. 400,000 files then take about 30 MB. */
  readonly packed: readonly Buffer[]
  /** The total size of the files. */
  readonly dataBytes: number
  /** The approximate size of the entries in the index file. */
  readonly indexBytes: number
}

function selectEntries(reader: SnapshotReader, root: string): ResultAsync<Selection, Failure> {
  return safeTry(async function* () {
    collectGarbage()
    // The index is often larger than the few files that someone wants back. Reading a whole backup also serves to test
    // it, so that takes nothing from this machine.
    if (root !== '/') {
      const local = selector(root)
      if (await reader.readLocalIndex(local.sink)) return ok(local.selection())
    }

    const stored = selector(root)
    yield* reader.dump(INDEX_FILE, stored.sink)
    return ok(stored.selection())
  })
}

/** Creates a sink for an index, which keeps the entries below `root` and those of its parents. */
function selector(root: string): {readonly sink: Sink; selection(): Selection} {
  const packed: Buffer[] = []
  let dataBytes = 0
  let indexBytes = 0
  async function* select(index: Chunks): AsyncGenerator<string> {
    let lines = ''
    for await (const entry of readIndex(index, (path) => overlaps(path, root))) {
      const path = toText(entry.path)
      const isParent = entry.type === 'directory' && isWithin(root, path)
      if (!isParent && !mayBeWithin(path, root)) continue

      dataBytes += entry.size
      lines += `${JSON.stringify({...entry, fingerprint: undefined})}\n`
      if (lines.length < 2 ** 16) continue

      indexBytes += lines.length
      yield lines
      lines = ''
    }

    yield lines
  }

  const sink: Sink = (index) =>
    pipeline(select(index), toBuffers, createGzip({level: 1}), async (chunks: AsyncIterable<Buffer>) => {
      for await (const chunk of chunks) packed.push(Buffer.from(chunk))
    })
  return {sink, selection: () => ({packed, dataBytes, indexBytes})}
}

function entriesOf({packed}: Selection): AsyncGenerator<IndexEntry, undefined> {
  return readIndex(Readable.from(packed).pipe(createGunzip()))
}

/** The index is untrusted, so each entry passes through a tar header, and gets the checks of an archive's entries. */
async function listEntries(selection: Selection, onFile: (file: IndexedFile) => Promise<void>): Promise<void> {
  const pending: Pick<IndexedFile, 'dataBytes' | 'sha256' | 'size'>[] = []
  async function* headers(): Chunks {
    const linked = hardLinker()
    for await (const stored of entriesOf(selection)) {
      const indexed = linked(stored)
      const {extents, size, ...metadata} = fromIndexEntry(indexed)
      const dataBytes = extents?.reduce((sum, [, length]) => sum + length, 0) ?? size
      pending.push({size, sha256: indexed.sha256, dataBytes})
      yield encodeHeader({...metadata, size: 0})
    }

    yield ARCHIVE_END
  }

  collectGarbage()
  for await (const {entry} of readEntries(headers())) await onFile({...entry, ...pending.shift()!})
}

async function planPieces(selection: Selection, isWanted: Filter, isRemote: boolean): Promise<Piece[]> {
  const planner = new PiecePlanner(selection.dataBytes, isRemote)
  const linked = hardLinker()
  const collect = pacedCollection()
  planner.add(INDEX_FILE, selection.indexBytes, false)
  for await (const entry of entriesOf(selection)) {
    collect()
    if (entry.size > 0) planner.add(entry.path, entry.size, linked(entry).size > 0 && isWanted(entry.path))
  }

  collectGarbage()
  return planner.finish()
}

async function readArchive(
  reader: SnapshotReader,
  selection: Selection,
  isWanted: Filter,
  sink: Sink,
): Promise<Result<void, Failure>> {
  const pieces = await planPieces(selection, isWanted, reader.isRemote)
  const contents = new PieceReader(pieces, (path, receiver) => reader.dump(path, receiver))
  let problem: Error | undefined
  async function* archive(): AsyncGenerator<Uint8Array, void> {
    try {
      yield* assemble(entriesOf(selection), isWanted, contents)
    } catch (error) {
      problem = error as Error
      throw error
    }
  }

  const chunks = archive()
  // This meter spans all pieces, so that the displayed progress does not start again with each one.
  const read = await ResultAsync.fromThrowable(sink, failureOfSink)(metered(chunks))
  await chunks.return()
  await contents.cancel()

  if (problem instanceof DownloadError) return err(problem.failed)
  if (problem !== undefined) return reader.damaged(problem.message)
  return read
}

async function* toBuffers(texts: AsyncIterable<string>): AsyncGenerator<Buffer> {
  for await (const text of texts) yield Buffer.from(text, 'latin1')
}

async function* assemble(entries: AsyncIterable<IndexEntry>, isWanted: Filter, contents: PieceReader): Chunks {
  const collect = pacedCollection()
  const linked = hardLinker()
  for await (const stored of entries) {
    collect()
    const indexed = linked(stored)
    if (!isWanted(indexed.path)) continue

    const entry = fromIndexEntry(indexed)
    yield encodeHeader(entry)
    if (entry.size > 0) yield* fileData(entry, indexed.sha256, await contents.find(entry))
  }

  await contents.finish()
  yield ARCHIVE_END
}

/**
 * Yields a file's data from a snapshot, skipping sparse holes. Verifies the data against the checksum recorded at
 * backup time.
 */
async function* fileData(entry: TarEntry, sha256: string | undefined, take: Take): Chunks {
  const hash = createHash('sha256')
  async function* hashed(length: number): Chunks {
    for await (const chunk of take(length)) {
      hash.update(chunk)
      yield chunk
    }
  }

  let position = 0
  let storedBytes = 0
  for (const [offset, length] of extentsOf(entry)) {
    if (offset > position) await drain(hashed(offset - position))

    yield* hashed(length)
    position = offset + length
    storedBytes += length
  }

  if (entry.size > position) await drain(hashed(entry.size - position))
  if (hash.digest('hex') !== sha256) throw new Error(`${toText(entry.path)} does not match its checksum`)

  yield padding(storedBytes)
}
