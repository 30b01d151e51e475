import {expect} from 'chai'
import {killedRuns} from '../helpers/killed-runs.js'

const ROUNDS = Number(process.env['SOAK_ROUNDS'] ?? 200)
const SEED = Number(process.env['SOAK_SEED'] ?? Date.now() % 1_000_000)

describe(`${ROUNDS} backups and restores that are killed`, () => {
  it(`killed backups and restores complete on resume, and all services run again (seed ${SEED})`, async () => {
    expect(await killedRuns({rounds: ROUNDS, seed: SEED})).to.deep.equal([])
  })
})
