import {expect} from 'chai'
import {randomOutages} from '../../helpers/autopilot/trials/random-outages.js'

// `npm run test:long` tries ten thousand.
describe('messages about random outages', () => {
  it('are true in the end, name no cause twice, and leave out none', async () => {
    for (let seed = 1; seed <= 20; seed++) expect(await randomOutages(seed), `seed ${seed}`).to.deep.equal([])
  }).timeout(180_000)
})
