import {expect} from 'chai'
import {cloneNeeds, guestNeeds, namedNeeds} from '../../../../src/domain/placement/needs.js'

const GIB = 1024 ** 3
const NOTHING = {disks: [], bridges: [], devices: [], pins: []}

describe('node requirements of a guest', () => {
  for (const [type, key, value, needs] of [
    [
      'qemu',
      'scsi0',
      'nas:100/vm-100-disk-0.qcow2,size=4G',
      {disks: [{key: 'scsi0', storage: 'nas', kind: 'disk', format: 'qcow2', bytes: 4 * GIB}]},
    ],
    ['qemu', 'ide2', 'nas:iso/x.iso,media=cdrom,size=4M', {disks: 'cdrom'}],
    ['qemu', 'ide2', 'nas:vm-100-cloudinit,media=cdrom', {disks: 'generated'}],
    ['qemu', 'ide2', 'none,media=cdrom', {}],
    ['qemu', 'ide2', 'cdrom,media=cdrom', {pins: 1}],
    ['qemu', 'scsi1', '/dev/sdb', {pins: 1}],
    ['qemu', 'net0', 'virtio=BC:24:11:00:00:01,bridge=vmbr1', {bridges: ['vmbr1']}],
    ['qemu', 'net0', 'virtio=BC:24:11:00:00:01', {}],
    ['qemu', 'serial0', 'socket', {}],
    ['qemu', 'serial0', '/dev/ttyS0', {pins: 1}],
    ['qemu', 'hostpci0', '0000:01:00', {pins: 1}],
    ['qemu', 'hostpci0', 'mapping=gpu', {devices: [{key: 'hostpci0', kind: 'pci', mapping: 'gpu', live: true}]}],
    ['qemu', 'usb0', 'mapping=key', {devices: [{key: 'usb0', kind: 'usb', mapping: 'key', live: false}]}],
    ['qemu', 'usb0', 'spice', {}],
    ['qemu', 'virtiofs0', 'data', {devices: [{key: 'virtiofs0', kind: 'dir', mapping: 'data', live: false}]}],
    ['lxc', 'mp0', '/srv,mp=/srv', {pins: 1}],
    ['lxc', 'mp0', '/srv,mp=/srv,shared=1', {}],
    ['lxc', 'dev0', '/dev/fuse', {pins: 1}],
    ['lxc', 'cores', 2, {}],
    ['qemu', 'parent', 'before', {snapshots: true}],
  ] as const) {
    it(`${type} ${key}: ${value}`, () => {
      const found = guestNeeds(type, {[key]: value}, new Set(['pci:gpu']))
      const {disks, pins, ...others} = needs as {disks?: unknown; pins?: number}
      expect(found.pins).to.have.length(pins ?? 0)
      if (typeof disks === 'string') expect(found.disks.map(({kind}) => kind)).to.deep.equal([disks])
      else expect(found.disks).to.deep.equal(disks ?? [])

      expect({...found, disks: [], pins: []}).to.deep.equal({...NOTHING, ...others})
    })
  }

  it('a clone needs new volumes only for its disks', () => {
    const config = {
      scsi0: 'a:vm-1-disk-0,size=4G',
      unused0: 'a:vm-1-disk-1',
      ide2: 'a:vm-1-cloudinit,media=cdrom',
      ide3: 'b:iso/x.iso,media=cdrom',
    }
    const copied = {content: 'images', bytes: 4 * GIB, writtenBytes: 4 * GIB}
    const clone = (copies: Parameters<typeof cloneNeeds>[2]) => cloneNeeds('qemu', config, copies)
    expect(clone({linked: false})).to.deep.equal([{storage: 'a', ...copied}])
    expect(clone({linked: false, storage: 'b'})).to.deep.equal([{storage: 'b', ...copied}])
    expect(clone({linked: true, storage: 'b'})).to.deep.equal([{storage: 'a', bytes: 0, writtenBytes: 0}])
    const grown = {key: 'scsi0', bytes: 6 * GIB}
    expect(clone({linked: true, grown})).to.deep.equal([{storage: 'a', bytes: 2 * GIB, writtenBytes: 0}])
    expect(clone({linked: false, grown})).to.deep.equal([{storage: 'a', ...copied, bytes: 6 * GIB}])
    expect(clone({linked: false, grown: {...grown, bytes: GIB}})).to.deep.equal([{storage: 'a', ...copied}])
  })

  it('a guest needs free space for new disks, and the storages of existing volumes', () => {
    const disk = (source: object, storage?: string) => ({source, storage, options: new Map()}) as never
    const disks = [
      disk({kind: 'new', sizeBytes: GIB}, 'a'),
      disk({kind: 'new', sizeBytes: GIB}),
      disk({kind: 'volume', volume: 'b:vm-1-disk-0'}),
      disk({kind: 'volume', volume: 'c:iso/x.iso'}),
      disk({kind: 'volume', volume: '/srv'}),
      disk({kind: 'import'}, 'd'),
    ]
    const named = [
      {storage: 'a', content: 'images', bytes: GIB},
      {storage: 'b', content: 'images'},
      {storage: 'c', content: 'iso'},
      {storage: 'd', content: 'images'},
    ]
    expect(namedNeeds(disks, 'images')).to.deep.equal(named)
    const other = {storage: 'e', content: 'images', bytes: GIB}
    expect(namedNeeds(disks, 'images', 'e')).to.deep.equal(named.toSpliced(1, 0, other))
  })
})
