import {expect} from 'chai'
import {namesNewGuest} from '../../../../src/domain/task/clone-log.js'

describe('the log of a clone', () => {
  for (const [line, isNamed] of [
    ['creating a clone of VM 9000 with ID 101', true],
    ["Formatting '/var/lib/vz/images/101/vm-101-disk-0.qcow2', fmt=qcow2", true],
    ['  Logical volume "vm-101-disk-0" created.', true],
    ['creating a clone of VM 101 with ID 1011', false],
    ["Formatting '/var/lib/vz/images/2101/vm-2101-disk-0.qcow2', fmt=qcow2", false],
    ['transferred 101.4 MiB of 3.5 GiB (2.83%)', false],
  ] as const) {
    it(`${isNamed ? 'names' : 'does not name'} the new guest 101 in: ${line}`, () => {
      expect(namesNewGuest([line], 101)).to.equal(isNamed)
    })
  }
})
