import {expect} from 'chai'
import {hostileTrials} from '../helpers/files/hostile-folder.js'

describe('a backup folder that an attacker can write to', () => {
  it('a tampered backup changes no other files, and is never reported as ok', async () => {
    const {good, problems} = await hostileTrials({seed: 1, trials: 12})
    expect(problems).to.deep.equal([])
    expect(good).to.be.above(2)
  })
})
