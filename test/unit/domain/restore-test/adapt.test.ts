import {expect} from 'chai'
import {isApplicationContainer} from '../../../../src/domain/guest/application.js'
import {bootImages, isoDrives, memoryOverrides, vmOverrides} from '../../../../src/domain/restore-test/adapt.js'
import {parseFailedUnits} from '../../../../src/domain/restore-test/units.js'
import {GIB} from '../../../../src/domain/units.js'

const DRIVES = {
  scsi0: 'local-lvm:vm-100-disk-0,size=8G',
  ide0: 'local-lvm:vm-100-cloudinit,media=cdrom',
  ide2: 'local:iso/installer.iso,media=cdrom',
}

describe('the adaptation of a test guest', () => {
  it('a test VM loses its ISO images, and lacks them only if it boots from them', () => {
    expect(isoDrives('qemu', DRIVES)).to.deep.equal(['ide2'])
    expect(bootImages('qemu', {...DRIVES, boot: 'order=scsi0;ide2'})).to.deep.equal([])
    expect(bootImages('qemu', {...DRIVES, boot: 'order=ide2;scsi0'})).to.deep.equal(['ide2'])
  })

  it('a test VM gets an agent and a serial port, and does not try a network boot first', () => {
    const options = vmOverrides({...DRIVES, boot: 'order=net0;scsi0'})
    expect(options).to.deep.equal({serial0: 'socket', agent: '1', boot: 'order=scsi0'})
    expect(vmOverrides({...DRIVES, agent: '1,type=isa', boot: 'order=scsi0;net0'})).to.deep.equal({serial0: 'socket'})
  })

  it('a test VM gets the free memory, and the options that depend on its size follow', () => {
    const saved = {memory: '8192', balloon: '6144', numa0: 'cpus=0-1,memory=8192', hotplug: 'disk,memory'}
    const reduced = {memory: '3584', balloon: '3584', numa: '0', hotplug: 'disk'}
    expect(memoryOverrides(saved, 4.2 * GIB)).to.deep.equal(reduced)
    expect(memoryOverrides(saved, 8 * GIB)).to.deep.equal({})
    expect(memoryOverrides(saved, 0.9 * GIB)).to.deep.equal({})
    expect(memoryOverrides({...saved, hugepages: '2'}, 4 * GIB)).to.deep.equal({})
  })

  it('a container with an entry point other than init is an application', () => {
    const configs = [{}, {entrypoint: '/sbin/init'}, {entrypoint: '/init'}, {entrypoint: 'nginx -g "daemon off;"'}]
    expect(configs.map((config) => isApplicationContainer(config))).to.deep.equal([false, false, true, true])
  })

  it('a failed unit counts only if it could work in a test guest', () => {
    const units = ['sys-kernel-debug.mount', 'networking.service', 'db.service', 'mnt-nas.mount', '\u001B']
    const failed = parseFailedUnits(units.map((unit) => `${unit} failed\r\n`).join(''))
    expect(failed).to.deep.equal(['db.service', 'mnt-nas.mount'])
  })
})
