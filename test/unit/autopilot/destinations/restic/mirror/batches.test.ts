import os from 'node:os'
import {expect} from 'chai'
import {backlogOf, batchLimit, speedIn} from '../../../../../../src/autopilot/destinations/restic/mirror/batches.js'
import {PackedList} from '../../../../../../src/autopilot/destinations/restic/mirror/changes.js'
import {GIB, KIB, MIB} from '../../../../../../src/domain/units.js'

const DISK = os.tmpdir()

function library(files: number, sizeBytes: number) {
  const list = new PackedList()
  for (let number = 0; number < files; number++) list.push([number, sizeBytes].join('\0\0'))

  return backlogOf(list)
}

function work(freeGib: number, freeInodes = Infinity) {
  return {folder: DISK, freeBytes: freeGib * GIB, freeInodes}
}

describe('the batches of a mirror', () => {
  const terabyte = library(1024, GIB)
  const mirror = {bytes: 2 * GIB, inodes: 1024}

  it('a backup aims for ten batches, unless they would exceed 32 GiB or 50,000 files', () => {
    const backlogs = [library(100, GIB), terabyte, library(600_000, KIB)]
    expect(backlogs.map(({batches}) => batches)).to.deep.equal([10, 32, 12])
  })

  it("on the repository's disk, a batch gets only the space that the backup leaves", () => {
    expect(speedIn(work(1536), terabyte, mirror, DISK)).to.be.above(1)
    expect(speedIn(work(1069), terabyte, mirror, DISK)).to.be.closeTo(0.5, 0.01)
    expect(speedIn(work(1025), terabyte, mirror, DISK)).to.equal(0)
    expect(speedIn(work(100), terabyte, mirror, undefined)).to.be.above(1)
  })

  it("on the repository's disk, a mirror leaves the inodes for the pack files", () => {
    expect(speedIn(work(1536, 60_000), terabyte, mirror, DISK)).to.equal(0)
    expect(speedIn(work(1536, 60_000), terabyte, mirror, undefined)).to.be.above(1)
  })

  it('a folder is slow if its spare inodes do not hold a tenth of the files', () => {
    expect(speedIn(work(100, 1100), library(1000, KIB), {bytes: MIB, inodes: 1000}, undefined)).to.equal(0.5)
  })

  it("on the repository's disk, a batch is limited to about a tenth, but a small change is not split", () => {
    const backlog = library(100, GIB)
    expect(batchLimit(work(150), backlog, DISK)).to.be.closeTo(11 * GIB, MIB)
    expect(batchLimit(work(150), backlog, undefined)).to.equal(32 * GIB)
    expect(batchLimit(work(150), library(100, MIB), DISK)).to.be.above(100 * MIB)
  })
})
