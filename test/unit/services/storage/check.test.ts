import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {NodeStorageRepository, type StorageState} from '../../../../src/repositories/storage/node-storages.js'
import {StorageRepository} from '../../../../src/repositories/storage/storages.js'
import {VolumeFinder} from '../../../../src/services/file/find.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {ReachCheck} from '../../../../src/services/placement/reach.js'
import {StorageCheck, type SpaceNeed} from '../../../../src/services/storage/check.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'

const lvm: StorageState = {
  storage: 'lvm',
  type: 'lvmthin',
  content: ['images'],
  enabled: true,
  active: true,
  shared: false,
  freeBytes: 10,
}
const elsewhere = {storage: 'nas', node: 'b', available: true, shared: true, content: ['images']} as NodeStorage

describe('whether a storage can take a disk', () => {
  for (const [title, state, need, end] of [
    ['it has room', {}, {bytes: 10}, 'ok'],
    ['it has too little room', {}, {bytes: 11}, 'storage-full'],
    ['it is thin and may promise more than it has', {}, {bytes: 11, overcommit: true}, 'ok'],
    ['it is thin and full', {freeBytes: 0}, {bytes: 1, overcommit: true}, 'storage-full'],
    ['it is not thin and may promise nothing', {type: 'lvm'}, {bytes: 11, overcommit: true}, 'storage-full'],
    ['nobody knows how full it is', {freeBytes: undefined}, {bytes: 11}, 'ok'],
    ['it is for other contents', {content: ['iso']}, {}, 'storage-content'],
    ['it is not active', {active: false}, {}, 'storage-inactive'],
    ['it is disabled', {enabled: false}, {}, 'storage-disabled'],
    ['it is on other nodes', {}, {storage: 'nas'}, 'storage-not-on-node'],
    ['it is nowhere', {}, {storage: 'none'}, 'storage-unknown'],
  ] as [string, Partial<StorageState>, Partial<SpaceNeed>, string][]) {
    it(`is ${end} when ${title}`, async () => {
      const pve = new StubPve()
      pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [], storages: [elsewhere]}))
      pve.stub(NodeStorageRepository).list.callsFake(() => okAsync([{...lvm, ...state}]))
      const checked = await pve.service(StorageCheck).require({node: 'a', storage: 'lvm', content: 'images', ...need})
      expect(
        checked.match(
          () => 'ok',
          ({details}) => details?.['reason'],
        ),
      ).to.equal(end)
    })
  }
})

describe('overcommitting ZFS', () => {
  for (const [content, options, isRefused] of [
    ['images', {}, true],
    ['images', {sparse: 0}, true],
    ['images', {sparse: 1}, false],
    ['rootdir', {}, false],
  ] as const) {
    it(`is ${isRefused ? 'refused' : 'allowed'} for ${content} with ${JSON.stringify(options)}`, async () => {
      const pve = new StubPve()
      const tank = {...lvm, storage: 'tank', type: 'zfspool', content: [content]}
      pve.stub(NodeStorageRepository).list.returns(okAsync([tank]))
      pve.stub(StorageRepository).list.returns(okAsync([{...tank, options}]))
      const need = {node: 'a', storage: 'tank', content, bytes: 11}
      expect((await pve.service(StorageCheck).requireForEmptyDisk(need)).isErr()).to.equal(isRefused)
      const shortage = await pve.service(ReachCheck).shortage('a', {storages: [need], overcommit: true})
      expect(shortage !== undefined).to.equal(isRefused)
    })
  }
})

describe('a file that a storage does not list', () => {
  for (const [content, isMissing] of [
    ['iso', true],
    ['backup', false],
  ] as const) {
    it(`is ${isMissing ? 'missing' : 'unknown'} if it is an ISO image and the storage is for ${content}`, async () => {
      const pve = new StubPve()
      const nas = {...lvm, ...elsewhere, content: [content]}
      const storages = pve.stub(NodeStorageRepository)
      storages.listIncluding.returns(okAsync([nas]))
      storages.volumes.returns(okAsync([]))
      const resources = {nodes: [{node: 'b', status: 'online' as const}], guests: [], storages: [nas]}
      expect((await pve.service(VolumeFinder).nodesWith('nas:iso/a.iso', resources)).isErr()).to.equal(isMissing)
      const checked = await pve.service(StorageCheck).volume('b', 'nas:iso/a.iso')
      expect(expectErr(checked).kind).to.equal(isMissing ? 'not-found' : 'refused')
    })
  }
})
