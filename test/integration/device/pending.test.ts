import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('devices with a pending change', () => {
  let cluster: TestCluster
  const run = (line: string) => cluster.run(['proxmox', ...line.split(' ')])

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'demo-backups', pveVersion: '9.3'})
    expect((await run('vm disk set db scsi0 --ssd --json')).json()).to.include({restartNeeded: true})
  })

  afterEach(() => cluster.stop())

  it('disk resize prints the new size, which is still there after the restart', async () => {
    expect((await run('vm disk resize db scsi0 +1G --dry-run')).stdout).to.match(/65 GiB.*before 64 GiB/)
    expect((await run('vm disk resize db scsi0 +1G')).stdout).to.match(/65 GiB.*before 64 GiB/)
    await run('vm reboot db')
    const [disk] = (await run('vm disk list db --json')).json()
    expect(disk).to.nested.include({sizeBytes: 65 * 2 ** 30, 'options.ssd': true})
  })

  it("a container's root disk keeps its new size after the restart", async () => {
    expect((await run('lxc set dns rootfs=local-lvm:vm-200-disk-0,size=4G,acl=1')).stdout).to.include('restart')
    await run('lxc disk resize dns rootfs +1G')
    await run('lxc reboot dns')
    const [disk] = (await run('lxc disk list dns --json')).json()
    expect(disk).to.nested.include({sizeBytes: 5 * 2 ** 30, 'options.acl': true})
  })

  it('disk resize succeeds with a note if the pending change cannot be updated', async () => {
    const refusal = {answer: {status: 500, reason: 'no', body: ''}}
    cluster.intercept = ({method, path}) => (method !== 'GET' && path.endsWith('/config') ? refusal : undefined)
    const {exitCode, stdout} = await run('vm disk resize db scsi0 +1G')
    expect(exitCode).to.equal(0)
    expect(stdout)
      .to.match(/65 GiB.*before 64 GiB/)
      .and.include('old size')
  })

  it('disk move is refused, because the restart would attach the old volume', async () => {
    const {error} = (await run('vm disk move db scsi0 nas --json')).json()
    expect(error).to.nested.include({code: 'refused', 'details.reason': 'change-pending'})
  })

  it('vm ip finds the address of a NIC whose removal is pending', async () => {
    cluster.simulator.world.store.of('guests').update(100, {pending: {net0: null}})
    expect((await run('vm ip db --net net0')).stdout).to.equal('10.0.0.101\n')
  })
})
