/** Writes and reads VMA archives as Proxmox's `vma` does. It shares no code with the program, on purpose. */

import assert from 'node:assert/strict'
import {createHash, randomBytes} from 'node:crypto'

const BLOCK = 4096
export const CLUSTER = 16 * BLOCK
export const HEADER_BYTES = 12_800
const BLOBS = 12_288
const ZEROS = Buffer.alloc(BLOCK)

/** The ID of a disk, which starts at 1, and the number of a cluster in it. */
export type Position = readonly [disk: number, cluster: number]

interface Layout {
  /** Default: `positionsOf(disks)`. */
  readonly order?: readonly Position[]
  readonly clustersPerExtent?: number
  readonly names?: readonly string[]
}

/** Returns all clusters in order, with the last disk first as QEMU has it. */
export function positionsOf(disks: readonly Buffer[]): Position[] {
  const ofDisks = disks.map((disk, index) =>
    Array.from({length: Math.ceil(disk.length / CLUSTER)}, (_, cluster): Position => [index + 1, cluster]),
  )
  return ofDisks.toReversed().flat()
}

/** Writes the MD5 of a header into its field. */
export function seal(header: Buffer, offset: number): Buffer {
  header.fill(0, offset, offset + 16)
  createHash('md5').update(header).digest().copy(header, offset)
  return header
}

/** Returns the header of an archive with disks of these sizes, and a new UUID. */
export function vmaHeader(sizes: readonly number[], names: readonly string[] = []): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  header.write('VMA\0')
  header.writeUInt32BE(1, 4)
  randomBytes(16).copy(header, 8)
  let blob = 1
  for (const [index, size] of sizes.entries()) {
    const name = `${names[index] ?? `drive-scsi${index}`}\0`
    header.writeUInt16LE(name.length, BLOBS + blob)
    header.write(name, BLOBS + blob + 2)
    header.writeUInt32BE(blob, 4128 + 32 * index)
    header.writeBigUInt64BE(BigInt(size), 4136 + 32 * index)
    blob += 2 + name.length
  }

  header.writeUInt32BE(BLOBS, 48)
  header.writeUInt32BE(blob, 52)
  header.writeUInt32BE(HEADER_BYTES, 56)
  return seal(header, 32)
}

/** Returns an extent with these clusters. Whatever lies beyond the end of a disk's buffer is zeros. */
export function vmaExtent(header: Buffer, disks: readonly Buffer[], positions: readonly Position[]): Buffer {
  const extent = Buffer.alloc(512)
  const blocks: Buffer[] = []
  for (const [slot, [disk, cluster]] of positions.entries()) {
    let mask = 0
    for (let bit = 0; bit < 16; bit++) {
      const start = cluster * CLUSTER + bit * BLOCK
      const block = disks[disk - 1]?.subarray(start, start + BLOCK) ?? ZEROS
      if (block.equals(ZEROS.subarray(0, block.length))) continue

      mask |= 1 << bit
      blocks.push(Buffer.concat([block], BLOCK))
    }

    extent.writeUInt16BE(mask, 40 + 8 * slot)
    extent.writeUInt8(disk, 43 + 8 * slot)
    extent.writeUInt32BE(cluster, 44 + 8 * slot)
  }

  extent.write('VMAE')
  extent.writeUInt16BE(blocks.length, 6)
  header.copy(extent, 8, 8, 24)
  return Buffer.concat([seal(extent, 24), ...blocks])
}

export function writeVma(disks: readonly Buffer[], layout: Layout = {}): Buffer {
  const {clustersPerExtent = 59, names, order = positionsOf(disks)} = layout
  const sizes = disks.map(({length}) => length)
  const header = vmaHeader(sizes, names)
  const parts = [header]
  for (let start = 0; start < order.length; start += clustersPerExtent) {
    parts.push(vmaExtent(header, disks, order.slice(start, start + clustersPerExtent)))
  }

  return Buffer.concat(parts)
}

/** Returns the disks of an archive, and the clusters of each extent. Throws if `vma extract` would refuse it. */
export function readVma(archive: Buffer): {disks: Buffer[]; extents: Position[][]} {
  const header = archive.subarray(0, archive.readUInt32BE(56))
  assert.equal(header.toString('latin1', 0, 8), 'VMA\0\0\0\0\u0001')
  assert.ok(seal(Buffer.from(header), 32).equals(header), 'the checksum of the header')

  const disks: Buffer[] = []
  for (let entry = 4128; header.readUInt32BE(entry) !== 0; entry += 32) {
    disks.push(Buffer.alloc(Number(header.readBigUInt64BE(entry + 8))))
  }

  const extents: Position[][] = []
  for (let offset = header.length; offset < archive.length;) {
    const extent = archive.subarray(offset, offset + 512)
    assert.equal(extent.toString('latin1', 0, 4), 'VMAE')
    assert.ok(seal(Buffer.from(extent), 24).equals(extent), 'the checksum of an extent')
    assert.ok(extent.subarray(8, 24).equals(header.subarray(8, 24)), 'the UUID of an extent')

    const end = offset + 512 + extent.readUInt16BE(6) * BLOCK
    const positions: Position[] = []
    offset += 512
    for (let slot = 40; slot < 512; slot += 8) {
      const [disk, cluster] = [extent.readUInt8(slot + 3), extent.readUInt32BE(slot + 4)]
      if (disk !== 0) positions.push([disk, cluster])

      for (let bit = 0; bit < 16; bit++) {
        if ((extent.readUInt16BE(slot) & (1 << bit)) === 0) continue

        archive.copy(disks[disk - 1]!, cluster * CLUSTER + bit * BLOCK, offset, offset + BLOCK)
        offset += BLOCK
      }
    }

    assert.ok(offset === end && end <= archive.length, 'the size of an extent')
    extents.push(positions)
  }

  const sorted = (positions: readonly Position[]) => positions.map(String).sort()
  assert.deepEqual(sorted(extents.flat()), sorted(positionsOf(disks)), 'each cluster exactly once')
  return {disks, extents}
}
