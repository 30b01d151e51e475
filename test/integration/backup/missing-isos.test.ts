import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const ISO = 'local:iso/debian-12.7.0-amd64-netinst.iso'

describe('the restore of a VM with an ISO image', () => {
  let cluster: TestCluster
  const {done} = stepsOn(() => cluster)
  const restore = (...flags: string[]) => done('backup', 'restore', 'pc@latest', '--in-place', '--yes', ...flags)
  const drive = async () => (await done('vm', 'show', 'pc')).config.ide2
  const storages = () => cluster.simulator.world.store.of('storages')

  beforeEach(async () => {
    cluster = await startCluster()
    await done('vm', 'create', 'pc', '--iso', ISO, '--node', 'pve1')
    await done('backup', 'run', 'pc', '--storage', 'nas')
  })

  afterEach(() => cluster.stop())

  it('keeps an ISO image that exists', async () => {
    await restore()
    expect(await drive()).to.contain(ISO)
  })

  it('keeps an ISO image on a storage that cannot be listed', async () => {
    cluster.intercept = ({path}, query) =>
      path.endsWith('/storage/local/content') && !query.includes('content=backup')
        ? {answer: {status: 403, reason: 'Permission check failed (/storage/local, Datastore.Audit)', body: ''}}
        : undefined
    await restore()
    expect(await drive()).to.contain(ISO)
  })

  it('ejects a deleted ISO image with a warning, so that the VM starts', async () => {
    await done('iso', 'delete', ISO, '--node', 'pve1', '--force', '--yes')
    expect((await restore('--dry-run')).warnings.join()).to.contain(`${ISO} does not exist on pve1`)
    expect((await restore('--start')).status).to.equal('running')
    expect(await drive()).to.equal('none,media=cdrom')
  })

  it('ejects an ISO image whose storage was removed', async () => {
    storages().delete('local')
    expect((await restore('--start')).status).to.equal('running')
  })

  it('ejects an ISO image whose storage is only on another node', async () => {
    await done('storage', 'set', 'local', '--nodes', 'pve2')
    expect((await restore('--start')).status).to.equal('running')
  })
})
