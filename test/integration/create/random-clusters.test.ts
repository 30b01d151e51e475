import {expect} from 'chai'
import {drainTrial, explainTrial} from '../../helpers/placement/cluster-trials.js'

// Seeds that once went wrong; `npm run test:long` tries many more.
describe('guests of random clusters', () => {
  for (const seed of [5, 11]) {
    it(`placement explanations agree with an independent model (${seed})`, async () => {
      expect(await explainTrial(seed)).to.deep.equal([])
    })
  }

  for (const seed of [14, 15, 22, 117, 121]) {
    it(`guests leave a drained node and return (${seed})`, async () => {
      expect(await drainTrial(seed, true)).to.deep.equal([])
    })
  }

  for (const seed of [25, 62]) {
    it(`many guests leave a drained node and return (${seed})`, async () => {
      expect(await drainTrial(seed, false)).to.deep.equal([])
    })
  }
})
