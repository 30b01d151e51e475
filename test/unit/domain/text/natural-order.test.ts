import {expect} from 'chai'
import * as fc from 'fast-check'
import {naturalOrder} from '../../../../src/domain/text/natural-order.js'

describe('natural order', () => {
  it('sorts numbers within text by size', () => {
    expect(['web10', 'web2', 'db', 'web'].sort(naturalOrder)).to.deep.equal(['db', 'web', 'web2', 'web10'])
  })

  it('sorts numbers by size and missing values last', () => {
    expect(
      [10, undefined, 9, null, 100]
        .map((value) => ({value}))
        .sort((a, b) => naturalOrder(a.value, b.value))
        .map(({value}) => value),
    ).to.deep.equal([9, 10, 100, undefined, null])
  })

  it('sorts false before true, and distinguishes different spellings', () => {
    expect([true, false, true].sort(naturalOrder)).to.deep.equal([false, true, true])
    expect(['a01', 'a1'].sort(naturalOrder)).to.deep.equal(['a01', 'a1'])
    expect(naturalOrder('a1', 'a01')).to.be.above(0)
    expect(naturalOrder(undefined, null)).to.equal(0)
  })

  it('natural order is antisymmetric and transitive', async () => {
    const value = fc.oneof(fc.string(), fc.nat(), fc.constant(undefined))
    await fc.assert(
      fc.property(value, value, value, (a, b, c) => {
        expect(Math.sign(naturalOrder(a, b)) + Math.sign(naturalOrder(b, a))).to.equal(0)
        if (naturalOrder(a, b) <= 0 && naturalOrder(b, c) <= 0) expect(naturalOrder(a, c)).to.be.at.most(0)
      }),
      {numRuns: 2000},
    )
  })
})
