import {expect} from 'chai'
import type {ContainerOptions} from '../../../../src/cli/create/container-options.js'
import {containerRequest, mergeContainerOptions} from '../../../../src/cli/create/container.js'
import type {InputEnvironment} from '../../../../src/cli/create/description.js'
import {Secret} from '../../../../src/domain/text/secret.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const around: InputEnvironment = {context: {defaults: {}, nodes: {}}, waitFor: []}
const request = (ask: ContainerOptions, more: Partial<InputEnvironment> = {}) =>
  containerRequest({name: 'web', template: 'debian-12', ...ask}, {...around, ...more})

describe('container settings from flags and files', () => {
  it('flags replace the source, the NICs and the root disk of a file entirely', () => {
    const file: ContainerOptions = {
      template: 'a',
      linked: true,
      ip: 'dhcp',
      vlan: '5',
      diskSize: 1,
      cores: 2,
      memory: 3,
    }
    expect(mergeContainerOptions({}, file)).to.deep.equal(file)
    expect(mergeContainerOptions({oci: 'b', memory: 4}, file)).to.deep.equal({
      oci: 'b',
      linked: true,
      ip: 'dhcp',
      vlan: '5',
      diskSize: 1,
      cores: 2,
      memory: 4,
    })
    expect(mergeContainerOptions({nets: ['none'], rootfs: 'r'}, file)).to.deep.equal({
      template: 'a',
      linked: true,
      nets: ['none'],
      rootfs: 'r',
      cores: 2,
      memory: 3,
    })
    expect(mergeContainerOptions({cores: undefined}, file)).to.deep.equal(file)
  })

  it('distinguishes files, images and names', () => {
    const source = (ask: ContainerOptions) =>
      expectOk(containerRequest({name: 'web', ...ask}, around).map((candidate) => candidate.source))
    expect(source({template: 'debian-12'})).to.deep.equal({kind: 'appliance', name: 'debian-12', linked: false})
    expect(source({template: 'local:vztmpl/a.tar.zst'})).to.deep.equal({
      kind: 'volume',
      volume: 'local:vztmpl/a.tar.zst',
    })
    expect(source({oci: 'docker://docker.io/nginx:1'})).to.deep.equal({kind: 'oci', reference: 'docker.io/nginx:1'})
  })

  it('accepts shorthand flags for one NIC, or full descriptions for several', () => {
    const short = expectOk(request({ip: '192.0.2.5/24', gateway: '192.0.2.1', vlan: '20', firewall: true}))
    expect(Object.fromEntries(short.setup.net)).to.deep.equal({
      ip: '192.0.2.5/24',
      gw: '192.0.2.1',
      tag: '20',
      firewall: '1',
    })
    const others = {swap: 2 ** 29, dns: ['192.0.2.1, 192.0.2.2'], searchDomain: 'lab', onBoot: false}
    expect(expectOk(request(others)).setup.options).to.deep.equal({
      swap: 512,
      nameserver: '192.0.2.1 192.0.2.2',
      searchdomain: 'lab',
      onboot: false,
    })
    const full = expectOk(request({nets: ['ip=dhcp'], bridge: 'vmbr1'}))
    expect(full.setup.nets).to.have.length(1)
    expect(full.layers.requested).to.deep.equal({bridge: 'vmbr1'})
    expect(expectOk(request({nets: ['none']})).setup.netless).to.equal(true)
    for (const nets of [['ip=dhcp'], ['none']]) {
      expect(expectErr(request({nets, ip: 'dhcp'})).message).to.contain('describe the same NIC')
    }
  })

  it('accepts a list of features, including nesting', () => {
    const {setup} = expectOk(request({features: ['keyctl=1,nesting=0', 'fuse']}))
    expect(setup).to.deep.include({features: ['keyctl=1', 'fuse=1'], nesting: false})
  })

  it('names the invalid container setting', () => {
    const wrong = (ask: ContainerOptions, more: Partial<InputEnvironment> = {}) => expectErr(request(ask, more)).message
    expect(wrong({oci: 'a:1'})).to.contain('cannot combine a template')
    expect(wrong({template: 'local:vztmpl/a', linked: true})).to.contain('--linked needs')
    expect(wrong({features: ['fuse,nest']})).to.contain('--feature: "nest=1"')
    expect(wrong({features: ['nesting'], nesting: false})).to.contain('both on and off')
    expect(wrong({mounts: ['nas:8']})).to.contain('no mount path')
    expect(wrong({startup: 'soon'})).to.contain('--startup')
    expect(wrong({swap: 1000})).to.contain('--swap')
    expect(wrong({}, {password: new Secret('four')})).to.contain('too short')
    expect(wrong({node: 'b', class: 'c'}, {machineClass: {node: 'a'}})).to.contain('bound to a')
    const nameless = expectErr(containerRequest({template: 'a'}, around))
    expect(nameless.message).to.contain('missing container name')
  })
})
