import {expect} from 'chai'
import {openApiWorld, type ApiWorld} from '../../../helpers/proxmox/api-world.js'

describe('the lock of a shared storage', () => {
  let api: ApiWorld

  beforeEach(() => {
    api = openApiWorld('empty', {version: '9.2', user: 'root@pam', time: 'stepped'})
  })

  afterEach(() => api.close())

  it('parallel deletions on RBD time out and leave disks behind', async () => {
    const {clock, store, tasks} = api.world
    const vmids = [100, 101, 102, 103, 104, 105]
    await api.call('POST', '/storage', {storage: 'ceph', type: 'rbd', content: 'images', monhost: '192.0.2.1'})
    for (const vmid of vmids) await api.call('POST', '/nodes/pve1/qemu', {vmid, scsi0: 'ceph:1'})

    await clock.advance(60)
    const upids: string[] = []
    for (const vmid of vmids) {
      upids.push(await api.call('DELETE', `/nodes/pve1/qemu/${vmid}`))
      await clock.advance(0.1)
    }

    await clock.advance(60)
    expect(upids.map((upid) => tasks.get(upid)!.status)).to.include.members(['OK', 'WARNINGS: 1'])
    expect([...store.of('guests').keys()]).to.deep.equal([])
    expect([...store.of('volumes').values()].map(({storage}) => storage)).to.include('ceph')
  })
})
