import {expect} from 'chai'
import {describeStorage} from '../../../../src/domain/storage/affinity.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'

const GIB = 2 ** 30

function storage(name: string, node: string, rest: Partial<NodeStorage> = {}): NodeStorage {
  return {storage: name, node, available: true, shared: false, content: ['images', 'iso'], ...rest}
}

describe('storage descriptions in prompts', () => {
  const nas = {shared: true, totalBytes: 4096 * GIB, usedBytes: 1024 * GIB}
  const all = [
    storage('nas', 'pve10', nas),
    storage('nas', 'pve2', nas),
    storage('thin', 'pve2', {totalBytes: 100 * GIB, usedBytes: 20 * GIB}),
    storage('thin', 'pve10'),
  ]

  it('a storage description has the free space and the nodes that share it', () => {
    expect(describeStorage(all[0]!, all)).to.equal('nas (3 TiB free, shared by pve2, pve10)')
    expect(describeStorage(all[2]!, all)).to.equal('thin (80 GiB free, local to pve2)')
  })

  it('a storage description omits unknown values', () => {
    expect(describeStorage(all[3]!, all)).to.equal('thin (local to pve10)')
  })
})
