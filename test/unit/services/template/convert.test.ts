import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {SnapshotRepository} from '../../../../src/repositories/guest/snapshots.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {TemplateService} from '../../../../src/services/template/convert.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const guest: Guest = {vmid: 200, name: 'web', type: 'lxc', node: 'a', status: 'stopped', template: false, tags: []}
const UPID = 'UPID:a:00000001:00000001:6B017633:vztemplate:200:root@pam:'

describe('converting a guest to a template', () => {
  /** @param configs after the request, the last one for ever */
  async function convert(configs: readonly (Failure | object)[], upid: string | undefined, deadline = 1e9) {
    const clock = new FakeClock(0)
    const pve = new StubPve(clock)
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [guest], storages: []}))
    const guests = pve.stub(GuestRepository)
    let polls = -1
    guests.config.callsFake(() => {
      const config = polls < 0 ? {} : configs[Math.min(polls, configs.length - 1)]!
      polls++
      return 'kind' in config ? errAsync(config as Failure) : okAsync(config as Record<string, unknown>)
    })
    guests.status.callsFake(() => okAsync('stopped'))
    guests.convertToTemplate.callsFake(() => okAsync(upid))
    pve.stub(SnapshotRepository).list.callsFake(() => okAsync({snapshots: [], running: false}))
    pve.stub(TaskRepository).list.callsFake(() => okAsync([]))
    const plan = expectOk(await pve.service(TemplateService).plan(guest))
    const done = await plan.apply({deadline})
    return done.match(
      ({changed, status, task}) => `${status} ${changed} ${task === undefined ? 'without' : 'with'} task`,
      ({kind}) => kind,
    )
  }

  it('a conversion is complete when the configuration shows a template', async () => {
    expect(await convert([{}, failure('unreachable', 'no answer'), {template: 1}], UPID)).to.equal(
      'template true with task',
    )
    expect(await convert([{}, {template: '1'}], undefined)).to.equal('template true without task')
  })

  it('fails with the answer of the server, or when the time is up', async () => {
    expect(await convert([failure('permission', 'no')], UPID)).to.equal('permission')
    expect(await convert([{template: 0}], UPID, 10_000)).to.equal('timeout')
  })
})
