import {ByteReader} from '../../../domain/shell/byte-reader.js'
import type {Chunks} from './streams.js'
import {
  BLOCK,
  numberAt,
  padded,
  paxRecord,
  TarSplitter,
  withField,
  type ByteString,
  type TarHeader,
  type TarPiece,
} from './tar-format.js'
import {absoluteName} from './tar.js'

/** The tar entry types, indexed by their type flag. */
const TYPES = ['file', 'link', 'symlink', 'character-device', 'block-device', 'directory', 'fifo'] as const

/** All metadata of a tar entry, enough to write the entry again without loss. */
export interface TarEntry {
  /** Absolute path of the tar entry, without a trailing slash. `..` is not resolved. */
  readonly path: ByteString
  readonly type: (typeof TYPES)[number]
  readonly mode: number
  readonly uid: number
  readonly gid: number
  /** Modification time in seconds since 1970, with up to nine decimal places. */
  readonly mtime: string
  /** File size in bytes, including the holes of a sparse file. */
  readonly size: number
  readonly link?: ByteString | undefined
  readonly device?: readonly [major: number, minor: number] | undefined
  /** The PAX records with extended attributes and ACLs. */
  readonly attributes?: readonly PaxRecord[] | undefined
  /** The parts of a sparse file that are not holes. Only these are in the archive. */
  readonly extents?: readonly Extent[] | undefined
}

type PaxRecord = readonly [name: ByteString, value: ByteString]
type Extent = readonly [offset: number, length: number]

/** Returns the next `length` bytes of a tar entry's data. */
export type Take = (length: number) => Chunks

const MAX_EXTENTS = 2 ** 20
export const ARCHIVE_END = Buffer.alloc(2 * BLOCK)

/** Returns the byte ranges of a file that a tar archive stores: all of it, or the data ranges of a sparse file. */
export function extentsOf({extents, size}: TarEntry): readonly Extent[] {
  return extents ?? [[0, size]]
}

/** Returns the zero bytes that pad data of this length to a full tar block. */
export function padding(length: number): Buffer {
  return ARCHIVE_END.subarray(0, padded(length) - length)
}

/**
 * Yields each entry of a tar archive. File contents that the caller does not read are skipped. Throws if the archive is
 * malformed.
 */
export async function* readEntries(chunks: Chunks): AsyncGenerator<{entry: TarEntry; take: Take}, undefined> {
  const pieces = piecesOf(chunks)
  async function* contents(length: number): Chunks {
    for (let left = length; left > 0;) {
      const {bytes} = (await pieces.next()).value!
      left -= bytes.length
      yield bytes
    }
  }

  for await (const piece of pieces) {
    if (piece.kind !== 'header') continue

    const reader = new ByteReader(contents(piece.header.storedBytes))
    const entry = entryOf(piece.header, piece.bytes.subarray(-BLOCK))
    const extents = piece.header.sparseBytes === undefined ? undefined : await readExtents(reader, entry.size)
    yield {entry: extents === undefined ? entry : {...entry, extents}, take: (length) => reader.take(length)}
  }
}

async function* piecesOf(chunks: Chunks): AsyncGenerator<TarPiece, undefined> {
  const splitter = new TarSplitter()
  for await (const chunk of chunks) {
    yield* splitter.split(chunk)
    if (splitter.defect !== undefined) throw splitter.error()
  }

  if (!splitter.isComplete) throw splitter.error()
}

function entryOf(header: TarHeader, block: Buffer): TarEntry {
  const {link, name, records} = header.raw
  const type = TYPES.find((known) => known === header.type)
  const mtime = records.get('mtime') ?? String(header.modifiedAt)
  if (type === undefined || !/^-?\d{1,19}(?:\.\d{1,9})?$/.test(mtime)) throw new Error('invalid tar header')

  const attributes = [...records].filter(([key]) => /^(?:SCHILY\.(?:xattr|acl)|RHT)\./.test(key))
  const field = (offset: number): number => integer(numberAt(block, offset, 8))
  return {
    path: absoluteName(name),
    type,
    mode: field(100),
    uid: integer(records.get('uid') ?? field(108)),
    gid: integer(records.get('gid') ?? field(116)),
    mtime,
    size: type === 'file' ? (header.sparseBytes ?? header.storedBytes) : 0,
    ...(type.endsWith('link') && {link}),
    ...(type.endsWith('device') && {device: [field(329), field(337)]}),
    ...(attributes.length > 0 && {attributes}),
  }
}

/** Reads the extent map that precedes the data of a sparse file (GNU tar manual, "PAX Format, Version 1.0"). */
async function readExtents(reader: ByteReader, size: number): Promise<Extent[]> {
  const numbers: number[] = []
  for (let rest = ''; numbers.length <= 2 * (numbers[0] ?? 0);) {
    for await (const part of reader.take(BLOCK)) rest += Buffer.from(part).toString('latin1')

    const lines = rest.split('\n')
    rest = lines.pop()!
    if (lines.length === 0 || numbers.length > 2 * MAX_EXTENTS) {
      throw new Error('a sparse file has too many holes to be read from the archive')
    }

    numbers.push(...lines.map((line) => integer(line)))
  }

  let end = 0
  return Array.from({length: numbers[0]!}, (_, index) => {
    const [offset, length] = [numbers[1 + 2 * index]!, numbers[2 + 2 * index]!]
    if (offset < end || offset + length > size) throw new Error('the archive has a damaged sparse file')

    end = offset + length
    return [offset, length]
  })
}

function integer(value: number | string): number {
  const number = Number(value)
  if (!Number.isSafeInteger(number) || number < 0) {
    throw new Error('a tar header in the archive contains an invalid number')
  }

  return number
}

/** Encodes the header blocks of a tar entry, with names as `tar --directory=/ ./PATH` writes them. */
export function encodeHeader(entry: TarEntry): Buffer {
  const {attributes = [], extents, gid, link, mtime, size, type, uid} = entry
  const name = `.${entry.path}${type === 'directory' && entry.path !== '/' ? '/' : ''}`
  const map = extents === undefined ? '' : inBlocks(`${[extents.length, ...extents.flat()].join('\n')}\n`)
  const storedBytes = extentsOf(entry).reduce((sum, [, length]) => sum + length, map.length)
  const sparse = {'GNU.sparse.major': 1, 'GNU.sparse.minor': 0, 'GNU.sparse.name': name, 'GNU.sparse.realsize': size}
  const fields = {
    ...(extents === undefined ? {path: name} : sparse),
    ...(link !== undefined && {linkpath: link}),
    ...(!fits(storedBytes, 12) && {size: storedBytes}),
    uid,
    gid,
    mtime,
  }
  const records = [...Object.entries(fields), ...attributes].map(([key, value]) => paxRecord(key, value)).join('')
  const paxHeader = encodeBlock('./PaxHeader', 'x', records.length, entry)
  const header = encodeBlock(name, String(TYPES.indexOf(type)), storedBytes, entry)
  return Buffer.concat([paxHeader, Buffer.from(inBlocks(records), 'latin1'), header, Buffer.from(map)])
}

function encodeBlock(name: ByteString, flag: string, size: number, entry: TarEntry): Buffer {
  const {device: [major, minor] = [0, 0], gid, link = '', mode, mtime, uid} = entry
  const block = Buffer.alloc(BLOCK)
  function writeNumber(value: number, offset: number, length: number): void {
    // If a number does not fit into its tar header field, write 0. The PAX extended header has the real value.
    block.write((fits(value, length) ? value : 0).toString(8).padStart(length - 1, '0'), offset)
  }

  block.write(name, 0, 100, 'latin1')
  writeNumber(mode, 100, 8)
  writeNumber(uid, 108, 8)
  writeNumber(gid, 116, 8)
  writeNumber(size, 124, 12)
  writeNumber(Math.floor(Number(mtime)), 136, 12)
  block.write(link, 157, 100, 'latin1')
  block.write('ustar\u000000', 257)
  writeNumber(major, 329, 8)
  writeNumber(minor, 337, 8)
  return withField(block, 156, flag)
}

function fits(value: number, fieldLength: number): boolean {
  return value >= 0 && value < 8 ** (fieldLength - 1)
}

function inBlocks(text: ByteString): ByteString {
  return text.padEnd(padded(text.length), '\0')
}
