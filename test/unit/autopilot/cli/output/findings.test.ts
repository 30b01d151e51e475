import {expect} from 'chai'
import {findingLines} from '../../../../../src/autopilot/cli/output/findings.js'

describe('findingLines', () => {
  it('names the service of a finding once', () => {
    const finding = {id: '2c093f', severity: 'warning', nextSteps: [], openedAt: ''} as const
    const expected = ['warning [2c093f] db: too old']
    expect(findingLines({...finding, kind: 'audit', message: 'db: too old'}, 'db')).to.deep.equal(expected)
    expect(findingLines({...finding, kind: 'backup-too-old', message: 'too old'}, 'db')).to.deep.equal(expected)
  })
})
