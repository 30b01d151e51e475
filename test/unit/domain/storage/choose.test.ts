import {expect} from 'chai'
import {describeStorage} from '../../../../src/domain/storage/affinity.js'
import {defaultStorage, unknownStorage} from '../../../../src/domain/storage/choose.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const storage = (name: string, node: string, more: Partial<NodeStorage> = {}): NodeStorage => ({
  storage: name,
  node,
  available: true,
  shared: false,
  content: ['images'],
  totalBytes: 10 * GIB,
  usedBytes: GIB,
  ...more,
})

describe('the default storage', () => {
  const all = [
    storage('fast', 'a'),
    storage('off', 'a', {available: false}),
    storage('ct', 'a', {content: ['rootdir']}),
    storage('nas', 'b', {shared: true}),
    storage('slow', 'b'),
    storage('nas', 'c', {shared: true, content: ['iso']}),
  ]
  for (const [node, type, expected] of [
    ['a', 'qemu', 'fast'],
    ['a', 'lxc', 'ct'],
    ['b', 'qemu', 'nas'],
    ['b', 'lxc', 'no storage on b can hold disks of a container'],
    ['c', 'qemu', 'no storage on c can hold disks of a VM'],
  ] as const) {
    it(`for a ${type} on ${node}: ${expected}`, () => {
      const found = defaultStorage(node, type, all).match(
        (choice) => choice.storage,
        ({message}) => message,
      )
      expect(found).to.equal(expected)
    })
  }

  it('new disks go to a pool before a directory or a share, unless the pool is nearly full', () => {
    const huge = {totalBytes: 1000 * GIB}
    const storages = [
      storage('nas', 'a', {type: 'nfs', ...huge}),
      storage('local', 'a', {type: 'dir', ...huge}),
      storage('full', 'a', {type: 'zfspool', ...huge, usedBytes: 950 * GIB}),
      storage('small', 'a', {type: 'lvmthin'}),
      storage('large', 'a', {type: 'a-future-type', totalBytes: 20 * GIB}),
    ]
    expect(expectOk(defaultStorage('a', 'qemu', storages))).to.deep.equal({
      storage: 'large',
      flag: '--storage',
      alternatives: ['small', 'local', 'nas', 'full'],
    })
  })

  it('the default storage always exists', () => {
    expect(unknownStorage('nas', all)).to.equal(undefined)
    expect(unknownStorage('nsa', all)?.hint).to.match(/"nas"\? Storages: ct, fast, nas, off, slow\. .* storage list$/)
    expect(unknownStorage('x', [], 'configuration')?.hint).to.match(/^Storages: none\. .*config show$/)
  })

  it('a storage choice shows its free space and nodes', () => {
    const describe = (nodeStorage: NodeStorage) => describeStorage(nodeStorage, all)
    expect(describe(storage('fast', 'a'))).to.equal('fast (9 GiB free, local to a)')
    expect(describe(storage('fast', 'a', {usedBytes: 11 * GIB}))).to.equal('fast (0 B free, local to a)')
    expect(describe(storage('nas', 'b', {shared: true}))).to.equal('nas (9 GiB free, shared by b, c)')
    const {totalBytes: _, ...unmeasured} = storage('other', 'b', {shared: true})
    expect(describe(unmeasured)).to.equal('other (shared)')
  })
})
