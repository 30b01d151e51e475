import {expect} from 'chai'
import type {ServiceStatus} from '../../../../../src/autopilot/backup/catalog/status.js'
import {findingLines, problemText, statusNotes} from '../../../../../src/autopilot/cli/output/findings.js'

describe('findingLines', () => {
  it('names the service of a finding once', () => {
    const finding = {id: '2c093f', severity: 'warning', nextSteps: [], openedAt: ''} as const
    const expected = ['warning [2c093f] db: too old']
    expect(findingLines({...finding, kind: 'audit', message: 'db: too old'}, 'db')).to.deep.equal(expected)
    expect(findingLines({...finding, kind: 'backup-too-old', message: 'too old'}, 'db')).to.deep.equal(expected)
  })
})

describe('the problem of a service', () => {
  it('the status does not repeat the name that its row starts with', () => {
    const text = (problem: string) => problemText({name: 'app', problem} as ServiceStatus)
    expect(text('app: the backup shrank')).to.equal('the backup shrank')
    expect(text('app, db: the job failed')).to.equal('app, db: the job failed')
  })
})

describe('statusNotes', () => {
  it('tells how to start a service that is down, and how to declare its stop', () => {
    const service = {name: 'shop', type: 'docker', health: 'down'} as ServiceStatus
    expect(statusNotes([service], ['shop'], []).join('\n')).to.contain(
      'shop is down. If it has stopped: homelab autopilot start shop\n  If you shut it down on purpose: homelab autopilot stop shop',
    )
  })
})
