import {expect} from 'chai'
import {timeZoneValue, type ContainerSetup} from '../../../../src/domain/create/container-setup.js'
import type {CreationDefaults} from '../../../../src/domain/create/defaults.js'
import {
  containerBridges,
  containerRootOptions,
  containerStorageNeeds,
  needsDefaultStorage,
  newContainerOptions,
} from '../../../../src/domain/create/new-container.js'
import {parseDiskSpec} from '../../../../src/domain/device/disk-spec.js'
import {parseNetSpec} from '../../../../src/domain/device/net-spec.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const nothing: ContainerSetup = {mounts: [], net: new Map(), nets: [], features: [], options: {}}
const disk = (text: string) => expectOk(parseDiskSpec(text, 'lxc'))
const net = (text: string) => expectOk(parseNetSpec(text, 'lxc'))
const options = (setup: Partial<ContainerSetup> = {}, creation: CreationDefaults = {}) =>
  newContainerOptions({name: 'web', volume: 'local:vztmpl/a', storage: 'lvm', setup: {...nothing, ...setup}, creation})

describe('a container from a template file', () => {
  it('a new container is small and unprivileged, with one DHCP NIC', () => {
    expect(options()).to.deep.equal({
      ostemplate: 'local:vztmpl/a',
      hostname: 'web',
      unprivileged: true,
      memory: 512,
      rootfs: 'lvm:8',
      net0: 'name=eth0,bridge=vmbr0,ip=dhcp',
      features: 'nesting=1',
    })
  })

  it('a NIC uses DHCP only without a given address', () => {
    expect(options({net: net('tag=20')})['net0']).to.equal('name=eth0,bridge=vmbr0,tag=20,ip=dhcp')
    expect(options({net: net('ip6=auto')})['net0']).to.equal('name=eth0,bridge=vmbr0,ip6=auto')
    const nets = [net('ip=manual'), net('name=wan,bridge=vmbr9')]
    const several = options({nets}, {bridge: 'vmbr1'})
    expect(several).to.include({net0: 'name=eth0,bridge=vmbr1,ip=manual', net1: 'name=wan,bridge=vmbr9'})
    expect(containerBridges({setup: {...nothing, nets}, creation: {bridge: 'vmbr1'}})).to.deep.equal(['vmbr1', 'vmbr9'])
    expect(options({netless: true})).not.to.have.property('net0')
    expect(containerBridges({setup: {...nothing, netless: true}, creation: {}})).to.deep.equal([])
  })

  it('nesting is on unless the container is privileged or it is turned off', () => {
    expect(options({privileged: true}))
      .to.include({unprivileged: false})
      .and.not.to.have.property('features')
    expect(options({nesting: false})).not.to.have.property('features')
    expect(options({privileged: true, nesting: true, features: ['fuse=1']})['features']).to.equal('nesting=1,fuse=1')
  })

  it('a new container gets its SSH keys and password', () => {
    const made = newContainerOptions({
      name: 'web',
      volume: 'v',
      storage: 'lvm',
      setup: {...nothing, sshKeys: ['ssh-ed25519 a', 'ssh-ed25519 b']},
      creation: {pool: 'lab'},
      password: new Secret('correct horse'),
    })
    expect(made).to.include({'ssh-public-keys': 'ssh-ed25519 a\nssh-ed25519 b', pool: 'lab'})
    expect(String(made['password'])).not.to.contain('horse')
  })

  it('volumes need a storage, and bind mounts do not', () => {
    const setup = {...nothing, mounts: [disk('nas:2GiB,mp=/a'), disk('/srv,mp=/b'), disk('nas:vm-1-disk-0,mp=/c')]}
    expect(containerStorageNeeds({setup, creation: {diskBytes: 4 * GIB}, storage: 'lvm'})).to.deep.equal([
      {storage: 'lvm', content: 'rootdir', bytes: 4 * GIB},
      {storage: 'nas', content: 'rootdir', bytes: 2 * GIB},
      {storage: 'nas', content: 'rootdir'},
    ])
    expect(needsDefaultStorage({setup, creation: {}})).to.equal(true)
    const named = {...nothing, rootDisk: disk('nas:8GiB')}
    expect(needsDefaultStorage({setup: named, creation: {}})).to.equal(false)
  })

  it('privileged settings require root', () => {
    const keys = (setup: Partial<ContainerSetup>) => Object.keys(containerRootOptions({...nothing, ...setup}))
    expect(keys({})).to.deep.equal([])
    expect(keys({features: ['keyctl=1', 'mount=nfs']})).to.deep.equal(['features'])
    expect(keys({privileged: true, nesting: true})).to.deep.equal(['features'])
    expect(keys({mounts: [disk('/srv,mp=/srv')]})).to.deep.equal(['mp0'])
  })

  it("a container's time zone must exist", () => {
    expect(expectErr(timeZoneValue('Europe/Berln')).details?.['field']).to.equal('timezone')
    for (const zone of ['host', 'UTC', 'Europe/Berlin']) expect(timeZoneValue(zone).isOk()).to.equal(true)
  })
})
