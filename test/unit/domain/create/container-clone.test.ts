import {expect} from 'chai'
import {checkContainerClone, containerCloneOptions} from '../../../../src/domain/create/container-clone.js'
import type {ContainerSetup} from '../../../../src/domain/create/container-setup.js'
import type {CreationDefaults} from '../../../../src/domain/create/defaults.js'
import {parseDiskSpec} from '../../../../src/domain/device/disk-spec.js'
import {parseNetSpec} from '../../../../src/domain/device/net-spec.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const nothing: ContainerSetup = {mounts: [], net: new Map(), nets: [], features: [], options: {}}
const disk = (text: string) => expectOk(parseDiskSpec(text, 'lxc'))
const net = (text: string) => expectOk(parseNetSpec(text, 'lxc'))
const template = {
  rootfs: 'nas:900/base-900-disk-0.raw,size=8G',
  mp0: 'nas:900/base-900-disk-1.raw,mp=/srv,size=1G',
  net0: 'name=eth0,bridge=vmbr1,gw=192.0.2.1,hwaddr=BC:24:11:00:00:01,ip=192.0.2.5/24,type=veth',
  net2: 'name=eth1,bridge=vmbr0,ip=dhcp',
  features: 'nesting=1,fuse=1',
}
const options = (setup: Partial<ContainerSetup>, creation: CreationDefaults = {}, config: object = template) =>
  containerCloneOptions({setup: {...nothing, ...setup}, creation}, {...config})

describe('settings of a container clone', () => {
  it('a container clone gets no changes by default', () => {
    expect(expectOk(options({}))).to.deep.equal({})
  })

  it('a container clone gets the requested values in Proxmox VE units', () => {
    const setup = {swap: 0, onboot: false, timezone: 'host'}
    expect(expectOk(options({options: setup}, {cores: 2, memoryBytes: 2 ** 30, tags: ['a', 'b']}))).to.deep.equal({
      cores: 2,
      memory: 1024,
      swap: 0,
      onboot: false,
      timezone: 'host',
      tags: 'a;b',
    })
  })

  it('only the given settings of the first NIC change', () => {
    const fixed = expectOk(options({net: net('ip=192.0.2.9/24')}))
    expect(fixed).to.deep.equal({
      net0: 'name=eth0,bridge=vmbr1,gw=192.0.2.1,hwaddr=BC:24:11:00:00:01,ip=192.0.2.9/24,type=veth',
    })
    const moved = expectOk(options({}, {bridge: 'vmbr0'}))
    expect(moved['net0']).to.contain('bridge=vmbr0').and.to.contain('ip=192.0.2.5/24')
  })

  it('removing a static address also removes its gateway', () => {
    const dynamic = expectOk(options({net: net('ip=dhcp')}))
    expect(dynamic['net0']).to.contain('ip=dhcp').and.not.to.contain('gw=')
    const alone = options({net: new Map([['gw', '192.0.2.1']])}, {}, {net0: 'name=eth0,bridge=vmbr0,ip=dhcp'})
    expect(expectErr(alone).message).to.contain('needs a static address')
  })

  it('a template without a NIC gets one only if it is described', () => {
    expect(expectOk(options({}, {bridge: 'vmbr0'}, {rootfs: 'nas:1'}))).to.deep.equal({})
    expect(expectOk(options({net: net('ip=dhcp')}, {}, {rootfs: 'nas:1'}))).to.deep.equal({
      net0: 'name=eth0,bridge=vmbr0,ip=dhcp',
    })
  })

  it('new NICs and mount points use the first free slots', () => {
    const added = expectOk(
      options({
        nets: [net('ip=dhcp'), net('name=wan,bridge=vmbr9')],
        mounts: [disk('nas:2GiB,mp=/data'), disk('1GiB,mp=/more')],
      }),
    )
    expect(added).to.deep.equal({
      net1: 'name=eth2,bridge=vmbr1,ip=dhcp',
      net3: 'name=wan,bridge=vmbr9',
      mp1: 'nas:2,mp=/data',
      mp2: 'nas:1,mp=/more',
    })
    const clash = expectErr(options({nets: [net('name=eth1,bridge=vmbr0')]}))
    expect(clash.message).to.contain('already has a NIC eth1')
    const full = Object.fromEntries(Array.from({length: 32}, (_, index) => [`net${index}`, `name=e${index}`]))
    expect(expectErr(options({nets: [net('ip=dhcp')]}, {}, full)).message).to.contain('at most 32 NICs')
  })

  it('keeps the features that are not named', () => {
    expect(expectOk(options({nesting: false, features: ['keyctl=1']}))).to.deep.equal({
      features: 'nesting=0,fuse=1,keyctl=1',
    })
  })

  it('a container clone cannot change settings that its template fixes', () => {
    const refused = (setup: Partial<ContainerSetup>, password?: Secret) =>
      expectErr(
        checkContainerClone({
          setup: {...nothing, ...setup},
          creation: {},
          ...(password !== undefined && {password}),
        }),
      ).details?.['field']
    expect(refused({rootDisk: disk('nas:8')})).to.equal('rootfs')
    expect(refused({privileged: true})).to.equal('privileged')
    expect(refused({netless: true})).to.equal('no-net')
    expect(refused({sshKeys: []})).to.equal('ssh-key')
    expect(refused({}, new Secret('correct horse'))).to.equal('password-stdin')
    expect(checkContainerClone({setup: nothing, creation: {}}).isOk()).to.equal(true)
  })
})
