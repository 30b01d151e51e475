import {expect} from 'chai'
import {randomDay} from '../../helpers/autopilot/trials/random-days.js'

// `npm run test:long` tries ten thousand.
describe('random orders of backup, restore, update, retention, kill, outage and damage', () => {
  it('random operations leave nothing stopped, locked, half restored, missed or wrongly deleted, and every ok backup restores', async () => {
    for (let seed = 1; seed <= 12; seed++) expect(await randomDay(seed), `seed ${seed}`).to.deep.equal([])
  })
})
