import {expect} from 'chai'
import {killRounds} from '../helpers/autopilot/trials/kill-rounds.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(20)

describe(`a simulator that is killed ${ROUNDS} times (SOAK_SEED=${SEED})`, () => {
  it('a killed simulator keeps every acknowledged write, and stays consistent', async () => {
    const {broken, writes} = await killRounds({rounds: ROUNDS, seed: SEED})
    expect(broken).to.deep.equal([])
    expect(writes).to.be.above(ROUNDS)
  })
})
