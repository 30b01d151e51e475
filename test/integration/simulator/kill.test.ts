import {expect} from 'chai'
import {killRounds} from '../../helpers/autopilot/trials/kill-rounds.js'

describe('a simulator that is killed', () => {
  it('a killed simulator keeps every acknowledged write, and stays consistent', async () => {
    const {broken, writes} = await killRounds({rounds: 3, seed: 1})
    expect(broken).to.deep.equal([])
    expect(writes).to.be.above(0)
  })
})
