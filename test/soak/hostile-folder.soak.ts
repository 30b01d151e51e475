import {expect} from 'chai'
import {hostileTrials} from '../helpers/files/hostile-folder.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const TRIALS = soakRounds(100)

describe('a backup folder that an attacker can write to', () => {
  it(`a tampered backup changes no other files and is never reported as ok, in ${TRIALS} restores (seed ${SEED})`, async () => {
    const {good, problems} = await hostileTrials({seed: SEED, trials: TRIALS})
    expect(problems).to.deep.equal([])
    expect(good).to.be.above(TRIALS / 5)
  })
})
