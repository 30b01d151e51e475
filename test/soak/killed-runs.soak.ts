import {expect} from 'chai'
import {killedRuns} from '../helpers/autopilot/trials/killed-runs.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(20)

describe(`${ROUNDS} backups and restores that are killed`, () => {
  it(`killed backups and restores complete on resume, and all services run again (seed ${SEED})`, async () => {
    expect(await killedRuns({rounds: ROUNDS, seed: SEED})).to.deep.equal([])
  })
})
