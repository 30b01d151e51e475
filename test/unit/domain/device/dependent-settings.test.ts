import {expect} from 'chai'
import {dependentSettings} from '../../../../src/domain/device/dependent-settings.js'

function following(...args: Parameters<typeof dependentSettings>) {
  return Object.fromEntries(dependentSettings(...args).map(({key, value}) => [key, value]))
}

describe('dependent settings', () => {
  it('lowers a balloon that exceeds the new memory, unless it is given', () => {
    const vm = {memory: 2048, balloon: 1536}
    expect(following(vm, {memory: 'current=1024'})).to.deep.equal({balloon: '1024'})
    expect(following(vm, {memory: null})).to.deep.equal({balloon: '512'})
    expect(following(vm, {memory: 1536})).to.deep.equal({})
    expect(following(vm, {memory: 1024, balloon: 1536})).to.deep.equal({})
  })

  it('gives vcpus all cores of all sockets, unless it is given', () => {
    const vm = {cores: 2, sockets: 2, vcpus: 3}
    expect(following(vm, {cores: 4})).to.deep.equal({vcpus: '8'})
    expect(following(vm, {sockets: 1})).to.deep.equal({vcpus: '2'})
    expect(following(vm, {cores: 4, vcpus: 3})).to.deep.equal({})
    expect(following(vm, {memory: 1024})).to.deep.equal({})
    expect(following({cores: 2}, {cores: 4})).to.deep.equal({})
  })

  it('removes vcpus if the new value could not be hot-plugged', () => {
    const vm = {cores: 2, vcpus: 1, hotplug: 'disk,cpu'}
    expect(following(vm, {cores: 4})).to.deep.equal({vcpus: null})
    expect(following(vm, {cores: 4}, {isStopped: true})).to.deep.equal({vcpus: '4'})
  })

  describe('the boot order', () => {
    const DISK = 'local-lvm:vm-100-disk-0'
    const vm = {boot: 'order=ide2;net0', ide2: 'local:iso/debian.iso,media=cdrom', net0: 'virtio'}
    const bootAfter = (...args: Parameters<typeof following>) => following(...args)['boot']

    it('starts with an only disk that has data', () => {
      expect(bootAfter(vm, {sata0: DISK})).to.equal('order=sata0;ide2;net0')
      expect(bootAfter(vm, {sata0: `local-lvm:0,import-from=${DISK}`})).to.equal('order=sata0;ide2;net0')
      expect(bootAfter({boot: ' '}, {sata0: DISK})).to.equal('order=sata0')
      expect(bootAfter({...vm, boot: 'cd'}, {sata0: DISK})).to.equal('order=sata0;ide2')
      expect(bootAfter({boot: 'order=scsi0', scsi0: DISK}, {scsi0: null, sata0: DISK})).to.equal('order=sata0')
    })

    it('has an empty disk behind an installer', () => {
      expect(bootAfter(vm, {sata0: 'local-lvm:8'})).to.equal('order=ide2;sata0;net0')
      expect(bootAfter(vm, {sata0: DISK}, {isEmptyVolume: true})).to.equal('order=ide2;sata0;net0')
      expect(bootAfter({...vm, ide2: 'none,media=cdrom'}, {sata0: 'local-lvm:8'})).to.equal('order=sata0;ide2;net0')
    })

    it('stays if it is given, or the disk is a second one or was there before', () => {
      expect(bootAfter(vm, {sata0: DISK, boot: 'order=net0'})).to.equal(undefined)
      expect(bootAfter({...vm, scsi0: DISK}, {sata0: 'local-lvm:8'})).to.equal(undefined)
      expect(bootAfter({...vm, scsi0: DISK}, {scsi0: `${DISK},ssd=1`})).to.equal(undefined)
    })
  })
})
