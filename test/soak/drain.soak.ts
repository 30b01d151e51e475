import {expect} from 'chai'
import {drainTrials} from '../helpers/placement/drain-trials.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(10)

describe(`${ROUNDS} drains that are killed at random points (SOAK_SEED=${SEED})`, () => {
  it('killed drains end like uninterrupted ones, guests return to their nodes, and none is started twice or lost', async () => {
    const {kills, wrongs} = await drainTrials(ROUNDS, SEED)
    expect(wrongs).to.deep.equal([])
    expect(kills).to.be.above(ROUNDS)
  })
})
