import {expect} from 'chai'
import type {AutopilotDraft} from '../../../../../src/autopilot/platforms/proxmox/discovery.js'
import {scheduleText} from '../../../../../src/autopilot/setup/init/jobs.js'

describe('the backup times that init announces', () => {
  const job = {id: 'nightly', schedule: '02:00', storage: 'nas'}
  const draft = {services: [{job}, {job}]} as unknown as AutopilotDraft

  it("init announces the autopilot's schedule only for services that no job backs up", () => {
    expect(scheduleText(2, '03:30', draft)).to.equal('job nightly at 02:00')
    expect(scheduleText(3, '03:30', draft)).to.equal('job nightly at 02:00, everything else every night at 03:30')
    expect(scheduleText(1, '03:30', undefined)).to.equal('every night at 03:30')
  })
})
