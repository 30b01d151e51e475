import {expect} from 'chai'
import {parseStorageMap, planRestore, type RestoreTarget} from '../../../../src/domain/backup/restore-plan.js'
import type {GuestType} from '../../../../src/domain/guest.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const container = {
  hostname: 'dns',
  onboot: '1',
  unprivileged: '1',
  memory: '512',
  rootfs: 'nas:200/vm-200-disk-0.raw,size=4G',
  mp0: 'thin:vm-200-disk-1,mp=/data,backup=1,size=512M',
  mp1: '/srv/production,mp=/srv',
  mp2: 'nas:200/vm-200-disk-2.raw,mp=/cache,size=8G',
  net0: 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:02:00,ip=192.0.2.5/24,gw=192.0.2.1,tag=20,type=veth',
}
const machine = {
  name: 'web',
  memory: '2048',
  net0: 'virtio=BC:24:11:00:01:00,bridge=vmbr0',
  ide2: 'local:iso/debian.iso,media=cdrom,size=600M',
  scsi0: 'nas:101/vm-101-disk-0.qcow2,size=32G',
  scsi1: 'thin:vm-101-disk-1,size=8G',
  scsi2: 'thin:vm-101-disk-2,backup=0,size=8G',
}
const copy: RestoreTarget = {
  kind: 'copy',
  storage: {from: new Map()},
  keepNetwork: false,
  keepMounts: false,
  options: {},
}
const plan = (type: GuestType, values: Readonly<Record<string, string>>, request: Partial<RestoreTarget> = {}) =>
  planRestore(type, type === 'qemu' ? 101 : 200, {values}, {...copy, ...request})
const storages = (...texts: string[]) => expectOk(parseStorageMap(texts))

describe('the plan of a restore', () => {
  it('a restored container clone is isolated from the original', () => {
    const {emptied, leftOut, parameters, unplugged} = expectOk(plan('lxc', container, {name: 'test'}))
    expect(parameters).to.deep.equal({
      hostname: 'test',
      rootfs: 'nas:4',
      mp0: 'thin:0.5,mp=/data,backup=1',
      mp2: 'nas:8,mp=/cache',
      net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.5/24,gw=192.0.2.1,tag=20,type=veth,link_down=1',
      onboot: false,
      unprivileged: true,
    })
    expect(leftOut).to.deep.equal([{key: 'mp1', source: '/srv/production', path: '/srv'}])
    expect([emptied, unplugged]).to.deep.equal([['mp2'], ['net0']])
  })

  it('a restore keeps the requested settings, and all of them for the original guest', () => {
    const kept = expectOk(plan('lxc', container, {keepMounts: true, keepNetwork: true}))
    const net0 = 'name=eth0,bridge=vmbr0,ip=192.0.2.5/24,gw=192.0.2.1,tag=20,type=veth'
    expect(kept.parameters).to.include({mp1: '/srv/production,mp=/srv', net0}).and.not.have.property('unique')
    expect(expectOk(plan('qemu', machine, {keepNetwork: true})).parameters).to.deep.equal({unique: true})
    const request = {kind: 'in-place', keepMounts: true, keepNetwork: true} as const
    const own = expectOk(plan('lxc', container, request)).parameters
    expect(own).to.include({force: true}).and.not.have.any.keys('unique', 'onboot', 'net0')
  })

  it('connects to another bridge without the VLAN of the first', () => {
    const {parameters, unplugged} = expectOk(plan('lxc', container, {bridge: 'lab0'}))
    expect(parameters['net0']).to.equal('name=eth0,bridge=lab0,ip=192.0.2.5/24,gw=192.0.2.1,type=veth')
    expect(unplugged).to.deep.equal([])
  })

  it('a restore never changes whether a container is privileged', () => {
    const {unprivileged: _, ...privileged} = container
    expect(expectOk(plan('lxc', privileged)).parameters['unprivileged']).to.equal(false)
  })

  it('warns of devices and scripts that a clone shares with the original', () => {
    const {warnings} = expectOk(
      plan('qemu', {
        ...machine,
        hostpci0: '0000:01:00',
        hookscript: 'local:snippets/x',
      }),
    )
    expect(warnings.join()).to.contain('hostpci0').and.to.contain('hookscript')
  })

  it('disconnects every NIC of a VM, also those that are not the first', () => {
    const net1 = 'e1000=BC:24:11:00:01:09,bridge=vmbr1,firewall=1'
    const {parameters, unplugged} = expectOk(plan('qemu', {...machine, net1}))
    expect(parameters).to.include({net1: 'e1000,bridge=vmbr1,firewall=1,link_down=1'})
    expect(unplugged).to.deep.equal(['net0', 'net1'])
  })

  it('a restore keeps the storages of VM disks, or moves all to one', () => {
    const as = expectOk(plan('qemu', machine))
    expect(as.parameters).to.deep.equal({net0: 'virtio,bridge=vmbr0,link_down=1', unique: true})
    expect(as.storages.map(({storage}) => storage)).to.deep.equal(['nas', 'thin'])
    expect(expectOk(plan('qemu', machine, {storage: storages('fast')})).parameters).to.include({storage: 'fast'})
    const both = storages('nas:fast', 'thin:fast')
    expect(expectOk(plan('qemu', machine, {storage: both})).parameters).to.include({storage: 'fast'})
    expect(expectErr(plan('qemu', machine, {storage: storages('nas:fast')})).kind).to.equal('not-supported')
    expect(expectOk(plan('qemu', machine, {options: {memory: '4GiB'}}))).to.deep.include({memoryBytes: 2 ** 32})
    expect(expectErr(plan('qemu', machine, {options: {scsi0: 'nas:1'}})).kind).to.equal('usage')
  })

  it('maps storages of a container one by one', () => {
    const {parameters} = expectOk(plan('lxc', container, {storage: storages('nas:fast,thin:slow')}))
    expect(parameters).to.include({rootfs: 'fast:4', mp0: 'slow:0.5,mp=/data,backup=1', mp2: 'fast:8,mp=/cache'})
    for (const bad of [['a', 'b'], ['a:b:c'], ['a:'], ['a:b', 'a:c']]) {
      expect(expectErr(parseStorageMap(bad)).kind, bad.join()).to.equal('usage')
    }
  })

  it('warns of devices that a VM clone would share with the original', () => {
    const shared = (type: GuestType, values: Readonly<Record<string, string>>, request: Partial<RestoreTarget> = {}) =>
      expectOk(plan(type, values, request)).warnings.flatMap((text) => /the copy shares (\w+)/.exec(text)?.[1] ?? [])
    const devices = {
      usb0: 'host=1-2',
      usb1: 'spice,usb3=1',
      usb2: 'host=spice',
      serial0: 'socket',
      serial1: '/dev/ttyS0',
    }
    const more = {hookscript: 'nas:snippets/a', hostpci0: '01:00', dev0: '/dev/kvm', memory: '512'}
    expect(shared('qemu', {...devices, ...more})).to.deep.equal(['usb0', 'serial1', 'hookscript', 'hostpci0'])
    expect(shared('lxc', {...devices, ...more})).to.deep.equal(['hookscript', 'dev0'])
    expect(shared('qemu', more, {kind: 'return'})).to.deep.equal([])
  })

  it('a restore plan has the required space and memory, and the name', () => {
    const needs = (type: GuestType, values: Readonly<Record<string, string>>, request: Partial<RestoreTarget> = {}) => {
      const {memoryBytes, name, storages: on} = expectOk(plan(type, values, request))
      return [name, memoryBytes / 2 ** 20, ...on.map(({bytes = 0, storage}) => `${storage} ${bytes / 2 ** 30}`)]
    }

    const disks = {scsi0: 'fast:a,size=1G', scsi1: 'fast:b,size=2G', efidisk0: 'nas:c', unused0: 'old:d'}
    expect(needs('qemu', disks)).to.deep.equal(['VM101', 512, 'nas 0', 'fast 3'])
    expect(needs('qemu', {name: 'web', memory: 'current=2048'})).to.deep.equal(['web', 2048])
    expect(needs('lxc', {rootfs: 'fast:a,size=1G', mp0: 'fast:b,mp=/b,size=2G'})).to.deep.equal([
      'CT200',
      512,
      'fast 3',
    ])
    expect(needs('lxc', {hostname: 'dns', name: 'x'}, {name: 'dns2'})).to.deep.equal(['dns2', 512])
  })

  it('needs the size of each volume of a container', () => {
    for (const rootfs of ['nas:a', 'nas:a,size=0']) {
      expect(expectErr(plan('lxc', {rootfs})).details, rootfs).to.include({reason: 'no-size'})
    }
  })

  it('connects another bridge without the VLANs of the old one', () => {
    const net0 = 'virtio=BC:24:11:00:01:00,bridge=vmbr0,tag=20,trunks=5;6,firewall=1'
    const {parameters, unplugged} = expectOk(plan('qemu', {net0}, {bridge: 'lab'}))
    expect(parameters['net0']).to.equal('virtio,bridge=lab,firewall=1')
    expect(unplugged).to.deep.equal([])
    expect(expectOk(plan('qemu', {net0}, {options: {net0: 'virtio,bridge=x'}})).unplugged).to.deep.equal([])
  })
})
