import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import type {GuestTestRequest} from '../../../../../src/autopilot/core/drivers/restorer.js'
import {guestTester} from '../../../../../src/autopilot/platforms/proxmox/sandbox.js'
import {SubjectService} from '../../../../../src/services/backup-test/subjects.js'
import {HOUR_MS, serviceNamed} from '../../../../helpers/autopilot/job-lab.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {auditFacts} from '../../../../helpers/backup/audit-facts.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'

describe('the tester of Proxmox guests', () => {
  it('allows a restore 12 hours, unless --timeout is given', async () => {
    const pve = new StubPve()
    pve.stub(SubjectService).find.returns(okAsync({subjects: [], facts: auditFacts()}))
    const limits: number[] = []
    const waitOptions = (timeoutMs: number) => ({deadline: limits.push(timeoutMs)})
    const tester = guestTester(serviceNamed('web'), new StubAutopilot({connect: async () => ok(pve), waitOptions}))
    const request = {run: '1', checks: [], open: () => okAsync({native: {ref: 'nas:1'}})} as unknown as GuestTestRequest
    await tester.test(request)
    await tester.test({...request, overrides: {timeoutMs: 5}})
    expect(limits).to.deep.equal([12 * HOUR_MS, 5])
  })
})
