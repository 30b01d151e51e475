import {ByteReader} from '../../../../domain/shell/byte-reader.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {encodeHeader, extentsOf, padding, type Take, type TarEntry} from '../../../core/programs/tar-entries.js'

// The tar format lists a sparse file's holes before its data, but a disk that is streamed from ESXi cannot be scanned
// for holes in advance. So the disk is split into 16 MiB pieces ("windows") that fit in memory. Each is stored as a
// separate sparse file.

const WINDOW_BYTES = 2 ** 24
/** The smallest run of zeros that is stored as a sparse hole. */
const BLOCK_BYTES = 2 ** 12
const PIECE_BYTES = 2 ** 20
const ZEROS = Buffer.alloc(PIECE_BYTES)

/** The data of a sparse file without its holes, as chunks in order of their offset. */
export type Pieces = AsyncIterable<{readonly offset: number; readonly bytes: Uint8Array}>

/** Returns the next entry of a tar archive. Throws if it is not called `name`, or is larger than `maxBytes`. */
export type NextEntry = (name: string, maxBytes: number) => Promise<{readonly entry: TarEntry; readonly take: Take}>

/**
 * Returns a tar header with constant metadata, so that unchanged data gives the same bytes and restic deduplicates it.
 */
function fileEntry(name: string, size: number): TarEntry {
  return {path: `/${name}`, type: 'file', mode: 0o600, uid: 0, gid: 0, mtime: '0', size}
}

/**
 * Returns the file name for one piece of a large file. The piece number is zero-padded, so that the names sort
 * correctly even for ESXi's largest disks (62 TB).
 */
function windowName(name: string, offset: number): string {
  return `${name}.${String(offset / WINDOW_BYTES).padStart(7, '0')}`
}

/** Returns the tar entry of a small file. */
export function encodeFile(name: string, bytes: Buffer): Buffer {
  return Buffer.concat([encodeHeader(fileEntry(name, bytes.length)), bytes, padding(bytes.length)])
}

/** Splits a large file into several tar entries. Concatenating them in name order gives the original file. */
export async function* encodeWindows(name: string, sizeBytes: number, chunks: Chunks): Chunks {
  const buffer = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, sizeBytes))
  const source = chunks[Symbol.asyncIterator]()
  const reader = new ByteReader({[Symbol.asyncIterator]: () => source})
  try {
    for (let offset = 0; offset < sizeBytes; offset += WINDOW_BYTES) {
      const window = buffer.subarray(0, Math.min(WINDOW_BYTES, sizeBytes - offset))
      let filled = 0
      for await (const part of reader.take(window.length)) {
        window.set(part, filled)
        filled += part.length
      }

      yield* encodeWindow(windowName(name, offset), window)
    }
  } finally {
    await source.return?.()
  }
}

function* encodeWindow(name: string, window: Buffer): Generator<Buffer> {
  const extents: [offset: number, length: number][] = []
  for (let offset = 0; offset < window.length; offset += BLOCK_BYTES) {
    const length = Math.min(BLOCK_BYTES, window.length - offset)
    if (window.compare(ZEROS, 0, length, offset, offset + length) === 0) continue

    const last = extents.at(-1)
    if (last !== undefined && last[0] + last[1] === offset) last[1] += length
    else extents.push([offset, length])
  }

  // If a sparse file ends with a hole, add an empty last extent. GNU tar needs it to get the file size right.
  yield encodeHeader({...fileEntry(name, window.length), extents: [...extents, [window.length, 0]]})
  for (const [start, length] of extents) {
    // Yield copies of the data, because the buffer is overwritten with the next part of the file while the consumer may
    // still be reading.
    for (let offset = start; offset < start + length; offset += PIECE_BYTES) {
      yield Buffer.from(window.subarray(offset, Math.min(offset + PIECE_BYTES, start + length)))
    }
  }

  const rest = padding(extents.reduce((sum, [, length]) => sum + length, 0))
  if (rest.length > 0) yield rest
}

/** Reassembles a large file from the series of small tar entries that `encodeWindows` split it into. */
export async function* decodeWindows(name: string, sizeBytes: number, next: NextEntry): Pieces {
  for (let start = 0; start < sizeBytes; start += WINDOW_BYTES) {
    const size = Math.min(WINDOW_BYTES, sizeBytes - start)
    const {entry, take} = await next(windowName(name, start), size)
    if (entry.size !== size) throw new Error(`${name} is incomplete`)

    for (const [position, length] of extentsOf(entry)) {
      let offset = start + position
      for await (const bytes of take(length)) {
        yield {offset, bytes}
        offset += bytes.length
      }
    }
  }
}

/** Yields all bytes of a file, with zeros for its holes. */
export async function* withZeros(pieces: Pieces, sizeBytes: number): Chunks {
  let position = 0
  function* zerosUpTo(end: number): Generator<Buffer> {
    for (; position < end; position = Math.min(position + PIECE_BYTES, end)) {
      yield ZEROS.subarray(0, Math.min(PIECE_BYTES, end - position))
    }
  }

  for await (const {bytes, offset} of pieces) {
    yield* zerosUpTo(offset)
    yield bytes
    position += bytes.length
  }

  yield* zerosUpTo(sizeBytes)
}
