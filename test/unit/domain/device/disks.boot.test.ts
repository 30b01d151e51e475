import {expect} from 'chai'
import {bootDisk} from '../../../../src/domain/device/disks.js'

describe('boot disk', () => {
  it('the boot disk is the first disk of the boot order', () => {
    const config = {
      boot: 'order=ide2;net0;virtio1;scsi0',
      ide2: 'none,media=cdrom',
      scsi0: 'local:vm-1-disk-0',
      virtio1: 'local:vm-1-disk-1',
    }
    expect(bootDisk(config)).to.equal('virtio1')
  })

  it('the boot disk falls back to the legacy bootdisk, or the only disk', () => {
    expect(bootDisk({boot: 'cdn', bootdisk: 'sata1', sata1: 'a:b', scsi0: 'a:c'})).to.equal('sata1')
    expect(bootDisk({scsi0: 'a:b', ide2: 'a:vm-1-cloudinit,media=cdrom'})).to.equal('scsi0')
  })

  it('the boot disk is not guessed among several', () => {
    expect(bootDisk({scsi0: 'a:b', scsi1: 'a:c'})).to.equal(undefined)
  })
})
