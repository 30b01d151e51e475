import {expect} from 'chai'
import type {StorageOnNode} from '../../../../src/domain/doctor/storage-rules.js'
import {ownedVolumes, usesVolume} from '../../../../src/domain/doctor/stray-volumes.js'
import type {Guest} from '../../../../src/domain/guest.js'

const volume = 'tank:vm-100-disk-0'
const owner = {vmid: 100, node: 'a'} as Guest

function storageOn(node: string, shared = false): StorageOnNode {
  const volumes: StorageOnNode['volumes'] = [
    {volume, content: 'images', vmid: 100},
    {volume: 'tank:backup/vzdump-qemu-100.vma', content: 'backup', vmid: 100},
  ]
  return {node, shared, volumes} as StorageOnNode
}

describe("volumes with a guest's VMID", () => {
  const references = [{key: 'scsi0', volume}]
  for (const [title, on, replicaNodes, isUsed] of [
    ["on the guest's node", storageOn('a'), [], true],
    ['on shared storage', storageOn('b', true), [], true],
    ['on another node', storageOn('b'), [], false],
    ['on the target of its replication', storageOn('b'), ['b'], true],
    ['on a node that it is not replicated to', storageOn('c'), ['b'], false],
    ['on its former node after a failover', storageOn('b'), ['a'], true],
  ] as const) {
    it(`a volume with the ID of a guest's disk is ${isUsed ? 'in use' : 'stray'} ${title}`, () => {
      expect(usesVolume({node: 'a', references, replicaNodes}, {volume, on, owner})).to.equal(isUsed)
    })
  }

  it('backups and the disks of locked guests are never stray', () => {
    expect(ownedVolumes([storageOn('a')], [owner]).map((owned) => owned.volume)).to.deep.equal([volume])
    expect(ownedVolumes([storageOn('a')], [{...owner, lock: 'migrate'}])).to.deep.equal([])
  })
})
