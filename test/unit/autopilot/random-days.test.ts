import {expect} from 'chai'
import {randomDay} from '../../helpers/random-days.js'

// `npm run soak` tries ten thousand.
describe('random orders of backup, restore, update, retention, kill, outage and damage', () => {
  it('leave nothing off, locked, half restored, missed or wrongly deleted, and whatever is ok comes back', async () => {
    for (let seed = 1; seed <= 12; seed++) expect(await randomDay(seed), `seed ${seed}`).to.deep.equal([])
  })
})
