import {expect} from 'chai'

import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('vm show and lxc show', () => {
  let cluster: TestCluster
  const run = (line: string) => cluster.run(['proxmox', ...line.split(' ')])

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'demo-backups', pveVersion: '9.3'})
  })

  afterEach(() => cluster.stop())

  it('show describes a guest, and keeps the raw options in the JSON', async () => {
    await run('snapshot create db first')
    const {stdout} = await run('vm show db')
    expect(stdout).to.match(/^Disks +scsi0: 64 GiB on local-lvm$/m)
    expect(stdout).to.match(/^Snapshots +first, .*\nLast backup .* on nas$/m)
    expect(stdout).not.to.include('smbios1')
    const shown = (await run('vm show db --json')).json()
    const newest = (await run('backup show db --json')).json()
    expect(shown).to.deep.include({address: '10.0.0.101', ipAddresses: ['10.0.0.101']})
    expect(shown.config).to.have.property('smbios1')
    expect(shown.lastBackup).to.include({volume: newest.volume}).and.have.property('createdAt')
  })

  it('show lists devices and features, and reports no backups only if it read all storages', async () => {
    await run('lxc create media debian-12 --vmid 700 --feature keyctl --set dev0=/dev/net/tun')
    const {stdout} = await run('lxc show media')
    expect(stdout).to.match(/^Devices +dev0: \/dev\/net\/tun\nFeatures .*keyctl=1/m)
    expect(stdout).to.match(/^Last backup +none$/m)
    const refusal = {answer: {status: 500, reason: 'storage is not online', body: ''}}
    cluster.intercept = ({path}) => (path.includes('/storage/nas/') ? refusal : undefined)
    expect((await run('lxc show media')).stdout)
      .to.include('rootfs')
      .and.not.include('Last backup')
  })

  it('show leaves out details that the server never sends', async () => {
    const never = {holdRequest: () => new Promise<void>(() => {})}
    cluster.intercept = ({path}) => (/(interfaces|snapshot|content)$/.test(path) ? never : undefined)
    const outcome = await run('lxc show dns')
    expect(outcome).to.include({exitCode: 0, stderr: ''})
    expect(outcome.stdout)
      .to.include('rootfs')
      .and.not.match(/Addresses|Snapshots|Last backup/)
  })
})
