import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {ClusterHealth} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {failure} from '../../../../src/domain/failure.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const DAY = 86_400
const storage = (name: string, node: string, more: Partial<NodeStorage> = {}): NodeStorage => ({
  storage: name,
  node,
  shared: false,
  available: true,
  content: [],
  totalBytes: 100,
  usedBytes: 50,
  ...more,
})
const names = (list: readonly NodeStorage[]): string[] =>
  list.map((nodeStorage) => `${nodeStorage.storage} ${nodeStorage.node}`)

describe('growing storages', () => {
  let clock: FakeClock
  let pve: StubPve
  let asked: string[]

  beforeEach(() => {
    clock = new FakeClock()
    pve = new StubPve(clock)
    asked = []
    const cluster = pve.stub(Inventory)
    cluster.resources.callsFake(() =>
      okAsync({
        nodes: [
          {node: 'a', status: 'online'},
          {node: 'b', status: 'offline'},
        ],
        guests: [],
        storages: [
          ...[storage('nas', 'a', {shared: true}), storage('nas', 'c', {shared: true})],
          ...[storage('local', 'a', {usedBytes: 49}), storage('local', 'c'), storage('empty', 'a', {totalBytes: 0})],
          ...[storage('usb', 'a', {available: false}), storage('local', 'b', {available: false})],
        ],
      } as never),
    )
    cluster.status.callsFake(() => okAsync({cluster: {quorate: false}, members: []} as never))
    pve.stub(NodeStorageRepository).history.callsFake((node, name) => {
      asked.push(`${name} ${node}`)
      return name === 'nas'
        ? okAsync([10, 20, 30, 40, 50].map((usedBytes, day) => ({time: day * DAY, usedBytes})))
        : errAsync(failure('permission', 'no'))
    })
  })

  it('half-full storages are sampled hourly, and shared storages only once', async () => {
    const health = new ClusterHealth(pve)
    const {quorate, storages, unavailable} = expectOk(await health.read())
    expect([quorate, names(unavailable)]).to.deep.equal([false, ['usb a']])
    expect(names(storages)).to.deep.equal(['nas a', 'local a', 'local c', 'empty a'])
    expect(storages.map(({daysLeft}) => daysLeft)).to.deep.equal([5, undefined, undefined, undefined])
    expect(storages[0]!.history).to.have.length(5)
    clock.advance(3_599_999)
    expect(expectOk(await health.read()).storages[0]!.daysLeft).to.equal(5)
    expect(asked).to.deep.equal(['nas a', 'local c'])
    clock.advance(1)
    await health.read()
    expect(asked).to.deep.equal(['nas a', 'local c', 'nas a', 'local c'])
  })

  it('all storages are sampled on request, and sampling works without a cluster', async () => {
    pve.stub(Inventory).status.callsFake(() => okAsync({members: []} as never))
    expect(expectOk(await new ClusterHealth(pve).read(0)).quorate).to.equal(true)
    expect(asked).to.deep.equal(['nas a', 'local a', 'local c'])
  })
})
