import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {storageFixture} from '../../helpers/proxmox/storage-fixture.js'

describe('tasks that fail on their storage', () => {
  let cluster: TestCluster

  afterEach(() => cluster.stop())

  const run = (line: string) => cluster.run(['proxmox', ...line.split(' ')])

  it("a container backup that NFS denies names the cause and tmpdir, without tar's arguments", async () => {
    cluster = await startCluster()
    await cluster.simulator.faults.add({kind: 'root-squash', storage: 'nas'})
    const {exitCode, stderr} = await run('backup run dns --storage nas')
    expect(exitCode).to.equal(7)
    expect(stderr).to.match(/^error: .*Cannot open: Permission denied$/m)
    expect(stderr).to.contain('hint: Add the line "tmpdir: /var/tmp" to /etc/vzdump.conf')
    expect(stderr).not.to.contain('--one-file-system')
  })

  it('a backup names the command that removes a leftover vzdump snapshot', async () => {
    cluster = await startCluster()
    await cluster.simulator.faults.add({kind: 'leftover-snapshot', vmid: 200})
    const {stderr} = await run('backup run dns --storage nas')
    expect(stderr).to.contain('lvremove pve/snap_vm-200-disk-0_vzdump')
  })

  for (const vmid of [100, 200]) {
    it(`a blocked rollback of guest ${vmid} points to the ZFS snapshots of other tools`, async () => {
      cluster = await startCluster({fixture: storageFixture('tank')})
      await run(`snapshot create ${vmid} before`)
      await cluster.simulator.faults.add({kind: 'foreign-snapshot', vmid})
      const {stderr} = await run(`snapshot rollback ${vmid} before --yes`)
      expect(stderr).to.match(/^hint: .*other tools.*zfs list -t snapshot/m)
    })
  }
})
