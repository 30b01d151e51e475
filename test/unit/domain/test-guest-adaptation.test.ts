import {expect} from 'chai'
import {bootOverrides} from '../../../src/domain/restore-test/isolation.js'

const DRIVES = {scsi0: 'local-lvm:vm-100-disk-0,size=8G', ide2: 'local:iso/installer.iso,media=cdrom'}

describe('the boot order of a test VM', () => {
  it('a test VM cannot fall back to the installer that is still attached', () => {
    expect(bootOverrides({...DRIVES, boot: 'order=scsi0;ide2;net0'})).to.deep.equal({boot: 'order=scsi0'})
  })

  it('a VM that always boots from an ISO image, or has an empty drive, keeps its order', () => {
    expect(bootOverrides({...DRIVES, boot: 'order=ide2;scsi0'})).to.deep.equal({})
    expect(bootOverrides({...DRIVES, boot: 'order=ide2'})).to.deep.equal({})
    expect(bootOverrides({...DRIVES, ide2: 'none,media=cdrom', boot: 'order=scsi0;ide2'})).to.deep.equal({})
  })
})
