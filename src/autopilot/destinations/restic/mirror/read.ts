import {createHash} from 'node:crypto'
import {Readable} from 'node:stream'
import {pipeline} from 'node:stream/promises'
import {createGunzip, createGzip} from 'node:zlib'
import {ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {commonTree, parentOf} from '../../../backup/changes/paths.js'
import {fileCollector, type FileQuery} from '../../../core/drivers/destination.js'
import {sinkFailure, type Sink, type Stream} from '../../../core/drivers/payload.js'
import {collectGarbage} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import {drain, type Chunks} from '../../../core/programs/streams.js'
import {
  ARCHIVE_END,
  ByteReader,
  encodeHeader,
  extentsOf,
  padding,
  readEntries,
  type Take,
} from '../../../core/programs/tar-entries.js'
import {toText} from '../../../core/programs/tar-format.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'
import {hardLinker, INDEX_FILE, listIndex, readIndex, type IndexEntry} from './index-file.js'

/** Reads files from one restic snapshot. */
export interface SnapshotReader {
  /** Streams a path from the snapshot to `sink`. A file is sent as it is, and a directory as a tar archive. */
  dump(path: string, sink: Sink): ResultAsync<void, Failure>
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
  // A restore reads the stream twice. restic needs much memory for a large index, so that is downloaded only once.
  let selection: Selection | undefined
  return {
    format: 'tar',
    read: (sink) =>
      safeTry(async function* () {
        selection ??= yield* selectEntries(reader, root)
        yield* await readArchive(reader, selection, sink)
        return ok([])
      }),
    subtree: (path) => indexedStream(reader, path),
  }
}

/**
 * Lists the files of a restic snapshot with their checksums, by reading the index file stored in the snapshot. Returns
 * the failures of `SnapshotReader.dump`.
 */
export function indexedFiles(reader: SnapshotReader, query?: FileQuery): ResultAsync<readonly FileEntry[], Failure> {
  const {add, files} = fileCollector(query)
  const sink: Sink = async (index) => {
    for await (const file of listIndex(index)) add(file)
  }

  return reader.dump(INDEX_FILE, sink).map(() => files)
}

/** The entries of a snapshot's index that belong to one file or folder. */
interface Selection {
  /** The entries, compressed. 400,000 files then take about 30 MB. */
  readonly packed: readonly Buffer[]
  /** The innermost path that holds all their contents. Undefined if all files are empty. */
  readonly source: {readonly path: string; readonly isFile: boolean} | undefined
}

function selectEntries(reader: SnapshotReader, root: string): ResultAsync<Selection, Failure> {
  const packed: Buffer[] = []
  let source: Selection['source']
  async function* select(index: Chunks): AsyncGenerator<string> {
    let lines = ''
    for await (const entry of readIndex(index)) {
      const path = toText(entry.path)
      const isParent = entry.type === 'directory' && isWithin(root, path)
      if (!isParent && !isWithin(path, root)) continue
      if (entry.size > 0) {
        // restic cannot be given a path that is not valid UTF-8. For such a path, read the nearest parent directory
        // with a valid name instead.
        const readable = (path === root ? path : parentOf(path)).replace(/\/[^/]*\uFFFD.*/s, '') || '/'
        const common = commonTree([source?.path ?? readable, readable])
        source = {path: common, isFile: common === path}
      }

      lines += `${JSON.stringify({...entry, fingerprint: undefined})}\n`
      if (lines.length < 2 ** 16) continue

      yield lines
      lines = ''
    }

    yield lines
  }

  const sink: Sink = (index) =>
    pipeline(select(index), toBuffers, createGzip({level: 1}), async (chunks: AsyncIterable<Buffer>) => {
      for await (const chunk of chunks) packed.push(Buffer.from(chunk))
    })
  collectGarbage()
  return reader.dump(INDEX_FILE, sink).map(() => ({packed, source}))
}

async function readArchive(
  reader: SnapshotReader,
  {packed, source}: Selection,
  sink: Sink,
): Promise<Result<void, Failure>> {
  collectGarbage()
  let defect: string | undefined
  async function* archive(data: Chunks): Chunks {
    try {
      const entries = readIndex(Readable.from(packed).pipe(createGunzip()))
      yield* assemble(entries, source?.isFile === false ? directoryContents(data) : fileContents(data))
    } catch (error) {
      defect = (error as Error).message
      throw error
    }
  }

  const read =
    source === undefined
      ? await ResultAsync.fromThrowable(sink, sinkFailure)(archive(Readable.from([])))
      : await reader.dump(source.path, (data) => sink(archive(data)))
  // When restic fails, its output ends early, which looks like a damaged backup. Report restic's error in that case.
  const isDamaged = defect !== undefined && (read.isOk() || read.error.message.endsWith(defect))
  if (isDamaged) return reader.damaged(defect!)
  return read
}

async function* toBuffers(texts: AsyncIterable<string>): AsyncGenerator<Buffer> {
  for await (const text of texts) yield Buffer.from(text, 'latin1')
}

/** The output of `restic dump`. */
interface Contents {
  /** Skips ahead in the output of `restic dump` to the contents of the given file. */
  find(entry: IndexEntry): Promise<Take>
  end(): Promise<void>
}

function directoryContents(data: Chunks): Contents {
  const files = readEntries(data)
  return {
    async find({path, size}) {
      for (let next = await files.next(); next.done !== true; next = await files.next()) {
        const {entry, take} = next.value
        if (entry.path === path && entry.size === size) return take
      }

      throw new Error(`${toText(path)} is missing`)
    },
    end: () => drain(files),
  }
}

function fileContents(data: Chunks): Contents {
  const reader = new ByteReader(data)
  return {find: () => Promise.resolve((length) => reader.take(length)), end: () => drain(data)}
}

async function* assemble(entries: AsyncIterable<IndexEntry>, contents: Contents): Chunks {
  const linked = hardLinker()
  for await (const stored of entries) {
    const entry = linked(stored)
    yield encodeHeader(entry)
    if (entry.size > 0) yield* fileData(entry, await contents.find(entry))
  }

  await contents.end()
  yield ARCHIVE_END
}

/**
 * Yields a file's data from a snapshot, skipping sparse holes. Verifies the data against the checksum recorded at
 * backup time.
 */
async function* fileData(entry: IndexEntry, take: Take): Chunks {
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
  if (hash.digest('hex') !== entry.sha256) throw new Error(`${toText(entry.path)} does not match its checksum`)

  yield padding(storedBytes)
}
