import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a task that fills a storage', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
    await cluster.simulator.faults.add({kind: 'storage-full', storage: 'nas', freeBytes: 2 ** 20})
  })

  after(() => cluster.stop())

  const failed = async (...argv: string[]) => {
    const {json, exitCode} = await cluster.run(['proxmox', ...argv, '--json'])
    expect(exitCode, JSON.stringify(json())).to.equal(7)
    return json().error
  }

  it('a full storage is named in the error of a VM backup whose log ends with a broken pipe', async () => {
    const error = await failed('backup', 'run', 'git', '--storage', 'nas')
    expect(error.message).to.equal(
      'backup of git (VM 101) failed: the storage is full (vma_queue_write: write error - Broken pipe)',
    )
    expect(error.hint).to.match(/^Free up space, or choose another storage\. /)
    expect(error.details).to.include({reason: 'storage-full', vmid: 101, exitStatus: 'job errors'})
    const why = (await cluster.run(['proxmox', 'task', 'why', error.upid, '--json'])).json()
    expect(why.causes[0].reason).to.equal('storage-full')
  })

  it('a full storage is named in the error of a container backup, and of other commands', async () => {
    expect((await failed('backup', 'run', 'proxy', '--storage', 'nas')).details.reason).to.equal('storage-full')
    const cloned = await failed('vm', 'clone', 'scratch', 'copy', '--overcommit')
    expect(cloned.details.reason).to.equal('storage-full')
  })
})
