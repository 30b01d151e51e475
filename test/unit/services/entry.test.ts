import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import {ClusterInfoRepository} from '../../../src/repositories/cluster/cluster.js'
import {HaRepository} from '../../../src/repositories/cluster/ha.js'
import {NodeRepository} from '../../../src/repositories/node/nodes.js'
import {PendingRepository} from '../../../src/repositories/pending.js'
import {HaService} from '../../../src/services/cluster/ha.js'
import {PendingService} from '../../../src/services/entry/pending.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const UPID = 'UPID:pve1:0000AB12:00CD34EF:6B017633:srvreload:networking:root@pam:'
const guest: Guest = {vmid: 100, name: 'db', type: 'qemu', node: 'pve1', status: 'running', template: false, tags: []}
const unreachable = failure('unreachable', 'no answer')

describe('pending network changes', () => {
  const applying = (answersAfterMs: number) => {
    const clock = new FakeClock(0)
    const pve = new StubPve(clock)
    pve.stub(PendingRepository).list.callsFake(() => okAsync(['+iface vmbr1']))
    pve.stub(PendingRepository).apply.callsFake(() => okAsync(UPID))
    pve
      .stub(NodeRepository)
      .status.callsFake(() => (clock.now() >= answersAfterMs ? okAsync({} as never) : errAsync(unreachable)))
    return {clock, service: pve.service(PendingService)}
  }

  it('network changes count as applied when the node responds again', async () => {
    const {clock, service} = applying(20_000)
    const plan = expectOk(await service.planApply('network', 'pve1'))
    const done = expectOk(await plan.apply({deadline: Infinity}))
    expect([done.changed, done.task?.outcome]).to.deep.equal([true, 'ok'])
    expect(clock.now()).to.be.within(20_000, 21_000)
  })

  it('a node that is unreachable for a minute needs physical access', async () => {
    const {clock, service} = applying(Infinity)
    const failed = expectErr(await service.apply('network', 'pve1', {deadline: Infinity}))
    expect([failed.kind, failed.upid, failed.details]).to.deep.equal(['outcome-unknown', UPID, {node: 'pve1'}])
    expect(clock.now()).to.be.within(60_000, 62_000)
  })

  it('nothing is applied without pending changes', async () => {
    const pve = new StubPve()
    pve.stub(PendingRepository).list.callsFake(() => okAsync([]))
    const plan = expectOk(await pve.service(PendingService).planRevert('pve1'))
    expect([plan.changes, expectOk(await plan.apply({deadline: 0}))]).to.deep.equal([
      false,
      {node: 'pve1', changes: [], changed: false},
    ])
  })
})

describe('a guest under HA', () => {
  const managed = (states: readonly (string | undefined)[]) => {
    const clock = new FakeClock(0)
    const pve = new StubPve(clock)
    const ha = pve.stub(HaRepository)
    ha.members.callsFake(() => okAsync([]))
    ha.add.callsFake(() => okAsync(undefined))
    let asked = 0
    pve.stub(ClusterInfoRepository).ha.callsFake(() => {
      const state = states[Math.min(asked++, states.length - 1)]
      const services = state === undefined ? [] : [{id: 'vm:100', node: 'pve1', state}]
      return okAsync({quorate: true, services})
    })
    return {clock, ha, service: pve.service(HaService)}
  }

  const add = async (states: readonly (string | undefined)[], deadline = Infinity) => {
    const {clock, service} = managed(states)
    const plan = expectOk(await service.planAdd(guest, {}))
    return {result: await plan.apply({deadline}), clock}
  }

  it('waits until the HA manager has started the guest', async () => {
    const {clock, result} = await add([undefined, 'queued', 'started'])
    expect([expectOk(result).changed, clock.now()]).to.deep.equal([true, 2000])
  })

  it('fails when the HA manager gives up', async () =>
    expect(expectErr((await add(['queued', 'error'])).result).kind).to.equal('task-failed'))

  it('waits for an HA guest until the timeout, or two minutes', async () => {
    expect((await add(['queued'], 5000)).clock.now()).to.equal(5000)
    const {clock, result} = await add(['queued'])
    expect([expectErr(result).kind, clock.now()]).to.deep.equal(['timeout', 120_000])
  })

  it('--no-wait does not wait for an HA guest', async () => {
    const {clock, service} = managed(['queued'])
    const plan = expectOk(await service.planAdd(guest, {state: 'stopped'}))
    expect(expectOk(await plan.apply({deadline: Infinity, detach: true})).status).to.equal('stopped')
    expect(clock.now()).to.equal(0)
  })

  it('an HA guest is unchanged if no setting differs', async () => {
    const {ha, service} = managed([])
    ha.members.callsFake(() => okAsync([{vmid: 100, sid: 'vm:100', state: 'started', failback: true}]))
    const plan = expectOk(await service.planAdd(guest, {}))
    expect([plan.changes, expectOk(await plan.apply({deadline: 0})).changed]).to.deep.equal([false, false])
  })
})
