import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('storage list', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())

  it('leaves reserved blocks out of the free space', async () => {
    const freeBytes = async (): Promise<number> => {
      const {stdout} = await cluster.run([
        'proxmox',
        'storage',
        'list',
        '--jq',
        '.[] | select(.storage == "nas").freeBytes',
      ])
      return Number(stdout)
    }

    const before = await freeBytes()
    cluster.simulator.world.store.of('storages').update('nas', {reservedBytes: 2 ** 30})
    expect(await freeBytes()).to.equal(before - 2 ** 30)
  })

  for (const line of ['storage list', 'storage list --by-node']) {
    it(`${line} shows how full each storage is at 80 columns`, async () => {
      const {stdout} = await cluster.run(['proxmox', ...line.split(' ')], {terminalWidth: 80, env: {NO_COLOR: '1'}})
      expect(stdout).to.match(/FREE +TOTAL +USE%/)
      expect(stdout.split('\n').filter((row) => row.length > 80)).to.deep.equal([])
    })
  }
})
