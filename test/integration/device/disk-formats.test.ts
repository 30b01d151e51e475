import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('disks on file storages', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  const {config, done} = stepsOn(() => cluster)

  for (const [what, argv] of [
    ['an empty VM', ['vm', 'create', 'one', '--empty', '--firmware', 'uefi', '--disk', '4GiB']],
    ['a clone of a template on LVM', ['vm', 'create', 'two', 'debian-12', '--disk', '1GiB', '--user', 'admin']],
    ['a clone of a guest', ['vm', 'clone', 'db', 'three']],
  ] as const) {
    it(`disks on file storages support snapshots: ${what}`, async () => {
      const {vmid} = await done(...argv, '--storage', 'nas')
      const disks = Object.entries(config(vmid)).filter(([key]) => /^(?:efidisk|scsi)\d+$/.test(key))
      for (const [key, value] of disks) expect(value, key).to.match(/^nas:.*\.qcow2,/)

      expect(await done('snapshot', 'create', String(vmid), 'before')).to.include({name: 'before'})
    })
  }

  it('a moved disk supports snapshots, and gets the requested format', async () => {
    await done('vm', 'disk', 'add', 'scratch', 'nas:1GiB')
    await done('vm', 'disk', 'move', 'db', 'scsi0', 'nas')
    expect(config(103)['scsi1']).to.match(/\.qcow2,/)
    expect(config(100)['scsi0']).to.match(/\.qcow2,/)
    await done('vm', 'disk', 'add', 'scratch', 'nas:1GiB,format=raw')
    expect(config(103)['scsi2']).to.match(/\.raw,/)
    const {vmid} = await done('vm', 'clone', 'scratch', 'plain', '--storage', 'nas', '--format', 'raw')
    expect(config(vmid)['scsi0']).to.match(/\.raw,/)
  })
})
