import {expect} from 'chai'
import {nameTrials} from '../../helpers/guests/name-trials.js'

// `npm run test:long` tries a thousand orders.
describe('reused names and VMIDs', () => {
  it('reused names and VMIDs never create a duplicate guest or select the wrong one', async () => {
    const {wrongs} = await nameTrials(8, 1, 2)
    expect(wrongs).to.deep.equal([])
  })
})
