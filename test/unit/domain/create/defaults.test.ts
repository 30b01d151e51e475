import {expect} from 'chai'
import {creationOn} from '../../../../src/domain/create/defaults.js'

describe('the values of a new guest', () => {
  const layers = {
    requested: {cores: 8},
    machineClass: {cores: 4, memoryBytes: 2 ** 32},
    nodeDefaults: {pve2: {cores: 2, memoryBytes: 2 ** 31, storage: 'ceph'}},
    defaults: {cores: 1, memoryBytes: 2 ** 30, storage: 'local-lvm', bridge: 'vmbr0'},
  }

  it('the request overrides the class, the node and the defaults, in that order', () => {
    expect(creationOn('pve2', layers)).to.deep.equal({
      cores: 8,
      memoryBytes: 2 ** 32,
      storage: 'ceph',
      bridge: 'vmbr0',
    })
  })

  it('general defaults apply if the node has none', () => {
    expect(creationOn('toString', layers).storage).to.equal('local-lvm')
    expect(creationOn(undefined, {...layers, machineClass: {}}).memoryBytes).to.equal(2 ** 30)
  })

  it('an undefined value does not hide a lower layer', () => {
    const requested = {cores: undefined} as unknown as {cores: number}
    expect(creationOn(undefined, {...layers, requested}).cores).to.equal(4)
  })
})
