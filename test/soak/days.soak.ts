import {expect} from 'chai'
import {randomDay} from '../helpers/random-days.js'

const ROUNDS = Number(process.env['SOAK_ROUNDS'] ?? 10_000)
const SEED = Number(process.env['SOAK_SEED'] ?? Date.now() % 1_000_000)

describe(`${ROUNDS} random orders of backup, restore, update, retention, kill and outage`, () => {
  it(`random operations leave no guest stopped, locked or half restored, and no backup missed or wrongly deleted (seed ${SEED})`, async () => {
    for (let seed = SEED; seed < SEED + ROUNDS; seed++) expect(await randomDay(seed), `seed ${seed}`).to.deep.equal([])
  })
})
