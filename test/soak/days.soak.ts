import {expect} from 'chai'
import {randomDay} from '../helpers/autopilot/trials/random-days.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(300)

describe(`${ROUNDS} random orders of backup, restore, update, retention, kill and outage`, () => {
  it(`random operations leave no guest stopped, locked or half restored, and no backup missed or wrongly deleted (seed ${SEED})`, async () => {
    for (let seed = SEED; seed < SEED + ROUNDS; seed++) expect(await randomDay(seed), `seed ${seed}`).to.deep.equal([])
  })
})
