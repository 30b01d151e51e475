import {expect} from 'chai'
import {findBypassed} from '../../../../src/autopilot/backup/bypassed.js'
import type {Backup, FindingRecord} from '../../../../src/autopilot/core/state/catalog-records.js'

describe('the backups that a recovery bypasses', () => {
  it('include the holds of open findings that are newer than the restored backup', () => {
    const hold = (time: number) => ({run: `run${time}`, time})
    const finding: FindingRecord = {
      id: 'a',
      service: 'db',
      openedAt: 0,
      kind: 'rows-lost',
      subject: '',
      severity: 'notice',
      message: '',
      nextStep: '',
      holds: [1, 2, 3].map(hold),
    }
    const newest: Backup = {...hold(4), id: 'newest', service: 'db', sizeBytes: 1, state: 'ok', findings: [finding]}
    expect(findBypassed(newest, hold(2))).to.eql({id: 'newest', holds: [hold(4), hold(3)]})
  })
})
