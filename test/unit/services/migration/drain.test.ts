import {expect} from 'chai'
import {drainTrials} from '../../../helpers/placement/drain-trials.js'

describe('drains that are killed at random points', () => {
  it('killed drains end like uninterrupted ones, guests return to their nodes, and none is started twice or lost', async () => {
    const {kills, wrongs} = await drainTrials(20, 4000)
    expect(wrongs).to.deep.equal([])
    expect(kills).to.be.above(20)
  })
})
