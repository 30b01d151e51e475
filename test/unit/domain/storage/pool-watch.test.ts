import {expect} from 'chai'
import {PoolWatch, stopReserve} from '../../../../src/domain/storage/pool-watch.js'
import {GIB} from '../../../../src/domain/units.js'

function hasFilled(readingsGib: readonly number[]): boolean {
  const watch = new PoolWatch(0)
  for (const freeGib of readingsGib) watch.add(freeGib * GIB)
  return watch.hasFilled
}

describe('the watch of a pool that a task writes to', () => {
  it('the reserve is 1 GiB plus a fifth of the available memory', () => {
    const node = {node: 'a', status: 'online', memoryBytes: 32 * GIB, memoryUsedBytes: 12 * GIB} as const
    expect(stopReserve([node], 'a')).to.equal(5 * GIB)
  })

  it('a task gives way to another that does not fit beside it, but only in a pool that is filling', () => {
    const mustYield = (readingsGib: readonly number[], otherGib = 32): boolean => {
      const watch = new PoolWatch(32 * GIB, 0, 20 * GIB)
      watch.rivals.set('other', otherGib * GIB)
      for (const freeGib of readingsGib) watch.add(freeGib * GIB)
      return watch.mustYield
    }

    expect([mustYield([50, 26]), mustYield([50, 24]), mustYield([50, 24], 18)]).to.deep.equal([false, true, false])
    expect([mustYield([34, 21]), mustYield([34, 19])]).to.deep.equal([false, true])
    expect([mustYield([90, 41], 64), mustYield([90, 39], 64)]).to.deep.equal([false, true])
  })

  it('a pool that was full counts as filled after it has recovered, unless it began full', () => {
    expect(hasFilled([5, 0, 3])).to.equal(true)
    expect(hasFilled([0, 0, 9, 3])).to.equal(false)
  })
})
