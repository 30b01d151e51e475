import {expect} from 'chai'
import {killedRuns} from '../helpers/autopilot/trials/killed-runs.js'

// `npm run test:long` does it 200 times.
describe('killed backups and restores', () => {
  it('killed backups and restores complete on resume, and all services run again', async () => {
    expect(await killedRuns({rounds: 1, seed: 7})).to.deep.equal([])
  })
})
