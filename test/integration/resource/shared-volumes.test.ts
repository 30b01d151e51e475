import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

describe('a volume that two guests have attached', () => {
  let cluster: TestCluster
  let folder: ResourceFolder

  async function run(line: string, exitCode = 0) {
    const outcome = await folder.run(line.split(' '))
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  async function expectRefusal(line: string) {
    const writes = await writesDuring(cluster, async () => {
      expect((await run(`${line} --json`, 8)).stdout).to.contain('also attached as')
    })
    expect(writes).to.deep.equal([])
  }

  before(async () => void (cluster = await startCluster()))
  after(() => cluster.stop())
  beforeEach(async () => {
    folder = new ResourceFolder(cluster)
    const disks = '{scsi0: {storage: nas, size: 1GiB}}'
    folder.write('vm.yaml', `{kind: vm, name: owner, vmid: 151, node: pve1, empty: true, disks: ${disks}}`)
    await run('apply -f cluster --yes')
    await run('backup run owner --storage nas')
    await run('vm config set git scsi5=nas:151/vm-151-disk-0.qcow2')
    folder.write('vm.yaml', '{kind: vm, name: owner, absent: true}')
  })
  afterEach(async () => {
    folder.remove()
    await cluster.simulator.reset()
  })

  for (const line of [
    'apply -f cluster --yes',
    'vm delete owner --force --yes',
    'vm disk remove owner scsi0 --yes',
    'vm disk move owner scsi0 local-lvm --delete-source',
    'vm disk reassign owner scsi0 db',
    'backup restore owner@latest --in-place --yes',
  ]) {
    it(`"${line}" refuses a volume that a VM on another node uses`, () => expectRefusal(line))
  }

  it('an unused disk is not deleted while another VM uses it', async () => {
    await run('vm disk detach owner scsi0')
    await expectRefusal('vm config set owner --delete unused0 --yes')
  })

  it('a VM is not migrated while another VM uses its local disk', async () => {
    const {volume} = (await run('vm disk add owner local-lvm:1GiB --json')).json().disk
    await run(`vm config set db scsi5=${volume}`)
    await expectRefusal('vm migrate owner --to pve2')
  })

  it('a container is not deleted while another container mounts its volume', async () => {
    const {volume} = (await run('lxc disk add dns nas:1GiB --mount /data --json')).json().disk
    await run(`lxc config set 201 mp5=${volume},mp=/data`)
    await expectRefusal('lxc delete dns --force --yes')
  })

  it('a VM is not deleted if another guest cannot be checked', async () => {
    await cluster.simulator.faults.add({kind: 'fail', method: 'GET', path: '/nodes/pve2/qemu/101/pending', times: 100})
    expect((await folder.run(['vm', 'delete', 'owner', '--yes'])).stderr).to.contain('could not be checked')
  })

  it('the owner can be deleted after the other VM has released the volume', async () => {
    await run('vm disk remove git scsi5 --yes')
    await run('vm delete owner --yes')
  })
})
