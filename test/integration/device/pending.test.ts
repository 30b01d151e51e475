import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('devices with a pending change', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups', pveVersion: '9.3'}})

  beforeEach(async () => {
    expect(await homelab.json('vm disk set db scsi0 --ssd')).to.include({restartNeeded: true})
  })

  it('disk resize prints the new size, which is still there after the restart', async () => {
    expect((await homelab.run('vm disk resize db scsi0 +1G --dry-run')).stdout).to.match(/65 GiB.*before 64 GiB/)
    expect((await homelab.run('vm disk resize db scsi0 +1G')).stdout).to.match(/65 GiB.*before 64 GiB/)
    await homelab.run('vm reboot db')
    const [disk] = await homelab.json('vm disk list db')
    expect(disk).to.nested.include({sizeBytes: 65 * 2 ** 30, 'options.ssd': true})
  })

  it("a container's root disk keeps its new size after the restart", async () => {
    expect((await homelab.run('lxc set dns rootfs=local-lvm:vm-200-disk-0,size=4G,acl=1')).stdout).to.include('restart')
    await homelab.run('lxc disk resize dns rootfs +1G')
    await homelab.run('lxc reboot dns')
    const [disk] = await homelab.json('lxc disk list dns')
    expect(disk).to.nested.include({sizeBytes: 5 * 2 ** 30, 'options.acl': true})
  })

  it('disk resize succeeds with a note if the pending change cannot be updated', async () => {
    const refusal = {answer: {status: 500, reason: 'no', body: ''}}
    homelab.cluster.intercept = ({method, path}) => (method !== 'GET' && path.endsWith('/config') ? refusal : undefined)
    const {stdout} = await homelab.run('vm disk resize db scsi0 +1G')
    expect(stdout)
      .to.match(/65 GiB.*before 64 GiB/)
      .and.include('old size')
  })

  it('disk resize refuses --no-wait, which would leave the old size in the pending change', async () => {
    expect((await homelab.run('vm disk resize db scsi0 +1G --no-wait', {exitCode: 2})).stderr).to.include('old size')
    const [disk] = await homelab.json('vm disk list db')
    expect(disk).to.include({sizeBytes: 64 * 2 ** 30})
  })

  it('disk move is refused, because the restart would attach the old volume', async () => {
    const {error} = await homelab.json('vm disk move db scsi0 nas', {exitCode: 8})
    expect(error).to.nested.include({code: 'refused', 'details.reason': 'change-pending'})
  })

  it('vm ip finds the address of a NIC whose removal is pending', async () => {
    homelab.cluster.simulator.world.store.of('guests').update(100, {pending: {net0: null}})
    expect((await homelab.run('vm ip db --net net0')).stdout).to.equal('10.0.0.101\n')
  })
})
