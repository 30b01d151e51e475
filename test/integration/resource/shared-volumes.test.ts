import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

describe('a volume that two guests have attached', () => {
  const homelab = useHomelab({
    shared: true,
    defaults: () => folder.runOptions(),
  })
  let folder: ResourceFolder

  async function expectRefusal(line: string) {
    const writes = await writesDuring(homelab.cluster, async () => {
      expect((await homelab.run(`${line} --json`, {exitCode: 8})).stdout).to.contain('also attached as')
    })
    expect(writes).to.deep.equal([])
  }

  beforeEach(async () => {
    folder = new ResourceFolder(homelab.cluster)
    const disks = '{scsi0: {storage: nas, size: 1GiB}}'
    folder.write('vm.yaml', `{kind: vm, name: owner, vmid: 151, node: pve1, empty: true, disks: ${disks}}`)
    await homelab.run('apply -f cluster --yes')
    await homelab.run('backup run owner --storage nas')
    await homelab.run('vm config set git scsi5=nas:151/vm-151-disk-0.qcow2')
    folder.write('vm.yaml', '{kind: vm, name: owner, absent: true}')
  })
  afterEach(async () => {
    folder.remove()
    await homelab.cluster.simulator.reset()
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
    await homelab.run('vm disk detach owner scsi0')
    await expectRefusal('vm config set owner --delete unused0 --yes')
  })

  it('a VM is not migrated while another VM uses its local disk', async () => {
    const {volume} = (await homelab.json('vm disk add owner local-lvm:1GiB')).disk
    await homelab.run(`vm config set db scsi5=${volume}`)
    await expectRefusal('vm migrate owner --to pve2')
  })

  it('a container is not deleted while another container mounts its volume', async () => {
    const {volume} = (await homelab.json('lxc disk add dns nas:1GiB --mount /data')).disk
    await homelab.run(`lxc config set 201 mp5=${volume},mp=/data`)
    await expectRefusal('lxc delete dns --force --yes')
  })

  it('a VM is not deleted if another guest cannot be checked', async () => {
    await homelab.cluster.simulator.faults.add({
      kind: 'fail',
      method: 'GET',
      path: '/nodes/pve2/qemu/101/pending',
      times: 100,
    })
    expect((await homelab.run('vm delete owner --yes', {exitCode: 7})).stderr).to.contain('could not be checked')
  })

  it('a volume is not deleted while the node of the other VM is offline, except with --force', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    await homelab.cluster.simulator.advance(120)
    const refusal = async (line: string) => (await homelab.run(line, {exitCode: 8})).stderr
    expect(await refusal('vm disk remove owner scsi0 --yes')).to.contain('pve2 is offline')
    await homelab.run('vm disk detach owner scsi0')
    expect(await refusal('vm config set owner --delete unused0 --yes')).to.contain('pve2 is offline')
    expect(await refusal('vm delete owner --yes')).to.contain('vm delete 151 --force')
    expect((await homelab.run('vm delete 151 --force --yes')).stderr).to.contain('were not checked')
  })

  it('apply deletes no shared volume while the node of the other VM is offline, except with --allow-no-backup', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    await homelab.cluster.simulator.advance(120)
    const writes = await writesDuring(homelab.cluster, async () => {
      const {output} = await homelab.run('apply -f cluster --yes', {exitCode: 8})
      expect(output).to.contain('pve2 is offline').and.to.contain('vm delete 151 --force')
    })
    expect(writes).to.deep.equal([])
    expect((await homelab.run('apply -f cluster --yes --allow-no-backup')).output).to.contain('were not checked')
  })

  it('the owner can be deleted after the other VM has released the volume', async () => {
    await homelab.run('vm disk remove git scsi5 --yes')
    await homelab.run('vm delete owner --yes')
  })
})
