import {expect} from 'chai'
import {hasBridge} from '../../../../src/simulator/guest/power.js'
import {commitSdn} from '../../../../src/simulator/network/sdn-state.js'
import {type Cluster, openCluster} from '../../../helpers/proxmox/cluster-world.js'

describe('the resources of a simulated node', () => {
  let cluster: Cluster
  beforeEach(() => {
    cluster = openCluster('9.3')
  })
  afterEach(() => cluster.close())

  for (const type of ['rbd', 'zfspool']) {
    it(`${type} with default options takes a container, and reserves nothing for it`, async () => {
      await cluster.outcome('POST /storage', {storage: 'tank', type, pool: 'rpool', content: 'rootdir'})
      await cluster.make(['n1 lxc', {vmid: 200, rootfs: 'tank:8'}])
      const volume = [...cluster.world.store.of('volumes').values()].find(({storage}) => storage === 'tank')!
      expect(volume.used).to.be.below(volume.size / 2)
    })
  }

  it('each server process reports no CPU usage the first time', async () => {
    const cpu = async (worker: string) => (await cluster.call('GET /nodes/n1/status', {}, {worker})).cpu
    expect([await cpu('a'), await cpu('b')]).to.deep.equal([0, 0])
    expect(await cpu('a')).to.be.above(0)
  })

  it('a VNet exists only on the nodes of its zone', async () => {
    await cluster.outcome('POST /cluster/sdn/zones', {zone: 'lab', type: 'simple', nodes: 'n1'})
    await cluster.outcome('POST /cluster/sdn/vnets', {vnet: 'labnet', zone: 'lab'})
    commitSdn(cluster.world)
    expect(await cluster.outcome('GET /nodes/n1/network', {type: 'any_bridge'})).to.contain('labnet')
    expect(await cluster.outcome('GET /nodes/n2/network', {type: 'any_bridge'})).not.to.contain('labnet')
    expect(['n1', 'n2'].filter((node) => hasBridge(cluster.world, node, 'labnet'))).to.deep.equal(['n1'])
  })
})
