import {expect} from 'chai'
import {Pve} from '../../../src/repositories/pve.js'
import {HostKeyService} from '../../../src/services/guest/host-keys.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

describe('the host key that a guest reports', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())

  it("a guest's key is not used for the address behind the login's host or a name in ssh.hosts", async () => {
    const {clock, connection, externalNetwork} = pveFor(cluster)
    const resolve = async (host: string) => [host === 'pve2.ts.net' ? '100.64.0.2' : '100.64.0.1']
    const service = new HostKeyService(new Pve(connection, clock, {...externalNetwork, resolve}), {
      hosts: {pve2: 'pve2.ts.net'},
    })
    const doubted: string[] = []
    for (const address of ['100.64.0.1', '100.64.0.2', '100.64.0.3']) {
      const read = await service.read({node: 'pve1', type: 'qemu', vmid: 100}, {address, source: 'agent'})
      if ('doubt' in expectOk(read)) doubted.push(address)
    }

    connection.close()
    expect(doubted).to.deep.equal(['100.64.0.1', '100.64.0.2'])
  })
})
