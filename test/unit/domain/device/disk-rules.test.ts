import {expect} from 'chai'
import {newSize, parseNewSize} from '../../../../src/domain/device/disk-rules.js'
import type {GuestDisk} from '../../../../src/domain/device/disks.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {expectErr} from '../../../helpers/result.js'

const GIB = 2 ** 30
const vm: Guest = {vmid: 100, name: 'web', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const disk: GuestDisk = {
  key: 'scsi0',
  kind: 'disk',
  volume: 's:v',
  storage: 's',
  sizeBytes: 8 * GIB,
  options: {},
  unused: false,
}

describe('the new size of a disk', () => {
  const size = (text: string, of = disk) =>
    parseNewSize(text)
      .andThen((desired) => newSize(vm, of, desired))
      .match(
        (bytes) => bytes,
        ({kind}) => kind,
      )

  it('a new disk size is relative or absolute', () => {
    expect(size('+2GiB')).to.equal(10 * GIB)
    expect(size('10G')).to.equal(10 * GIB)
    expect(size('8192M')).to.equal(8 * GIB)
    expect(size('+0.5T')).to.equal(520 * GIB)
    expect(size('40')).to.equal(40 * GIB)
    expect(size('+2')).to.equal(10 * GIB)
  })

  it('a new disk size is rounded up to whole KiB', () => {
    expect(size('9000000000B')).to.equal(Math.ceil(9_000_000_000 / 1024) * 1024)
  })

  it('a disk never shrinks', () => {
    expect(size('4GiB')).to.equal('invalid-parameter')
    expect(size('8GiB')).to.equal(8 * GIB)
    for (const text of ['-4GiB', '+-1G', '', '+', '10 apples']) expect(size(text), text).to.equal('usage')
  })

  it("the advice for a container's smaller disk has a mount path, and never removes the root disk", () => {
    const hint = (change: Partial<GuestDisk>) =>
      String(expectErr(newSize({...vm, type: 'lxc'}, {...disk, ...change}, {relative: false, bytes: GIB})).hint)
    expect(hint({key: 'mp0', mountPath: '/srv/'})).to.contain('lxc disk add web s:1GiB --mount /srv-new')
    expect(hint({key: 'rootfs'})).not.to.contain('disk remove')
  })

  it('a relative size needs a known current size', () => {
    const {sizeBytes: _sizeBytes, ...unknown} = disk
    expect(size('+1G', unknown)).to.equal('refused')
    expect(size('40G', unknown)).to.equal(40 * GIB)
  })
})
