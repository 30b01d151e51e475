/**
 * Reads and writes version 1 of VMA, the format of vzdump's backups of VMs. Numbers are big-endian.
 * https://git.proxmox.com/?p=pve-qemu.git;a=blob;f=vma_spec.txt
 */

import {createHash} from 'node:crypto'
import {DamagedArchiveError} from '../../../domain/backup/damage.js'
import type {ByteReader} from '../../../domain/shell/byte-reader.js'

/** An extent has a slot for this many clusters. */
export const EXTENT_SLOTS = 59

const BLOCK_BYTES = 4096
const CLUSTER_BYTES = 16 * BLOCK_BYTES
const UUID_OFFSET = 8
const UUID_BYTES = 16
const CHECKSUM_BYTES = 16
const MAX_DISKS = 255

/** The offsets of the fields in the archive's header. The names of disks and the config files follow as blobs. */
const HEADER = {version: 4, checksum: 32, blobs: 48, size: 56, disks: 4096, end: 12_288} as const
const DISK_ENTRY_BYTES = 32
/** The format allows 256 config files of 64 KiB. */
const MAX_HEADER_BYTES = 2 ** 25

/** The offsets of the fields in the header of an extent. The blocks of its clusters follow. */
const EXTENT = {blockCount: 4, checksum: 24, slots: 40, end: 512} as const
const SLOT_BYTES = 8
const NO_BLOCKS = Buffer.alloc(0)

/** Any UUID would do, but another one would upload every guest again. */
const FIXED_UUID = Buffer.alloc(UUID_BYTES, 'homelab')

export interface VmaHeader {
  readonly bytes: Buffer
  /** The number of clusters of each disk, by its ID. */
  readonly disks: ReadonlyMap<number, number>
}

/** 64 KiB of a disk. */
export interface Cluster {
  readonly disk: number
  readonly index: number
  /** Has a bit for each block of 4 KiB that is in `blocks`. The others are zeros. */
  readonly mask: number
  readonly blocks: Buffer
}

/** Reads the header of an archive. Throws if it is invalid, or if the archive has anything but disks and config files. */
export async function readHeader(reader: ByteReader): Promise<VmaHeader> {
  const start = await reader.read(HEADER.end)
  if (start.length < UUID_OFFSET) throw new Error('its first header is incomplete')
  if (start.toString('latin1', 0, HEADER.version) !== 'VMA\0') throw new Error('it is not a VMA archive')

  const version = start.readUInt32BE(HEADER.version)
  if (version !== 1) throw new Error(`it has version ${version} of the VMA format`)
  if (start.length < HEADER.end) throw new DamagedArchiveError('it is incomplete')

  const size = start.readUInt32BE(HEADER.size)
  if (size < HEADER.end || size > MAX_HEADER_BYTES) throw new Error('its header has an invalid size')

  const bytes = Buffer.concat([start, await readExactly(reader, size - HEADER.end)])
  if (!hasValidChecksum(bytes, HEADER.checksum)) throw new Error('its first header has a wrong checksum')
  return {bytes, disks: disksIn(bytes)}
}

function disksIn(header: Buffer): Map<number, number> {
  const blobs = header.subarray(header.readUInt32BE(HEADER.blobs))
  const disks = new Map<number, number>()
  for (let id = 1; id <= MAX_DISKS; id++) {
    const entry = header.subarray(HEADER.disks + id * DISK_ENTRY_BYTES)
    const nameOffset = entry.readUInt32BE(0)
    if (nameOffset === 0) continue

    // Unlike all other numbers, the length of a blob is little-endian.
    const name = blobs.toString('latin1', nameOffset + 2, nameOffset + 2 + blobs.readUInt16LE(nameOffset))
    if (name === 'vmstate\0') throw new Error("it has the VM's memory, which must stay in order")

    disks.set(id, Math.ceil(Number(entry.readBigUInt64BE(8)) / CLUSTER_BYTES))
  }

  return disks
}

/** Reads the next extent, and returns undefined at the end of the archive. Throws if it is invalid or incomplete. */
export async function readExtent(reader: ByteReader, header: VmaHeader): Promise<Cluster[] | undefined> {
  if (await reader.isAtEnd()) return undefined

  const extent = await readExactly(reader, EXTENT.end)
  if (!hasValidChecksum(extent, EXTENT.checksum)) throw new DamagedArchiveError('an extent has a wrong checksum')

  const isOwn =
    extent.toString('latin1', 0, EXTENT.blockCount) === 'VMAE' && uuidOf(extent).equals(uuidOf(header.bytes))
  if (!isOwn) throw new DamagedArchiveError('it has an extent of another archive')

  const clusters: Cluster[] = []
  for (let slot = EXTENT.slots; slot < EXTENT.end; slot += SLOT_BYTES) {
    const mask = extent.readUInt16BE(slot)
    // This includes the reserved byte before the ID, so that any use of it shows as an unknown disk.
    const disk = extent.readUInt16BE(slot + 2)
    if (disk === 0 && mask === 0) continue

    const blocks = mask === 0 ? NO_BLOCKS : await readExactly(reader, bitCount(mask) * BLOCK_BYTES)
    clusters.push({disk, index: extent.readUInt32BE(slot + 4), mask, blocks})
  }

  if (extent.readUInt32BE(EXTENT.blockCount) !== blockCountOf(clusters)) throw new Error('an extent has a wrong size')
  return clusters
}

/** Returns the header of an archive with the UUID that `encodeExtent` uses. */
export function encodeHeader(header: VmaHeader): Buffer {
  return sealed(Buffer.from(header.bytes), HEADER.checksum)
}

/** Returns the pieces of an extent with at most `EXTENT_SLOTS` clusters. They share the memory of the clusters. */
export function encodeExtent(clusters: readonly Cluster[]): Buffer[] {
  const extent = Buffer.alloc(EXTENT.end)
  extent.write('VMAE', 'latin1')
  extent.writeUInt32BE(blockCountOf(clusters), EXTENT.blockCount)
  for (const [position, {disk, index, mask}] of clusters.entries()) {
    const slot = EXTENT.slots + position * SLOT_BYTES
    extent.writeUInt16BE(mask, slot)
    extent.writeUInt16BE(disk, slot + 2)
    extent.writeUInt32BE(index, slot + 4)
  }

  const filled = clusters.filter(({mask}) => mask !== 0)
  return [sealed(extent, EXTENT.checksum), ...filled.map(({blocks}) => blocks)]
}

async function readExactly(reader: ByteReader, length: number): Promise<Buffer> {
  const bytes = await reader.read(length)
  if (bytes.length < length) throw new DamagedArchiveError('it is incomplete')
  return bytes
}

function uuidOf(header: Buffer): Buffer {
  return header.subarray(UUID_OFFSET, UUID_OFFSET + UUID_BYTES)
}

function blockCountOf(clusters: readonly Cluster[]): number {
  return clusters.reduce((sum, {blocks}) => sum + blocks.length / BLOCK_BYTES, 0)
}

function bitCount(mask: number): number {
  let count = 0
  for (let rest = mask; rest !== 0; rest >>= 1) count += rest & 1
  return count
}

/** The checksum of a header is the MD5 of all of it, with zeros in its own field. */
function checksumOf(header: Buffer, offset: number): Buffer {
  const hash = createHash('md5').update(header.subarray(0, offset))
  hash.update(Buffer.alloc(CHECKSUM_BYTES))
  return hash.update(header.subarray(offset + CHECKSUM_BYTES)).digest()
}

function hasValidChecksum(header: Buffer, offset: number): boolean {
  return header.subarray(offset, offset + CHECKSUM_BYTES).equals(checksumOf(header, offset))
}

/** Writes the fixed UUID and the checksum into a header, and returns it. */
function sealed(header: Buffer, checksumOffset: number): Buffer {
  FIXED_UUID.copy(header, UUID_OFFSET)
  checksumOf(header, checksumOffset).copy(header, checksumOffset)
  return header
}
