import {expect} from 'chai'
import {JobLab} from '../../../../helpers/autopilot/job-lab.js'

describe('the status of a service with copies', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies()
  })

  it('gives the reason why the last copy failed', async () => {
    lab.usb.failures = {write: 'no-capacity'}
    await lab.night()
    expect((await lab.scan()).copies?.[0]?.problem).to.equal('usb has no copy: cannot write')
  })

  it('ignores the problems of a destination that was removed from the config file', async () => {
    await lab.night()
    lab.usb.replicas[0]!.damage = {message: 'it is truncated'}
    expect((await lab.scan()).findings).to.have.length(1)
    lab.configure({copies: []})
    expect(lab.findingKinds()).to.deep.equal(['replica-damaged'])
    expect(lab.status()).to.include({state: 'ok'}).and.not.have.property('findings')
  })
})
