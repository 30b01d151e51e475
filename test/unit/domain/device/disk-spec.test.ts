import {expect} from 'chai'
import {checkBus, diskValue, parseDiskSpec, withDiskOptions} from '../../../../src/domain/device/disk-spec.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const value = (text: string, type: 'lxc' | 'qemu' = 'qemu'): string =>
  diskValue(expectOk(parseDiskSpec(text, type)), 'default')
const refusal = (text: string, type: 'lxc' | 'qemu' = 'qemu') => expectErr(parseDiskSpec(text, type))

describe('disk specifications', () => {
  const desired: readonly (readonly [string, string])[] = [
    ['local-lvm:32GiB', 'local-lvm:32'],
    ['local-lvm:32', 'local-lvm:32'],
    ['local-lvm:0.5', 'local-lvm:0.5'],
    ['local-lvm:512M', 'local-lvm:0.5'],
    ['local-lvm:1MiB', 'local-lvm:0.0009765625'],
    ['local-lvm:8,size=8G', 'local-lvm:8,size=8G'],
    ['32GiB', 'default:32'],
    ['100G', 'default:100'],
    ['local-lvm:32GiB,ssd,discard,iothread', 'local-lvm:32,ssd=1,discard=on,iothread=1'],
    ['local-lvm:32GiB,ssd=off,discard=off,backup=no', 'local-lvm:32,ssd=0,discard=ignore,backup=0'],
    ['local-lvm:vm-100-disk-0,cache=writeback', 'local-lvm:vm-100-disk-0,cache=writeback'],
    ['local:100/vm-100-disk-0.qcow2', 'local:100/vm-100-disk-0.qcow2'],
    ['local-lvm,import=nas:import/debian.qcow2,ssd', 'local-lvm:0,import-from=nas:import/debian.qcow2,ssd=1'],
    ['local-lvm:0,import-from=nas:import/debian.qcow2', 'local-lvm:0,import-from=nas:import/debian.qcow2'],
  ]
  for (const [text, native] of desired) it(`${text} is ${native}`, () => expect(value(text)).to.equal(native))

  it('parses the disk options of containers', () => {
    expect(value('local-lvm:8GiB,mount=/data,ro,mountoptions=noatime;nosuid', 'lxc')).to.equal(
      'local-lvm:8,mp=/data,ro=1,mountoptions=noatime;nosuid',
    )
    expect(value('/srv/photos,mp=/photos,ro', 'lxc')).to.equal('/srv/photos,mp=/photos,ro=1')
    expect(refusal('local-lvm:8GiB,ssd', 'lxc').message).to.contain('unknown option "ssd"')
  })

  it('extracts the slot from a disk specification', () => {
    const spec = expectOk(parseDiskSpec('local-lvm:8GiB,slot=scsi3,ssd', 'qemu'))
    expect(spec.slot).to.equal('scsi3')
    expect(diskValue(spec, 'x')).to.equal('local-lvm:8,ssd=1')
  })

  const refused: readonly (readonly [string, RegExp])[] = [
    ['', /missing storage or size/],
    ['ssd=1,local-lvm:8', /missing storage or size/],
    ['local-lvm', /missing size/],
    ['local-lvm:', /missing size/],
    ['local-lvm:0', /invalid size/],
    ['local-lvm:1.3KiB', /invalid size/],
    ['local-lvm:8,size=32G', /size=32G differs/],
    ['local-lvm:8,sdd', /unknown option "sdd"/],
    ['local-lvm:8,ssd,ssd', /duplicate option/],
    ['local-lvm:8,cache=fast', /invalid value "fast" for "cache"/],
    ['local-lvm:8,cache', /missing value for "cache"/],
    ['local-lvm:8,slot=scsi31', /invalid slot "scsi31"/],
    ['local-lvm:8,slot=floppy0', /invalid slot "floppy0"/],
    ['local-lvm:8,bus=virtio,ssd', /virtio have no option "ssd"/],
  ]
  for (const [text, message] of refused) {
    it(`refuses "${text}"`, () => {
      expect(refusal(text).kind).to.equal('usage')
      expect(refusal(text).message).to.match(message)
    })
  }

  it('refuses to relabel the size or format of a volume', () => {
    const change = (key: string, value: string) =>
      withDiskOptions('qemu', 'scsi0', 'nas:1/a.qcow2,size=8G', [{key, value}])
    expect(expectErr(change('size', '9G')).hint).to.contain('disk resize')
    expect(expectErr(change('format', 'raw')).hint).to.contain('disk move')
    expect(expectOk(change('size', '8G'))).to.equal('nas:1/a.qcow2,size=8G')
  })

  it('refuses to turn a disk into a CD-ROM, which backups would leave out', () => {
    const changed = withDiskOptions('qemu', 'scsi0', 'nas:1/a.qcow2', [{key: 'media', value: 'cdrom'}])
    expect(expectErr(changed).kind).to.equal('usage')
  })

  it('an empty value removes an option, but not the size or the mount path', () => {
    const remove = (key: string) => withDiskOptions('lxc', 'mp0', 'nas:a,mp=/srv,acl=1,size=8G', [{key, value: ''}])
    expect(expectOk(remove('acl'))).to.equal('nas:a,mp=/srv,size=8G')
    for (const key of ['size', 'mp', 'mount', 'unknown']) expect(remove(key).isErr(), key).to.equal(true)
  })

  it('suggests the option that was meant', () => {
    expect(refusal('local-lvm:8,sdd').hint).to.contain('Did you mean "ssd"?')
  })

  it('rejects disk options that the bus does not support', () => {
    expect(expectErr(checkBus('sata', new Map([['iothread', '1']]), 'disk')).message).to.contain('iothread')
    expect(checkBus('scsi', new Map([['iothread', '1']]), 'disk').isOk()).to.equal(true)
  })
})
