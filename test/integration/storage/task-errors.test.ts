import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {storageFixture} from '../../helpers/proxmox/storage-fixture.js'

describe('tasks that fail on their storage', () => {
  const homelab = useHomelab({cluster: 'manual'})

  it("a container backup that NFS denies names the cause and tmpdir, without tar's arguments", async () => {
    await homelab.startCluster()
    await homelab.cluster.simulator.faults.add({kind: 'root-squash', storage: 'nas'})
    const {stderr} = await homelab.run('backup run dns --storage nas', {exitCode: 7})
    expect(stderr).to.match(/^error: .*Cannot open: Permission denied$/m)
    expect(stderr).to.contain('hint: Add the line "tmpdir: /var/tmp" to /etc/vzdump.conf')
    expect(stderr).not.to.contain('--one-file-system')
  })

  it('a backup names the command that removes a leftover vzdump snapshot', async () => {
    await homelab.startCluster()
    await homelab.cluster.simulator.faults.add({kind: 'leftover-snapshot', vmid: 200})
    const {stderr} = await homelab.run('backup run dns --storage nas', {exitCode: 7})
    expect(stderr).to.contain('lvremove pve/snap_vm-200-disk-0_vzdump')
  })

  for (const vmid of [100, 200]) {
    it(`a blocked rollback of guest ${vmid} points to the ZFS snapshots of other tools`, async () => {
      await homelab.startCluster({fixture: storageFixture('tank')})
      await homelab.run(`snapshot create ${vmid} before`)
      await homelab.cluster.simulator.faults.add({kind: 'foreign-snapshot', vmid})
      const {stderr} = await homelab.run(`snapshot rollback ${vmid} before --yes`, {exitCode: 7})
      expect(stderr).to.match(/^hint: .*other tools.*zfs list -t snapshot/m)
    })
  }
})
