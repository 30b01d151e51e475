import {expect} from 'chai'
import {PoolWatch} from '../../../../src/domain/storage/pool-watch.js'
import {GIB} from '../../../../src/domain/units.js'

/** A watch after readings in GiB that are one second apart. */
function after(diskGib: number, readings: readonly number[], minBytes = 0): PoolWatch {
  const watch = new PoolWatch(diskGib * GIB, {minBytes, maxBytes: Infinity})
  for (const [second, freeGib] of readings.entries()) watch.add(freeGib * GIB, second * 1000)
  return watch
}

describe('the watch of a pool that a task writes to', () => {
  for (const [title, diskGib, readings, needsStop] of [
    ['a slow task may use a pool down to 1 GiB', 100, [20, 1.2, 1.1], false],
    ['a slow task is stopped below 1 GiB', 100, [20, 1, 0.9], true],
    ['tasks that fill a pool quickly are stopped earlier', 100, [20, 3.5, 2.5], true],
    ['a sudden loss of space stops nothing while much is left', 100, [90, 5], false],
    ['disks that fit at their full size may use the reserve', 8, [8.5, 0.5], false],
    ['disks that fit alone are stopped if another task takes the space', 8, [12, 1, 0.9], true],
    ['disks of an unknown size keep the reserve', 0, [1, 0.9], true],
    ['a task that has not written yet is not stopped in a full pool', 100, [0.5, 0.499], false],
    ['a restore in place is stopped when it has used up the space of the old disks', 100, [0.2, 9, 0.9], true],
  ] as const)
    it(title, () => expect(after(diskGib, readings).needsStop).to.equal(needsStop))

  it('a restore test keeps its own reserve', () => {
    expect(after(100, [50, 39], 40 * GIB).needsStop).to.equal(true)
  })

  it('a pool that was full counts as filled after it has recovered, unless it began full', () => {
    expect(after(100, [5, 0, 3]).hasFilled).to.equal(true)
    expect(after(100, [0, 0, 9, 3]).hasFilled).to.equal(false)
  })

  it('a pool is read more often as its space runs out', () => {
    expect([500, 9, 1].map((freeGib) => after(1000, [freeGib]).intervalMs)).to.deep.equal([5000, 1000, 250])
  })
})
