import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('backup run without --storage', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  it('explains the choice of a storage once for several guests', async () => {
    const {stderr} = await cluster.run(['proxmox', 'backup', 'run', 'db', 'git', '--dry-run'])
    expect(stderr.match(/using nas/g)).to.have.length(1)
  })
})
