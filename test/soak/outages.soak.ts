import {expect} from 'chai'
import {randomOutages} from '../helpers/autopilot/trials/random-outages.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(300)

describe(`messages about ${ROUNDS} random outages`, () => {
  it(`are true in the end, name no cause twice, and leave out none (seed ${SEED})`, async () => {
    for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
      expect(await randomOutages(seed), `seed ${seed}`).to.deep.equal([])
    }
  })
})
