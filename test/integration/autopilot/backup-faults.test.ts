import {expect} from 'chai'
import {guestFaultTrials} from '../../helpers/fault-trials/guests.js'

describe('random guest backups with injected faults', () => {
  it('a backup that is reported as ok contains every disk that is not listed as excluded', async () => {
    const report = await guestFaultTrials(2, 4, true)
    expect(report, JSON.stringify(report)).to.deep.equal({differences: [], silent: [], falseAlarms: []})
  })
})
