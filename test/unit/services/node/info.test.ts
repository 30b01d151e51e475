import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {NodeInfoRepository} from '../../../../src/repositories/node/info.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {NodeInfoService} from '../../../../src/services/node/info.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const DAY_MS = 24 * 60 * 60 * 1000

function setUp({isCluster = true, now = 0} = {}) {
  const pve = new StubPve(new FakeClock(now))
  const cluster = pve.stub(Inventory)
  const nodes = ['b10', 'b2', 'off'].map((node) => ({
    node,
    status: node === 'off' ? ('offline' as const) : ('online' as const),
  }))
  cluster.resources.callsFake(() => okAsync({nodes, guests: [], storages: []}))
  const info = {name: 'lab', quorate: true}
  cluster.status.callsFake(() => okAsync({members: [], ...(isCluster && {cluster: info})}))
  return {info: pve.stub(NodeInfoRepository), nodes: pve.stub(NodeRepository), service: pve.service(NodeInfoService)}
}

describe('node information', () => {
  it('lists enabled services that are not running, and corosync only in a cluster', async () => {
    const service = (name: string, state: string, unitState: string) => ({service: name, name, state, unitState})
    for (const [isCluster, down] of [
      [true, ['corosync', 'pvedaemon']],
      [false, ['pvedaemon']],
    ] as const) {
      const {info, service: nodes} = setUp({isCluster})
      info.services.returns(
        okAsync([
          ...[service('corosync', 'dead', 'enabled'), service('pvedaemon', 'dead', 'enabled')],
          ...[service('pveproxy', 'running', 'enabled'), service('ksmtuned', 'dead', 'disabled')],
        ] as never),
      )
      expect(expectOk(await nodes.servicesDown('b2')).map((unit) => unit.service)).to.deep.equal(down)
    }
  })

  it('returns the end of the log, or the start of a filtered range', async () => {
    const {info, service} = setUp()
    info.syslog.returns(okAsync([]))
    info.lastLog.returns(okAsync([]))
    await service.syslog('b2', {limit: 5})
    sinon.assert.calledOnceWithExactly(info.lastLog, 'b2', 5)
    const filters = [{since: 'x'}, {until: 'x'}, {service: 'x'}]
    for (const filter of filters) await service.syslog('b2', {limit: 5, ...filter} as never)

    expect(info.syslog.args).to.deep.equal(filters.map((filter) => ['b2', {limit: 5, start: 0, ...filter}]))
    sinon.assert.calledOnce(info.lastLog)
  })

  it('lists certificates with their expiry', async () => {
    const {info, service} = setUp({now: 10.5 * DAY_MS})
    const ending = (days: number) => ({notAfter: new Date(days * DAY_MS).toISOString()})
    info.certificates.returns(okAsync([ending(12), ending(10), {}] as never))
    const left = expectOk(await service.certificates('b2')).map(({daysLeft}) => daysLeft)
    expect(left).to.deep.equal([1, -1, undefined])
  })

  it('queries the named nodes, or all online nodes', async () => {
    const {service} = setUp()
    expect(expectOk(await service.select([]))).to.deep.equal(['b2', 'b10'])
    expect(expectOk(await service.select(['b10', 'b2', 'b10']))).to.deep.equal(['b10', 'b2'])
    expect(expectErr(await service.select(['b2', 'off'])).kind).to.equal('node-offline')
    expect(expectErr(await service.select(['none'])).kind).to.equal('not-found')
    expect(expectErr(await service.updates('off', true, {deadline: 0})).kind).to.equal('node-offline')
  })

  it('lists updates by name, after a refresh on request', async () => {
    const {info, service} = setUp()
    info.refreshUpdates.returns(okAsync('UPID:b2:00000001:00000001:6B017633:aptupdate::root@pam:'))
    info.updates.returns(okAsync([{package: 'b10'}, {package: 'b2'}] as never))
    const names = async (refresh: boolean) =>
      expectOk(await service.updates('b2', refresh, {deadline: 9})).map((update) => update.package)
    expect(await names(false)).to.deep.equal(['b2', 'b10'])
    sinon.assert.notCalled(info.refreshUpdates)
    await names(true)
    sinon.assert.calledOnce(info.refreshUpdates)
  })
})
