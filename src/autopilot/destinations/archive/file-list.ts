import {Readable} from 'node:stream'
import {pipeline} from 'node:stream/promises'
import {createGunzip, gzipSync} from 'node:zlib'
import {defined} from '../../../domain/defined.js'
import {fileCollector, type FileQuery} from '../../core/drivers/destination.js'
import {fileLines} from '../../core/drivers/file-lines.js'
import {decodeUtf8} from '../../core/programs/file-names.js'
import {TarListing} from '../../core/programs/tar.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import type {SharedFolder} from '../shared-folder.js'
import {appendSealed, readSealed, Sealer, type Checksums, type Seal} from './sealed-file.js'

/**
 * The file list is compressed in batches of about this many characters. The batches can simply be appended, because
 * concatenated gzip streams form a valid gzip file.
 */
const BATCH_LENGTH = 2 ** 20

/** One line of a file list. Existing backups have these names, so they cannot change. `FileEntry` explains the fields. */
interface StoredFile {
  readonly path: string
  readonly type: string
  readonly modifiedAt?: number | undefined
  readonly sizeBytes?: number | undefined
  readonly sha256?: string | undefined
  readonly link?: string | undefined
}

/** `path` must stay first, because `fileLines` relies on that. */
function toStoredFile({link, modifiedAt, path, sha256, sizeBytes, type}: FileEntry): StoredFile {
  return {path, type, modifiedAt, sizeBytes, sha256, link}
}

function fromStoredFile({link, modifiedAt, path, sha256, sizeBytes, type}: StoredFile): FileEntry {
  return defined({path, type, modifiedAt, sizeBytes, sha256, link} satisfies Record<keyof FileEntry, unknown>)
}

/** The list of an archive's files, `ID.files.gz`, which has one JSON object per line. */
export interface FileListWriter {
  /** The parser that extracts the file list from a tar archive. The caller writes the archive's bytes to it. */
  readonly listing: TarListing
  /** Finishes writing the file list, and returns its checksums. Call this only after ending the input to `listing`. */
  finish(): Promise<Checksums>
  close(): Promise<void>
}

export async function createFileList(folder: SharedFolder, name: string): Promise<FileListWriter> {
  const file = await folder.createFile(name)
  const sealer = new Sealer()
  let batch = ''
  let writeError: Error | undefined
  const flush = async (): Promise<void> => {
    const data = gzipSync(batch)
    batch = ''
    // Save a write error, such as a full disk, for `finish` to throw. This code runs inside the tar parser, where any
    // error would be reported as a malformed archive.
    await appendSealed(file, sealer, data).catch((error: Error) => (writeError ??= error))
  }

  return {
    listing: new TarListing(async (entry) => {
      batch += `${JSON.stringify(toStoredFile(entry))}\n`
      if (batch.length >= BATCH_LENGTH) await flush()
    }),
    async finish() {
      await flush()
      if (writeError !== undefined) throw writeError

      await file.sync()
      return sealer.end()
    },
    close: () => file.close(),
  }
}

/** Reads a file list that this installation wrote. Throws if the list does not match its block checksums. */
export async function readFileList(
  folder: SharedFolder,
  name: string,
  seal: Seal,
  query?: FileQuery,
): Promise<FileEntry[]> {
  const {add, files, isWanted} = fileCollector(query)
  const stored = Readable.from(readSealed(folder, name, seal), {objectMode: false})
  await pipeline(stored, createGunzip({chunkSize: 2 ** 18}), async (chunks: AsyncIterable<Uint8Array>) => {
    for await (const lines of fileLines(chunks, isWanted)) {
      for (const line of lines) add(fromStoredFile(JSON.parse(decodeUtf8(line)) as StoredFile))
    }
  })
  return files
}
