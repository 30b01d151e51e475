import {expect} from 'chai'

import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('nic list and vm agent fsinfo for several guests', () => {
  let cluster: TestCluster
  const run = (line: string) => cluster.run(['proxmox', ...line.split(' ')])

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'demo-backups', pveVersion: '9.3'})
  })

  afterEach(() => cluster.stop())

  it('rows name their guest, even if a selector matches only one', async () => {
    const [nic] = (await run('lxc nic list dns --json')).json()
    expect(nic).not.to.have.property('vmid')
    expect((await run('lxc nic list -l name=dns --json')).json()).to.deep.equal([{vmid: 200, guest: 'dns', ...nic}])
    expect((await run('vm nic list db git')).stdout).to.match(/^VMID +GUEST +KEY.*\n +100 +db +net0.*\n +101 +git /)
  })

  it('fsinfo skips a stopped VM in a selection, and reports it if it is named', async () => {
    await run('vm stop git --yes')
    const selected = await run('vm agent fsinfo -l vmid=100-101')
    expect(selected).to.include({exitCode: 0, stderr: 'skipped, not running: git\n'})
    const named = await run('vm agent fsinfo db git --json')
    expect(named.exitCode).to.equal(9)
    expect(named.stderr).to.include('git')
    expect(named.json()[0]).to.include({guest: 'db', mountpoint: '/'})
  })
})
