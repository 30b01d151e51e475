import assert from 'node:assert/strict'
import {execFileSync} from 'node:child_process'
import {createHash, randomBytes} from 'node:crypto'
import {buffer} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import * as fc from 'fast-check'
import type {Chunks} from '../../../../../src/autopilot/core/programs/streams.js'
import {sortVma} from '../../../../../src/autopilot/destinations/guest-archives/sort-vma.js'
import {MIB} from '../../../../../src/domain/units.js'
import {
  CLUSTER,
  HEADER_BYTES,
  positionsOf,
  readVma,
  seal,
  vmaExtent,
  vmaHeader,
  writeVma,
  type Position,
} from '../../../../helpers/backup/vma.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

const ROUNDS = {numRuns: scaled({small: 25, full: 500})}
const NOISE = randomBytes(MIB)

/** The checksums of the disks from which QEMU 10.0 wrote both samples. The guest was written to during `busy`. */
const SAMPLE_DISKS = [
  '9870619c86b6c5b03820dc55d60707a06d0a7b9fdeb39101699f9cf236b1736c',
  '776746e3716ade35ba8f367fd6ca061c9fb29771361bb066c0e1f1118c91ceba',
  '0d599475f0dc753f1eb51ff6b7124e8cdf3541d08a7e33bb1817965a43dd3a22',
]

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')
const extentsOf = (archive: Buffer): Buffer => archive.subarray(archive.readUInt32BE(56))

async function* inChunks(bytes: Buffer, size: number): Chunks {
  for (let start = 0; start < bytes.length; start += size) yield bytes.subarray(start, start + size)
}

function sorted(archive: Buffer, limit?: number, chunkBytes = CLUSTER): Promise<Buffer> {
  return buffer(sortVma(inChunks(archive, chunkBytes), limit))
}

/** Disks of any size up to three extents, with data between holes. */
const anyDisks = fc.array(
  fc.tuple(fc.integer({min: 1, max: 150 * CLUSTER}), fc.array(fc.nat(), {maxLength: 6})).map(([size, seeds]) => {
    const disk = Buffer.alloc(size)
    for (const seed of seeds) NOISE.copy(disk, seed % size, seed % 1000, 1000 + (seed % (MIB - 1000)))

    NOISE.copy(disk, size - 1)
    return disk
  }),
  {minLength: 1, maxLength: 3},
)

const anyVm = anyDisks.chain((disks) => {
  const all = positionsOf(disks)
  return fc.record({
    order: fc.shuffledSubarray(all, {minLength: all.length}),
    clustersPerExtent: fc.integer({min: 1, max: 59}),
    // fast-check would print every byte of a counterexample.
    disks: fc.constant(() => disks),
  })
})

describe('sorting the archive of a VM', () => {
  it("gives two of QEMU's archives of the same disks the same extents", async () => {
    const rewritten: Buffer[] = []
    for (const name of ['idle', 'busy']) {
      const file = fileURLToPath(new URL(`../../../../fixtures/vma/${name}.vma.zst`, import.meta.url))
      const original = execFileSync('zstd', ['--decompress', '--stdout', file], {maxBuffer: 256 * MIB})
      const archive = await sorted(original)

      expect(readVma(archive).disks.map((disk) => sha256(disk))).to.deep.equal(SAMPLE_DISKS)
      expect(archive.subarray(48, HEADER_BYTES).equals(original.subarray(48, HEADER_BYTES)), 'configs').to.equal(true)
      rewritten.push(archive)
    }

    expect(sha256(extentsOf(rewritten[0]!))).to.equal(sha256(extentsOf(rewritten[1]!)))
  })

  it('keeps every disk for any order of clusters, however few may wait', async () => {
    const limits = fc.constantFrom(0, 10_000, MIB, 64 * MIB)
    const chunkSizes = fc.constantFrom(511, CLUSTER, 5 * MIB)
    const property = fc.asyncProperty(anyVm, limits, chunkSizes, async ({disks, ...layout}, limit, chunkBytes) => {
      const archive = await sorted(writeVma(disks(), layout), limit, chunkBytes)
      expect(readVma(archive).disks.map((disk) => sha256(disk))).to.deep.equal(disks().map((disk) => sha256(disk)))
    })
    await fc.assert(property, ROUNDS)
  })

  it('gives the same bytes for any order within each disk, in aligned extents', async () => {
    const property = fc.asyncProperty(anyVm, async ({clustersPerExtent, disks, order}) => {
      const diskByDisk = order.toSorted(([a], [b]) => b - a)
      const archive = await sorted(writeVma(disks(), {clustersPerExtent, order: diskByDisk}))
      expect(sha256(archive)).to.equal(sha256(await sorted(writeVma(disks()))))

      const {extents} = readVma(archive)
      expect(extents.flat()).to.deep.equal(positionsOf(disks()))
      expect(extents.filter(([first]) => first![1] % 59 !== 0)).to.deep.equal([])
    })
    await fc.assert(property, ROUNDS)
  })

  it('lets only the clusters leave early that are furthest ahead', async () => {
    const disks = [Buffer.alloc(100 * CLUSTER, 'waits for its turn'), Buffer.alloc(590 * CLUSTER, 'current')]
    const isEarly = ([disk, cluster]: Position) => (disk === 1 ? cluster >= 20 : cluster % 59 === 58)
    const all = positionsOf(disks)
    const order = [...all.slice(0, 59), ...all.slice(59).toSorted((a, b) => Number(isEarly(b)) - Number(isEarly(a)))]

    const {extents} = readVma(await sorted(writeVma(disks, {order}), 8 * MIB))

    const starts = extents.map(([first]) => first!.join(':'))
    expect(starts.join(' ')).to.equal('2:0 1:59 2:59 2:118 2:177 2:236 2:295 2:354 2:413 2:472 2:531 1:0')
  })

  it('holds back no more than its limit of a 2 TB disk whose clusters come far too early', async () => {
    const header = vmaHeader([2e12])
    const disk = Buffer.alloc(CLUSTER, 'data')
    let heldBytes = 0
    let mostHeld = 0
    async function* archive(): Chunks {
      yield header
      for (let round = 1; round <= 500; round++) {
        const extent = vmaExtent(header, [disk], [[1, 0]])
        extent.writeUInt32BE(round * 60_000, 44)
        seal(extent.subarray(0, 512), 24)
        mostHeld = Math.max(mostHeld, heldBytes)
        heldBytes += CLUSTER
        yield extent
      }
    }

    async function consume(): Promise<void> {
      for await (const {length} of sortVma(archive(), 4 * MIB)) if (length === CLUSTER) heldBytes -= CLUSTER
    }

    await assert.rejects(consume, /incomplete/)
    expect(mostHeld).to.be.within(3 * MIB, 4 * MIB)
  })

  it('refuses an archive that is cut anywhere, also between two extents', async () => {
    const property = fc.asyncProperty(anyVm, fc.nat(), async ({disks, ...layout}, seed) => {
      const archive = writeVma(disks(), layout)
      await assert.rejects(sorted(archive.subarray(0, seed % archive.length)), /incomplete/)

      const order = layout.order.slice(0, seed % layout.order.length)
      await assert.rejects(sorted(writeVma(disks(), {...layout, order})), /incomplete/)
    })
    await fc.assert(property, ROUNDS)
  })

  it('refuses a changed header, and passes changed data on, which no checksum covers', async () => {
    const disks = [Buffer.alloc(3 * CLUSTER, 'data')]
    const archive = writeVma(disks)
    const dataOffset = HEADER_BYTES + 512
    const offsets = fc.oneof(fc.nat(63), fc.integer({min: HEADER_BYTES, max: dataOffset}), fc.nat(archive.length - 1))
    const property = fc.asyncProperty(offsets, fc.integer({min: 1, max: 255}), async (offset, bits) => {
      const changed = Buffer.from(archive)
      changed[offset]! ^= bits
      if (offset < dataOffset) await assert.rejects(sorted(changed))
      else assert.deepEqual(readVma(await sorted(changed)).disks, readVma(changed).disks)
    })
    await fc.assert(property, {numRuns: 4 * ROUNDS.numRuns})
  })

  describe('with valid checksums', () => {
    const disks = [Buffer.alloc(100 * CLUSTER)]
    const all = positionsOf(disks)
    const withFirst = (...positions: readonly Position[]) => writeVma(disks, {order: [...positions, ...all]})

    function changed(start: number, length: number, checksumOffset: number, offset: number): Buffer {
      const archive = writeVma(disks)
      archive[start + offset]! += 1
      seal(archive.subarray(start, start + length), checksumOffset)
      return archive
    }

    const refusals: Record<string, () => Buffer> = {
      'version 2': () => changed(0, HEADER_BYTES, 32, 7),
      "the VM's memory": () => writeVma([...disks, Buffer.alloc(CLUSTER)], {names: ['drive-scsi0', 'vmstate']}),
      'larger than 64 TiB': () => vmaHeader([2 ** 50]),
      'an extent of another archive': () => changed(HEADER_BYTES, 512, 24, 8),
      'a wrong size': () => changed(HEADER_BYTES, 512, 24, 7),
      'an unknown disk': () => changed(HEADER_BYTES, 512, 24, 42),
      'beyond the end': () => withFirst([1, 100]),
    }
    for (const [reason, archive] of Object.entries(refusals)) {
      it(`refuses an archive because of "${reason}"`, () => assert.rejects(sorted(archive()), new RegExp(reason)))
    }

    it('refuses a repeated cluster that waits, has left early or has left in order', async () => {
      await assert.rejects(sorted(withFirst([1, 70])), /twice/)
      await assert.rejects(sorted(withFirst([1, 70]), 0), /twice/)
      await assert.rejects(sorted(withFirst(...all.slice(0, 59))), /twice/)
    })
  })
})
