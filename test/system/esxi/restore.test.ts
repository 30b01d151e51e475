import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {expect} from 'chai'
import {SECTOR} from './disks.js'
import type {HostVm} from './host.js'
import {EsxiLab, expectSameDisk} from './lab.js'

const HOST_DEVICES = {
  'serial0.present': 'TRUE',
  'serial0.fileType': 'file',
  'serial0.fileName': '/vmfs/volumes/uuid-LocalDS_1/console.log',
  'scsi0:1.present': 'TRUE',
  'scsi0:1.fileName': 'scratch.vmdk',
  'scsi0:1.mode': 'independent-persistent',
}

describe('restores of ESXi VMs', () => {
  const lab = new EsxiLab()

  /** Creates the VM `web`, whose backup has the text `saved`, and whose disk has `newer`. */
  async function backedUp(settings = {}, change = (_: HostVm): void => {}): Promise<HostVm> {
    const vm = await lab.host.create('web', {settings})
    vm.write('saved')
    change(vm)
    await lab.backUp()
    vm.write('newer')
    return vm
  }

  function expectUntouched(): void {
    expect(lab.host.names).to.deep.equal(['web'])
    expect(lab.host.folders).to.deep.equal(['web'])
    expect(lab.host.vm('web').isRunning).to.equal(true)
    expect(lab.host.vm('web').read()).to.equal('newer')
  }

  it('a new VM shares no identity, network or device with the original', async () => {
    const vm = await backedUp(HOST_DEVICES)
    await lab.run('backup restore web --yes')
    const {isRunning, settings, uuid} = lab.host.vm('web-restored')
    expect(isRunning).to.equal(false)
    expect(uuid).not.to.equal(vm.uuid)
    expect(settings).to.include({'ethernet0.addresstype': 'generated', 'ethernet0.startconnected': 'FALSE'})
    expect(settings).not.to.have.any.keys('ethernet0.address', 'vc.uuid', 'serial0.present', 'scsi0:1.present')
    expect(await lab.fails('backup restore web --yes', 6)).to.contain('the name web-restored is taken')
  })

  it('a restore in place keeps the identity, the host devices and the old files, and starts the VM', async () => {
    const vm = await backedUp(HOST_DEVICES)
    vm.write('scratch', 1, 'scsi0:1')
    const {stdout} = await lab.run('backup restore web --in-place --yes')
    const restored = lab.host.vm('web')
    expect(restored).to.include({isRunning: true, uuid: vm.uuid})
    expect([restored.read(), restored.read(1, 'scsi0:1'), vm.read()]).to.deep.equal(['saved', 'scratch', 'newer'])
    for (const key of ['ethernet0.address', 'serial0.filename', 'vc.uuid']) {
      expect(restored.settings[key], key).to.equal(vm.settings[key])
    }

    expect(stdout).not.to.contain('were not restored')
    await lab.backUp()
  })

  it('a deleted VM comes back as it was, on restore_datastore, despite 503 and a broken upload', async () => {
    const vm = await lab.host.create('web')
    vm.disk().write(2, randomBytes(500 * SECTOR))
    const [image, {settings, uuid}] = [lab.image(vm.disk()), vm]
    await lab.backUp()
    await lab.host.delete(vm)
    lab.configure({restore_datastore: 'LocalDS_1'})
    const mishaps = ['busy', {cutAfterBytes: 70_000}, 'lose-answer', undefined, 'busy'] as const
    let uploads = 0
    lab.proxy.intercept = ({method}) => (method === 'PUT' ? mishaps[uploads++] : undefined)
    await lab.run('backup restore web --yes')
    const restored = lab.host.vm('web')
    expectSameDisk(image, restored.disk().file)
    expect(lab.host.datastorePath(restored.file)).to.match(/^\[LocalDS_1\]/)
    expect([restored.uuid, restored.settings['ethernet0.address']]).to.deep.equal([uuid, settings['ethernet0.address']])
  })

  it('the original is untouched if the datastore is too full, the host refuses a step, or the backup is damaged', async () => {
    await backedUp()
    lab.proxy.sdk.conditions.freeBytes = 2 ** 18
    expect(await lab.fails('backup restore web --in-place --yes', 8)).to.contain('LocalDS_0 has 256 KiB free')
    for (const method of ['CopyVirtualDisk_Task', 'RegisterVM_Task']) {
      lab.proxy.sdk.conditions = {failing: {[method]: 'FileFault'}}
      await lab.run('backup restore web --in-place --yes', 7)
      expectUntouched()
    }

    const archive = fs.readFileSync(lab.archives[0]!)
    archive[archive.indexOf('saved')] = 0
    fs.writeFileSync(lab.archives[0]!, archive)
    await lab.run('backup restore web --in-place --yes', 10)
    expectUntouched()
  })

  it('a restore in place that is cut off at any change is completed by the same command', async () => {
    await backedUp(HOST_DEVICES)
    const steps = ['PUT', 'ShutdownGuest', 'UnregisterVM', 'RegisterVM_Task', 'PowerOnVM_Task']
    for (const [index, step] of steps.entries()) {
      lab.host.vm('web').write('newer')
      lab.proxy.cutOffAt(({method}) => method === step)
      expect((await lab.start('backup restore web --in-place --yes')).exitCode, step).not.to.equal(0)
      lab.proxy.intercept = undefined
      const {stdout} = await lab.run('backup restore web --in-place --yes')
      expect(stdout, step).to.contain('do not delete [LocalDS_0] web/scratch.vmdk')
      expect(lab.host.names, step).to.deep.equal(['web'])
      expect([lab.host.vm('web').isRunning, lab.host.vm('web').read()], step).to.deep.equal([true, 'saved'])
      // Only the folders of the replaced VMs are added.
      expect(lab.host.folders, step).to.have.length(index + 2)
    }
  })

  it('a restore in place names a disk that was added after the backup', async () => {
    await lab.host.delete(await backedUp())
    await lab.host.create('web', {settings: {'scsi0:2.present': 'TRUE', 'scsi0:2.fileName': 'photos.vmdk'}})
    const {stdout} = await lab.run('backup restore web --in-place --yes')
    expect(stdout).to.contain('Its data is only in [LocalDS_0] web/photos.vmdk')
  })

  it('a resumed restore that the host refuses says that the original is unregistered', async () => {
    await backedUp()
    lab.proxy.cutOffAt(({method}) => method === 'UnregisterVM')
    await lab.start('backup restore web --in-place --yes')
    lab.proxy.intercept = undefined
    lab.proxy.sdk.conditions = {failing: {RegisterVM_Task: 'FileFault'}}
    expect(await lab.fails('backup restore web --in-place --yes', 7)).to.contain(
      'The original VM is no longer registered',
    )
  })

  it('a restore test does not start a VM whose devices the host does not report', async () => {
    await backedUp()
    lab.proxy.sdk.conditions = {hidesDevices: true}
    expect((await lab.start('backup test web')).stdout).to.contain('does not report the devices')
    expect(lab.proxy.requests.map(({method}) => method)).not.to.include('PowerOnVM_Task')
    expectUntouched()
  })

  it('a restore test boots a VM without NICs and host devices, and the next test deletes a leftover', async () => {
    await backedUp({'serial0.present': 'TRUE'})
    lab.proxy.cutOffAt(({method}) => method === 'CopyVirtualDisk_Task')
    await lab.start('backup test web')
    expect(lab.host.folders).to.have.length(2)

    const started: string[] = []
    lab.proxy.intercept = ({method}) => {
      if (method === 'PowerOnVM_Task') started.push(...Object.keys([...lab.host.vms.values()].at(-1)!.settings))
    }

    const [result] = (await lab.run('backup test web')).json().results
    expect(result.checks).to.deep.equal(['VMware Tools are running'])
    expect(started).to.include('scsi0:0.filename')
    expect(started.filter((key) => /^(?:ethernet|serial)/.test(key))).to.deep.equal([])
    expectUntouched()
  })

  it('a restore test does not pass only because a VM without VMware Tools stays powered on', async () => {
    await backedUp({}, (vm) => vm.write('wiped', 0))
    const now = (): number => Date.now() + lab.pauses.length * 200_000
    expect((await lab.run('backup test web', 9, {now})).stdout).to.match(/unconfirmed.*no sign that it has booted/)
    expect(lab.host.folders).to.deep.equal(['web'])
  })

  it('a restore test fails if the guest does not boot, although VMware Tools ran in the original', async () => {
    await backedUp({}, (vm) => {
      lab.proxy.intercept = ({method}) => void (method === 'CreateSnapshot_Task' && vm.write('wiped', 0))
    })
    const now = (): number => Date.now() + lab.pauses.length * 200_000
    expect((await lab.run('backup test web', 10, {now})).stdout).to.contain('VMware Tools have not started')
    expect(lab.host.folders).to.deep.equal(['web'])
  })
})
