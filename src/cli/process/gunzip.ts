/**
 * Reads the gzip format (RFC 1952). Node's own gunzip fails if other data follows the archive, as the signature of an
 * OpenWrt image does, and then loses the end of its output.
 */

import {crc32, createInflateRaw} from 'node:zlib'

const MAGIC = Buffer.from('1f8b', 'hex')
const FLAGS = {headerCrc: 2, extra: 4, name: 8, comment: 16}
const FIXED_HEADER_BYTES = 10
/** Enough for the largest extra field, a name and a comment. */
const MAX_HEADER_BYTES = 128 * 1024
const TRAILER_BYTES = 8
const OUTPUT_BYTES = 256 * 1024

/** A stream whose next bytes can be inspected before they are consumed. */
class Input {
  private pending: Buffer = Buffer.alloc(0)

  constructor(private readonly chunks: AsyncIterator<Uint8Array>) {}

  /** Returns at least `count` bytes, or fewer at the end of the stream. */
  async peek(count: number): Promise<Buffer> {
    while (this.pending.length < count) {
      const next = await this.chunks.next()
      if (next.done === true) break

      this.pending = Buffer.concat([this.pending, next.value])
    }

    return this.pending
  }

  skip(count: number): void {
    this.pending = this.pending.subarray(count)
  }
}

/** Unpacks all members of an archive, and ignores the data after them. Throws if it is damaged or incomplete. */
export async function* gunzip(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const iterator = chunks[Symbol.asyncIterator]()
  const input = new Input(iterator)
  try {
    do {
      input.skip(headerLength(await input.peek(MAX_HEADER_BYTES)))
      let checksum = 0
      for await (const chunk of inflate(input)) {
        checksum = crc32(chunk, checksum)
        yield chunk
      }

      const trailer = await input.peek(TRAILER_BYTES)
      if (trailer.length < TRAILER_BYTES || trailer.readUInt32LE() !== checksum) throw new Error('wrong checksum')

      input.skip(TRAILER_BYTES)
    } while (startsMember(await input.peek(MAGIC.length)))
  } finally {
    // Not awaited, because a stalled download would delay it.
    void iterator.return?.()
  }
}

function startsMember(bytes: Buffer): boolean {
  return MAGIC.equals(bytes.subarray(0, MAGIC.length))
}

function headerLength(bytes: Buffer): number {
  if (!startsMember(bytes)) throw new Error('not in gzip format')

  const flags = bytes.readUInt8(3)
  let length = FIXED_HEADER_BYTES
  if (flags & FLAGS.extra) length += 2 + bytes.readUInt16LE(length)
  if (flags & FLAGS.name) length = bytes.indexOf(0, length) + 1
  if (flags & FLAGS.comment) length = bytes.indexOf(0, length) + 1
  return flags & FLAGS.headerCrc ? length + 2 : length
}

/** Unpacks one deflate stream, and leaves the bytes after it in the input. */
async function* inflate(input: Input): AsyncIterable<Buffer> {
  const inflater = createInflateRaw({chunkSize: OUTPUT_BYTES})
  let skipped = 0
  async function feed(): Promise<void> {
    for (let bytes = await input.peek(1); bytes.length > 0; bytes = await input.peek(1)) {
      await new Promise((resolve) => inflater.write(bytes, resolve))
      // The inflater leaves bytes unused only at the end of its stream.
      if (inflater.bytesWritten < skipped + bytes.length) return

      input.skip(bytes.length)
      skipped += bytes.length
    }

    inflater.end()
  }

  feed().catch((error: Error) => inflater.destroy(error))
  yield* inflater
  input.skip(inflater.bytesWritten - skipped)
}
