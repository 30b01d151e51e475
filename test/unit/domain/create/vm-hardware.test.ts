import {expect} from 'chai'
import {
  balloonValue,
  checkHardware,
  hardwareDefaults,
  machineValue,
  type VmHardware,
} from '../../../../src/domain/create/vm-hardware.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const MIB = 2 ** 20

describe('the hardware of a VM', () => {
  const check = (more: Partial<VmHardware>, memoryBytes?: number) =>
    checkHardware({disks: [], nets: [], options: {}, ...more}, memoryBytes === undefined ? {} : {memoryBytes})
  const wrong = (more: Partial<VmHardware>, memoryBytes?: number) => expectErr(check(more, memoryBytes))

  it('VM memory is whole MiB, and at least 16', () => {
    expect(check({}, 16 * MIB).isOk()).to.equal(true)
    expect(wrong({}, 2048).hint).to.match(/^Use whole MiB, at least 16/)
    expect(wrong({}, 16 * MIB + 1).details).to.deep.equal({field: 'memory'})
  })

  it("the minimum memory cannot exceed the VM's memory", () => {
    expect(check({options: {balloon: 0}}, 512 * MIB).isOk()).to.equal(true)
    expect(wrong({options: {balloon: 1024}}, 512 * MIB).message).to.contain('more than the memory (512 MiB)')
    expect(expectOk(balloonValue('off'))).to.equal(0)
    expect(expectOk(balloonValue('1GiB'))).to.equal(1024)
    expect(expectOk(balloonValue('512'))).to.equal(512)
    expect(expectErr(balloonValue('100KiB')).details).to.deep.equal({field: 'balloon'})
    expect(expectErr(balloonValue('much')).message).to.contain('--balloon')
  })

  it('Secure Boot requires UEFI', () => {
    expect(check({secureBoot: false, firmware: 'uefi'}).isOk()).to.equal(true)
    expect(check({secureBoot: false, options: {ostype: 'win11'}}).isOk()).to.equal(true)
    expect(wrong({secureBoot: true}).details).to.deep.equal({field: 'secure-boot'})
  })

  it('VM hardware matches the operating system', () => {
    const osDefaults = (ostype?: string) => {
      const {bus, firmware, nic, tpm} = hardwareDefaults({options: ostype === undefined ? {} : {ostype}})
      return [bus, nic, firmware, tpm]
    }

    for (const linux of [undefined, 'l26', 'l24']) {
      expect(osDefaults(linux)).to.deep.equal(['scsi', 'virtio', 'bios', false])
    }

    expect(osDefaults('win11')).to.deep.equal(['sata', 'e1000', 'uefi', true])
    for (const other of ['win10', 'solaris', 'other']) {
      expect(osDefaults(other)).to.deep.equal(['sata', 'e1000', 'bios', false])
    }

    expect(check({options: {balloon: 512}}, 512 * MIB).isOk()).to.equal(true)
  })

  it('the machine type must exist in QEMU', () => {
    for (const machine of ['q35', 'pc-q35-9.0', 'pc-i440fx-8.1+pve0', 'q35,viommu=intel']) {
      expect(expectOk(machineValue(machine))).to.equal(machine)
    }

    expect(expectOk(machineValue('i440fx'))).to.equal('pc')
    expect(expectErr(machineValue('q36')).message).to.contain('"q36"')
  })
})
