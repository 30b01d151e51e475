import {DamagedArchiveError} from '../../../domain/backup/damage.js'
import {dictionary} from '../../../domain/dictionary.js'
import {decodeUtf8, toBytes, toText, type ByteString} from './file-names.js'
import type {Chunks} from './streams.js'

export {toBytes, toText, type ByteString}

export const BLOCK = 512
/**
 * Maximum size of a tar entry's headers. Without it, a malicious archive could exhaust memory with long names and pax
 * records.
 */
const MAX_HEADER_BYTES = 2 ** 23
const HEADER_TOO_LARGE = 'a tar header is too large'
const NAME_BYTES = 100
const SIZE_OFFSET = 124
const CHECKSUM_OFFSET = 148
const TYPE_OFFSET = 156
const EMPTY_BLOCK = Buffer.alloc(BLOCK)
const NO_BYTES = Buffer.alloc(0)

/** Maps type flags to the tar entry types that never have contents. The size in their headers is ignored. */
const TYPES_WITHOUT_CONTENTS = dictionary<string>({
  1: 'link',
  2: 'symlink',
  3: 'character-device',
  4: 'block-device',
  5: 'directory',
  6: 'fifo',
})
const TYPES_WITH_CONTENTS = dictionary<string>({'\0': 'file', 0: 'file', 7: 'contiguous-file'})
/**
 * The type flags of tar headers that only hold metadata for the next entry: pax records, global pax records, and GNU
 * long names and links.
 */
const EXTENSIONS = 'xgLNK'

export interface TarHeader {
  /** Lossy, like the names that Docker prints. `raw` has the bytes. */
  readonly name: string
  /** The entry type: `file`, `directory`, `symlink`, `link` (a hard link), `fifo` and so on. */
  readonly type: string
  readonly link: string
  /** The entry's modification time in seconds since 1970, with fractions. */
  readonly modifiedAt: number
  /** The number of bytes that the entry's contents take up in the tar archive. */
  readonly storedBytes: number
  /** The full size of a sparse file, including its holes. */
  readonly sparseBytes: number | undefined
  /** The entry's name, link target and pax records as undecoded bytes. */
  readonly raw: {
    readonly name: ByteString
    readonly link: ByteString
    readonly records: ReadonlyMap<string, ByteString>
  }
}

/**
 * A piece of a tar stream. The kind `other` is used for padding, the end-of-archive marker, and all bytes after a
 * format error.
 */
export type TarPiece =
  | {readonly kind: 'header'; readonly bytes: Buffer; readonly header: TarHeader}
  | {readonly kind: 'contents' | 'other'; readonly bytes: Buffer}

/**
 * Splits a streamed tar archive into headers, data and padding, without losing a byte. The `tar-stream` package is not
 * used, because it hides the raw headers and is slow for many small files.
 */
export class TarSplitter {
  /** Why the stream is not a valid tar archive. Undefined while no error was found. */
  defect: string | undefined
  /** The bytes of an incomplete tar header, buffered until the rest arrives. */
  pending: Buffer = NO_BYTES
  readonly #globalRecords = new Map<string, string>()
  #globalBytes = 0
  #contentBytes = 0
  #paddingBytes = 0
  #emptyBlocks = 0
  #hasEntries = false

  /**
   * True once the two empty blocks that end a tar archive were seen. They are the only way to detect truncation between
   * two files.
   */
  get isComplete(): boolean {
    return this.defect === undefined && this.#emptyBlocks >= 2 && this.pending.length === 0
  }

  /**
   * Returns the error for an archive that is not complete. It is no proof of damage if the first header is invalid, if
   * only our size limit is exceeded, or if the defect follows an empty block, where tar stops reading.
   */
  error(): Error {
    const message = this.defect ?? 'the end of the archive is missing'
    const isDamaged = this.#hasEntries && this.#emptyBlocks === 0 && this.defect !== HEADER_TOO_LARGE
    return isDamaged ? new DamagedArchiveError(message) : new Error(message)
  }

  split(chunk: Uint8Array): TarPiece[] {
    const view = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    const data = this.pending.length === 0 ? view : Buffer.concat([this.pending, view])
    const pieces: TarPiece[] = []
    let offset = 0
    while (offset < data.length) {
      const piece = this.#pieceAt(data, offset)
      if (piece === undefined) break

      pieces.push(piece)
      offset += piece.bytes.length
    }

    this.pending = data.subarray(offset)
    return pieces
  }

  #pieceAt(data: Buffer, offset: number): TarPiece | undefined {
    if (this.defect !== undefined) return {kind: 'other', bytes: data.subarray(offset)}
    if (this.#contentBytes > 0) {
      const bytes = data.subarray(offset, offset + this.#contentBytes)
      this.#contentBytes -= bytes.length
      return {kind: 'contents', bytes}
    }

    if (this.#paddingBytes > 0) {
      const bytes = data.subarray(offset, offset + this.#paddingBytes)
      this.#paddingBytes -= bytes.length
      return {kind: 'other', bytes}
    }

    if (data[offset] === 0 && EMPTY_BLOCK.equals(data.subarray(offset, offset + BLOCK))) {
      this.#emptyBlocks++
      return {kind: 'other', bytes: data.subarray(offset, offset + BLOCK)}
    }

    try {
      return this.#headerAt(data, offset)
    } catch (error) {
      this.defect = (error as Error).message
      return this.#pieceAt(data, offset)
    }
  }

  /**
   * Reads a tar header together with the pax records and GNU long names that precede it. Returns undefined if more data
   * is needed.
   */
  #headerAt(data: Buffer, start: number): TarPiece | undefined {
    let records = this.#globalRecords
    let longName: string | undefined
    let longLink: string | undefined
    for (let offset = start; offset + BLOCK <= data.length;) {
      if (checksumOf(data, offset) !== numberAt(data, offset + CHECKSUM_OFFSET, 8)) {
        throw new Error('invalid tar header')
      }

      const flag = String.fromCodePoint(data[offset + TYPE_OFFSET]!)
      const body = offset + BLOCK
      if (!EXTENSIONS.includes(flag)) {
        const header = headerOf(data, offset, {flag, records, longName, longLink})
        this.#contentBytes = header.storedBytes
        this.#paddingBytes = padded(header.storedBytes) - header.storedBytes
        this.#emptyBlocks = 0
        this.#hasEntries = true
        return {kind: 'header', bytes: data.subarray(start, body), header}
      }

      const size = validSize(numberAt(data, offset + SIZE_OFFSET, 12))
      offset = body + padded(size)
      if (this.#globalBytes + offset - start > MAX_HEADER_BYTES) throw new Error(HEADER_TOO_LARGE)
      if (offset > data.length) return undefined
      if (flag === 'x') {
        records = readRecords(data, body, size, new Map(this.#globalRecords))
      } else if (flag === 'K') {
        longLink = textAt(data, body, size)
      } else if (flag !== 'g') {
        longName = textAt(data, body, size)
      } else if (offset - start > BLOCK + padded(size)) {
        throw new Error('invalid tar header')
      } else {
        this.#globalBytes += size
        readRecords(data, body, size, this.#globalRecords)
        return {kind: 'other', bytes: data.subarray(start, offset)}
      }
    }

    return undefined
  }
}

interface Extensions {
  readonly flag: string
  readonly records: ReadonlyMap<string, string>
  readonly longName: string | undefined
  readonly longLink: string | undefined
}

function headerOf(data: Buffer, offset: number, {flag, longLink, longName, records}: Extensions): TarHeader {
  const name = records.get('GNU.sparse.name') ?? records.get('path') ?? longName ?? nameAt(data, offset)
  // Old versions of tar mark a directory only with a trailing slash.
  const isDirectory = TYPES_WITH_CONTENTS[flag] !== undefined && name.endsWith('/')
  const emptyType = isDirectory ? 'directory' : TYPES_WITHOUT_CONTENTS[flag]
  const size = validSize(records.get('size') ?? numberAt(data, offset + SIZE_OFFSET, 12))
  const isSparse = records.get('GNU.sparse.major') === '1'
  const link = records.get('linkpath') ?? longLink ?? textAt(data, offset + 157, NAME_BYTES)
  return {
    name: decodeUtf8(name),
    raw: {name, link, records},
    type: emptyType ?? TYPES_WITH_CONTENTS[flag] ?? 'unknown',
    link: decodeUtf8(link),
    // Prefer the pax `mtime` record, because the header field cannot hold times before 1970 or after 2242.
    modifiedAt: Number(records.get('mtime') ?? numberAt(data, offset + 136, 12)),
    storedBytes: emptyType === undefined ? size : 0,
    sparseBytes: isSparse ? validSize(records.get('GNU.sparse.realsize') ?? '') : undefined,
  }
}

/**
 * Reads the file name from a tar header. Only the ustar format has a name prefix; GNU's format uses that field for
 * other data.
 */
function nameAt(data: Buffer, offset: number): string {
  const name = textAt(data, offset, NAME_BYTES)
  const hasPrefix = data[offset + 345] !== 0 && textAt(data, offset + 257, 6) === 'ustar'
  return hasPrefix ? `${textAt(data, offset + 345, 155)}/${name}` : name
}

/** Adds pax records to `records`. Each has the form `LENGTH KEY=VALUE\n`, and its length counts bytes. */
function readRecords(data: Buffer, start: number, size: number, records: Map<string, string>): Map<string, string> {
  for (let offset = start; offset < start + size && data[offset] !== 0;) {
    const length = Number.parseInt(data.toString('latin1', offset, offset + 8), 10)
    const isInside = length > 0 && offset + length <= start + size
    const match = isInside ? /^\d+ ([^=]*)=(.*)\n$/s.exec(data.toString('latin1', offset, offset + length)) : null
    if (match === null) throw new Error('invalid pax record')

    records.set(match[1]!, match[2]!)
    offset += length
  }

  return records
}

function textAt(data: Buffer, start: number, maxBytes: number): string {
  let end = start
  while (end < start + maxBytes && data[end] !== 0) end++
  return end === start ? '' : data.toString('latin1', start, end)
}

/** Reads an octal field, or a base-256 field, which GNU tar uses for large and negative numbers. Returns NaN for anything else. */
export function numberAt(data: Buffer, start: number, length: number): number {
  const end = start + length
  if (data[start]! >= 0x80) {
    const bits = length * 8 - 1
    return Number(BigInt.asIntN(bits, BigInt(`0x${data.toString('hex', start, end)}`)))
  }

  let offset = start
  let value = 0
  while (offset < end && data[offset] === 0x20) offset++
  for (; offset < end && data[offset] !== 0 && data[offset] !== 0x20; offset++) {
    const digit = data[offset]! - 0x30
    value = digit >= 0 && digit < 8 ? value * 8 + digit : Number.NaN
  }

  return value
}

function validSize(value: number | string): number {
  // Require decimal digits, because `Number` also accepts forms that tar rejects, such as `0x200`.
  const size = typeof value === 'string' && !/^\d+$/.test(value) ? Number.NaN : Number(value)
  if (!Number.isSafeInteger(size) || size < 0) throw new Error('invalid size in a tar header')
  return size
}

/** Computes the checksum of a tar header by adding up its bytes. The checksum field itself is treated as spaces. */
function checksumOf(data: Buffer, start: number): number {
  let sum = 8 * 0x20
  for (let index = 0; index < BLOCK; index++) sum += data[start + index]!

  for (let index = 0; index < 8; index++) sum -= data[start + CHECKSUM_OFFSET + index]!
  return sum
}

/** Rounds a size up to a multiple of the tar block size. */
export function padded(bytes: number): number {
  return Math.ceil(bytes / BLOCK) * BLOCK
}

/**
 * GNU tar writes its process ID into the header of each sparse file, as the dummy name `GNUSparseFile.PID/NAME`. This
 * removes the ID, so that unchanged files give identical archives. The real name is in a pax record, and is not
 * affected.
 * @param onHeader called for each entry, so that the caller need not parse the archive again
 */
export async function* withoutProcessIds(chunks: Chunks, onHeader?: (header: TarHeader) => void): Chunks {
  const splitter = new TarSplitter()
  for await (const chunk of chunks) {
    const parts = splitter.split(chunk).map((piece) => {
      if (piece.kind !== 'header') return piece.bytes

      onHeader?.(piece.header)
      return piece.header.sparseBytes === undefined ? piece.bytes : withFixedPlaceholder(piece.bytes)
    })
    if (parts.length > 0) yield parts.length === 1 ? parts[0]! : Buffer.concat(parts)
  }

  if (splitter.pending.length > 0) yield splitter.pending
}

/**
 * GNU tar stores a sparse file under the name `GNUSparseFile.PID/NAME`. Replaces the PID with 0, so that unchanged
 * files produce identical archives.
 * @param blocks a pax header, its records, and the header of a sparse file. Anything else is returned unchanged.
 */
function withFixedPlaceholder(blocks: Buffer): Buffer {
  const {records, rest} = splitPaxHeader(blocks)
  if (rest.length !== BLOCK || !records.some((record) => /^\d+ GNU\.sparse\.name=/.test(record))) return blocks

  // For a sparse file, the pax `path` record holds only a dummy name that contains tar's process ID. Drop the record to
  // keep the archive reproducible.
  const kept = records.filter((record) => !/^\d+ path=/.test(record))
  const placeholder = rest.toString('latin1', 0, NAME_BYTES)
  // tar stores a sparse file as `GNUSparseFile.PID/name`. To get the same bytes on every run, replace the PID with 0.
  // Also cut long names to a fixed length, because where tar cuts them depends on the PID's length.
  const name = placeholder.replaceAll(/(?<=GNUSparseFile\.)\d+/g, '0').slice(0, NAME_BYTES - 6)
  return Buffer.concat([
    ...paxHeaderWith(blocks, kept),
    // Remove a trailing slash, which would turn the tar entry into a directory.
    withField(rest, 0, name.replace(/\/$/, '').padEnd(NAME_BYTES, '\0')),
  ])
}

/**
 * Drops the `atime` and `ctime` records from a tar archive. Reading a file changes the first, and tar restores neither.
 * Throws `TarSplitter.error`, or an `Error` at an entry of unknown type, whose size may mean something else.
 */
export async function* withoutAccessTimes(chunks: Chunks): Chunks {
  const splitter = new TarSplitter()
  for await (const chunk of chunks) {
    const parts = splitter.split(chunk).flatMap((piece) => {
      if (piece.kind !== 'header') return piece.bytes
      if (piece.header.type === 'unknown') throw new Error('it has a tar entry of an unknown type')

      const {records, rest} = splitPaxHeader(piece.bytes)
      const kept = records.filter((record) => !/^\d+ [ac]time=/.test(record))
      return kept.length === records.length ? piece.bytes : [...paxHeaderWith(piece.bytes, kept), rest]
    })
    if (splitter.defect !== undefined) throw splitter.error()
    if (parts.length > 0) yield parts.length === 1 ? parts[0]! : Buffer.concat(parts)
  }

  if (!splitter.isComplete) throw splitter.error()
}

/**
 * Returns the whole records of the pax header with which an entry starts, if any, and the blocks after that header.
 * @param blocks the header blocks of an entry, which `TarSplitter` has validated
 */
function splitPaxHeader(blocks: Buffer): {records: ByteString[]; rest: Buffer} {
  if (blocks.toString('latin1', TYPE_OFFSET, TYPE_OFFSET + 1) !== 'x') return {records: [], rest: blocks}

  const size = numberAt(blocks, SIZE_OFFSET, 12)
  const text = blocks.toString('latin1', BLOCK, BLOCK + size)
  const records: ByteString[] = []
  for (let offset = 0; offset < size && text[offset] !== '\0'; offset += records.at(-1)!.length) {
    records.push(text.slice(offset, offset + Number.parseInt(text.slice(offset, offset + 8), 10)))
  }

  return {records, rest: blocks.subarray(BLOCK + padded(size))}
}

/** Returns the pax header with which `blocks` start, with other records. Without any, an entry needs no such header. */
function paxHeaderWith(blocks: Buffer, records: readonly ByteString[]): Buffer[] {
  const text = records.join('')
  if (text === '') return []

  const header = withField(blocks.subarray(0, BLOCK), SIZE_OFFSET, `${text.length.toString(8).padStart(11, '0')}\0`)
  return [header, Buffer.from(text.padEnd(padded(text.length), '\0'), 'latin1')]
}

/**
 * Adds pax records to a tar entry. The new records override the values in its header and in its existing records.
 * @param blocks the raw header blocks of the entry
 */
export function withRecords(blocks: Buffer, records: Readonly<Record<string, string>>): Buffer {
  const hasRecords = blocks.toString('latin1', TYPE_OFFSET, TYPE_OFFSET + 1) === 'x'
  const size = hasRecords ? numberAt(blocks, SIZE_OFFSET, 12) : 0
  const added = Object.entries(records).map(([key, value]) => paxRecord(toBytes(key), toBytes(value)))
  const body = Buffer.concat([blocks.subarray(BLOCK, BLOCK + size), Buffer.from(added.join(''), 'latin1')])
  const header = withField(blocks.subarray(0, BLOCK), TYPE_OFFSET, 'x')
  return Buffer.concat([
    withField(header, SIZE_OFFSET, `${body.length.toString(8).padStart(11, '0')}\0`),
    body,
    Buffer.alloc(padded(body.length) - body.length),
    blocks.subarray(hasRecords ? BLOCK + padded(size) : 0),
  ])
}

export function paxRecord(key: ByteString, value: ByteString | number): ByteString {
  const text = ` ${key}=${value}\n`
  // A pax record starts with its length, which includes the digits of the length itself.
  const digits = String(text.length + String(text.length).length).length
  return `${text.length + digits}${text}`
}

/** Returns a copy of a header block with another value in a field, and with the matching checksum. */
export function withField(header: Buffer, offset: number, value: string): Buffer {
  const changed = Buffer.from(header)
  changed.write(value, offset, 'latin1')
  changed.write(`${checksumOf(changed, 0).toString(8).padStart(6, '0')}\0 `, CHECKSUM_OFFSET, 'latin1')
  return changed
}
