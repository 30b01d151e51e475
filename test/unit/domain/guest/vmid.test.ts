import {expect} from 'chai'
import * as fc from 'fast-check'
import {
  checkVmid,
  chooseVmid,
  DEFAULT_VMID_RANGE,
  freeVmid,
  parseVmidRange,
  parseVmidSpan,
} from '../../../../src/domain/guest/vmid.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('VMIDs', () => {
  it('reads the range of the datacenter options', () => {
    expect(parseVmidRange('lower=200,upper=300')).to.deep.equal({lower: 200, upper: 300})
    expect(parseVmidRange('upper=300')).to.deep.equal({lower: 100, upper: 300})
    expect(parseVmidRange(undefined)).to.deep.equal(DEFAULT_VMID_RANGE)
  })

  it('takes the suggestion as long as there was no collision', () => {
    expect(chooseVmid(104, 0, new Set([100]), DEFAULT_VMID_RANGE, () => 0.99)).to.equal(104)
  })

  it('after a collision picks a free one of the range, whatever the odds', async () => {
    await fc.assert(
      fc.property(
        fc.integer({min: 100, max: 130}),
        fc.integer({min: 1, max: 40}),
        fc.uniqueArray(fc.integer({min: 100, max: 160})),
        fc.double({min: 0, max: 0.999_999, noNaN: true}),
        (suggested, collisions, taken, chance) => {
          const range = {lower: 100, upper: 150}
          const vmid = chooseVmid(suggested, collisions, new Set(taken), range, () => chance)
          expect(vmid).to.be.within(suggested, 149)
          if (vmid !== suggested) expect(taken).not.to.include(vmid)
        },
      ),
    )
  })

  it('chooses among twice as many after each collision, up to 4096', () => {
    const last = (collisions: number) => chooseVmid(100, collisions, new Set(), DEFAULT_VMID_RANGE, () => 0.9999)
    expect([1, 2, 3, 10, 11].map((collisions) => last(collisions) - 99)).to.deep.equal([8, 16, 32, 4096, 4096])
  })

  it('25 concurrent clients choose many different VMIDs', () => {
    let seed = 1
    const random = () => (seed = (seed * 16_807) % 2_147_483_647) / 2_147_483_647
    const picks = new Set(
      Array.from({length: 25}, () => chooseVmid(101, 5, new Set([100]), DEFAULT_VMID_RANGE, random)),
    )
    expect(picks.size).to.be.greaterThan(15)
  })

  it('parses a configured range, and finds its free VMIDs', () => {
    expect(expectOk(parseVmidSpan(' 8000-8099 '))).to.deep.equal({first: 8000, last: 8099})
    expect(expectOk(parseVmidSpan('8000-8000'))).to.deep.equal({first: 8000, last: 8000})
    for (const bad of ['8000', '8099-8000', '99-200', '8000-', '1000-9999999999', 'a-b', '']) {
      expect(expectErr(parseVmidSpan(bad)).details, bad).to.deep.equal({field: 'vmids', value: bad})
    }

    expect(freeVmid({first: 200, last: 202}, new Set([200, 202]))).to.equal(201)
    expect(freeVmid({first: 200, last: 200}, new Set([200]))).to.equal(undefined)
  })

  it('refuses an invalid VMID', () => {
    for (const bad of [99, 1_000_000_000, 100.5, Number.NaN]) {
      expect(expectErr(checkVmid(bad)).kind).to.equal('usage')
    }
  })
})
