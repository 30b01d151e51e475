import {expect} from 'chai'
import {typedGuest} from '../../../../src/cli/create/guest-options.js'
import {vmOptions, type VmOptions} from '../../../../src/cli/create/vm-options.js'
import {mergeVmOptions, vmRequest, type VmInputEnvironment} from '../../../../src/cli/create/vm.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const around: VmInputEnvironment = {
  context: {defaults: {}, nodes: {}},
  options: {},
  cloudInit: {},
  waitFor: [],
}
const request = (ask: VmOptions, more: Partial<VmInputEnvironment> = {}) =>
  vmRequest({name: 'web', ...ask}, {...around, ...more})
const wrong = (ask: VmOptions, more: Partial<VmInputEnvironment> = {}) => expectErr(request(ask, more))

const flags: Record<string, unknown> = {
  empty: false,
  linked: false,
  start: false,
  'rm-on-failure': false,
  tpm: false,
  'ssh-key-agent': false,
  'password-stdin': false,
}

describe('VM settings from flags and files', () => {
  it('a VM request contains only the given flags', () => {
    expect(typedGuest(vmOptions, {}, flags)).to.deep.equal({})
    const typed: Record<string, unknown> = {
      ...flags,
      start: true,
      'on-boot': false,
      boot: ['scsi0', 'net0'],
      tag: ['a'],
      'disk-size': GIB,
      node: 'n',
    }
    expect(typedGuest(vmOptions, {name: 'web', template: 't'}, typed)).to.deep.equal({
      name: 'web',
      template: 't',
      start: true,
      onBoot: false,
      boot: ['scsi0', 'net0'],
      tags: ['a'],
      diskSize: GIB,
      node: 'n',
    })
  })

  it("flags override the file, and a source flag replaces the file's source", () => {
    const file: VmOptions = {name: 'a', iso: 'local:iso/a.iso', cores: 2, memory: GIB}
    expect(mergeVmOptions({cores: 4}, file)).to.deep.equal({...file, cores: 4})
    expect(mergeVmOptions({template: 't'}, file)).to.deep.equal({name: 'a', template: 't', cores: 2, memory: GIB})
    expect(expectOk(request(mergeVmOptions({empty: true}, file))).source).to.deep.equal({kind: 'empty'})
  })

  it('a VM request has one source, or that of its class', () => {
    expect(expectOk(request({template: 't', linked: true})).source).to.deep.equal({
      kind: 'template',
      template: 't',
      linked: true,
    })
    const machineClass = {template: 'talos'}
    expect(expectOk(request({}, {machineClass})).source).to.deep.include({template: 'talos'})
    expect(expectOk(request({empty: true}, {machineClass})).source).to.deep.equal({kind: 'empty'})
    const image = expectOk(request({}, {machineClass: {image: 'local:import/a.raw'}})).source
    expect(image).to.deep.equal({kind: 'image', image: {kind: 'volume', volume: 'local:import/a.raw'}})
    expect(wrong({template: 't', empty: true}).message).to.contain('TEMPLATE and --empty')
    expect(wrong({}).hint).to.contain('--iso')
    expect(wrong({iso: 'local:debian.iso'}).message).to.contain('not an ISO image')
    expect(wrong({empty: true, linked: true}).message).to.equal('--linked needs a template')
  })

  it('a VM request is bound to the node of its class', () => {
    const machineClass = {template: 't', node: 'pve2'}
    expect(expectOk(request({class: 'big'}, {machineClass}))).to.include({node: 'pve2', boundBy: 'big'})
    expect(expectOk(request({class: 'big', node: 'pve2'}, {machineClass}))).not.to.have.property('boundBy')
    expect(wrong({class: 'big', node: 'pve1'}, {machineClass}).message).to.contain('bound to pve2')
  })

  it('settings are layered: request, class, node, context', () => {
    const made = expectOk(
      request(
        {empty: true, memory: GIB},
        {machineClass: {cores: 4}, context: {defaults: {storage: 'a'}, nodes: {n: {storage: 'b'}}}},
      ),
    )
    expect(made.layers).to.deep.equal({
      requested: {memoryBytes: GIB},
      machineClass: {cores: 4},
      defaults: {storage: 'a'},
      nodeDefaults: {n: {storage: 'b'}},
    })
  })

  it('hardware flags are parsed into settings', () => {
    const hardware = (ask: VmOptions) => expectOk(request({empty: true, ...ask})).hardware
    const sent = hardware({
      osType: 'l26',
      machine: 'i440fx',
      cpu: 'host',
      numa: true,
      sockets: 2,
      balloon: '1GiB',
      agent: true,
      onBoot: true,
      protection: false,
      startup: '2',
      description: 'a',
      scsihw: 'lsi',
      vga: 'std',
      serial: true,
      options: {kvm: false, hotplug: 'disk', cpu: 'kvm64'},
    })
    expect(sent.options).to.deep.equal({
      ostype: 'l26',
      machine: 'pc',
      cpu: 'kvm64',
      numa: 1,
      sockets: 2,
      balloon: 1024,
      agent: '1',
      onboot: 1,
      protection: 0,
      startup: 'order=2',
      description: 'a',
      scsihw: 'lsi',
      vga: 'std',
      kvm: '0',
      hotplug: 'disk',
    })
    expect(sent.serial).to.equal(true)
    expect(hardware({disks: ['none'], nets: ['none']})).to.deep.include({diskless: true, netless: true, disks: []})
    expect(hardware({disks: ['lvm:8GiB'], nets: ['vmbr1']})).not.to.have.any.keys('diskless', 'netless')
  })

  it('an invalid value is rejected with its flag', () => {
    const refused = (ask: VmOptions) => wrong({empty: true, ...ask})
    expect(refused({balloon: 'much'}).message).to.contain('--balloon')
    expect(refused({startup: 'soon'}).details).to.deep.equal({field: 'startup', value: 'soon'})
    expect(refused({disks: ['lvm:8GiB,sdd']}).hint).to.contain('ssd')
    expect(refused({options: {name: 'x'}}).message).to.equal('name cannot be set this way')
    expect(expectErr(vmRequest({empty: true}, around)).message).to.contain('missing VM name')
  })

  it('distinguishes root from other users', () => {
    const requested = (login: VmInputEnvironment['context']['login']) =>
      expectOk(request({empty: true}, {context: {defaults: {}, nodes: {}, ...(login !== undefined && {login})}}))
    expect(requested({kind: 'password', username: 'root@pam'}).rootLogin).to.equal(true)
    expect(requested({kind: 'password', username: 'ops@pve'}).rootLogin).to.equal(false)
    expect(requested({kind: 'token', id: 'root@pam!x', secret: {kind: 'env', variable: 'X'}}).rootLogin).to.equal(false)
  })
})
