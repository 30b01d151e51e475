import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('storage list', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())

  for (const line of ['storage list', 'storage list --by-node']) {
    it(`${line} shows how full each storage is at 80 columns`, async () => {
      const {stdout} = await cluster.run(['proxmox', ...line.split(' ')], {terminalWidth: 80, env: {NO_COLOR: '1'}})
      expect(stdout).to.match(/FREE +TOTAL +USE%/)
      expect(stdout.split('\n').filter((row) => row.length > 80)).to.deep.equal([])
    })
  }
})
