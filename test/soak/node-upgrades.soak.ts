import {expect} from 'chai'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'
import {upgradeTrials} from '../helpers/updates/upgrade-trials.js'

const ROUNDS = soakRounds(1000)

describe(`upgrades of ${ROUNDS} random clusters (SOAK_SEED=${SEED})`, () => {
  it('node upgrades never break the quorum, or mistake a running node for a restarted one', async () => {
    const {wrongs} = await upgradeTrials(ROUNDS, SEED, {deaths: 2, powerFailures: 4})
    expect(wrongs).to.deep.equal([])
  })

  it('node upgrades end like uninterrupted ones after at least 100 kills', async () => {
    const {kills, wrongs} = await upgradeTrials(200, SEED, {deaths: 3, powerFailures: 0})
    expect(wrongs).to.deep.equal([])
    expect(kills).to.be.above(100)
  })
})
