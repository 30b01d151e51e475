import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

for (const pveVersion of RELEASES) {
  describe(`pools on ${pveVersion}`, () => {
    let cluster: TestCluster

    before(async () => {
      cluster = await startCluster({pveVersion})
    })
    after(() => cluster.stop())

    it('pools are listed with their comments and member counts', async () => {
      await cluster.run(['proxmox', 'api', 'put', '/pools/lab', '-d', 'vms=100,200', '-d', 'storage=nas'])
      const {exitCode, json} = await cluster.run(['proxmox', 'pool', 'list', '--json'])
      expect(exitCode).to.equal(0)
      expect(json()).to.deep.equal([{name: 'lab', comment: 'to play with', guestCount: 3, storageCount: 1}])
    })
  })
}
