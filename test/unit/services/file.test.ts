import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import type {ClusterResources} from '../../../src/domain/cluster/resources.js'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {NodeStorage} from '../../../src/domain/storage/storage.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {NodeStorageRepository, type Volume} from '../../../src/repositories/storage/node-storages.js'
import {type FileTransfer, FileTransfers} from '../../../src/services/file/arrival.js'
import {rankFileStorages, nodesOf, checkNodeAndStorage, unlistableStorages} from '../../../src/services/file/place.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../helpers/result.js'

const UPID = 'UPID:a:00000001:00000001:6B017633:imgcopy::root@pam:'
const NO_HURRY = {deadline: 1e9}

describe('verifying an uploaded file', () => {
  const arrival: FileTransfer = {
    content: 'iso',
    name: 'x.iso',
    place: {node: 'a', nodes: ['a'], storage: 'nas', shared: false},
    sizeBytes: 10,
  }
  const storedVolume = (sizeBytes: number, createdAt = '2026-01-02T00:00:00Z'): Volume =>
    ({volume: 'nas:iso/x.iso', content: 'iso', sizeBytes, createdAt}) as Volume
  const other = {...storedVolume(10), volume: 'nas:iso/xx.iso'}
  for (const [title, exitStatus, listed, more, result] of [
    ['it is there', 'OK', [other, storedVolume(10)], {}, 'changed'],
    ['nobody knows its size', 'OK', [storedVolume(7)], {sizeBytes: undefined}, 'changed'],
    ['it has another size', 'OK', [storedVolume(9)], {}, 'task-failed size-differs'],
    ['it is not there', 'OK', [other], {}, 'task-failed'],
    ['the storage is silent', 'OK', failure('unreachable', ''), {}, 'unreachable'],
    ['its task failed', 'no', [other], {}, 'task-failed'],
    ['its task failed and left a part', 'no', [storedVolume(3)], {}, 'task-failed remains'],
    ['its task failed and the old one is there', 'no', [storedVolume(3)], {before: storedVolume(3)}, 'task-failed'],
    [
      'its task failed and a part replaced the old one',
      'no',
      [storedVolume(3)],
      {before: storedVolume(4)},
      'task-failed remains',
    ],
    [
      'its task failed and a part is as long as the old one',
      'no',
      [storedVolume(3)],
      {before: storedVolume(3, '')},
      'task-failed remains',
    ],
  ] as const) {
    it(title, async () => {
      const pve = new StubPve()
      pve.stub(TaskRepository).status.callsFake(() => okAsync({running: false, exitStatus, startedAt: new Date(0)}))
      pve
        .stub(NodeStorageRepository)
        .volumes.callsFake(() => ('kind' in listed ? errAsync(listed) : okAsync([...listed])))
      const done = await pve.service(FileTransfers).finish({...arrival, ...more} as FileTransfer, UPID, NO_HURRY)
      const told = ({details, kind}: Failure) => [
        kind,
        details?.['remains'] === undefined ? details?.['reason'] === 'size-differs' && 'size-differs' : 'remains',
      ]
      expect(done.isOk() ? 'changed' : told(done.error).filter(Boolean).join(' ')).to.equal(result)
    })
  }

  it('an upload is not verified with --no-wait', async () => {
    const pve = new StubPve()
    const done = await pve.service(FileTransfers).finish(arrival, UPID, {...NO_HURRY, detach: true})
    expect(expectOk(done)).to.include({changed: true, upid: UPID, volume: 'nas:iso/x.iso'})
    expect(pve.stub(NodeStorageRepository).volumes.callCount).to.equal(0)
  })

  it('an upload needs free space, if that is known', async () => {
    for (const [freeBytes, fits] of [
      [10, true],
      [9, false],
      [undefined, true],
    ] as const) {
      const pve = new StubPve()
      const states = [
        {storage: 'other', freeBytes: 1},
        {storage: 'nas', ...(freeBytes !== undefined && {freeBytes})},
      ]
      pve.stub(NodeStorageRepository).list.callsFake(() => okAsync(states as never))
      expect(
        (await pve.service(FileTransfers).checkFreeSpace(arrival.content, arrival.place, 10)).isOk(),
        String(freeBytes),
      ).to.equal(fits)
    }
  })
})

describe('the target of a file', () => {
  const storage = (name: string, node: string, more: Partial<NodeStorage> = {}): NodeStorage =>
    ({
      storage: name,
      node,
      available: true,
      shared: name === 'nas',
      content: ['iso'],
      type: 'dir',
      ...more,
    }) as NodeStorage
  const resources = (storages: NodeStorage[], offline: string[] = []): ClusterResources => ({
    guests: [],
    nodes: ['a', 'b', 'c'].map((node) => ({node, status: offline.includes(node) ? 'offline' : 'online'})) as never,
    storages,
  })
  const nas = [storage('nas', 'b'), storage('nas', 'a')]
  const local = [storage('local', 'a'), storage('local', 'b')]

  for (const [title, world, wish, result] of [
    ['to the only storage', resources(nas), {}, 'nas a'],
    ['past a node that is off', resources(nas, ['a']), {}, 'nas b'],
    ['past a storage that is not there', resources([storage('nas', 'a', {available: false}), nas[0]!]), {}, 'nas b'],
    ['to the storage that is named', resources([...nas, ...local]), {storage: 'nas'}, 'nas a'],
    ['to the node that is named', resources(local), {node: 'b'}, 'local b'],
    ['to a shared storage before a local one', resources([...local, ...nas]), {}, 'nas a'],
    ['to the first node that has the storage', resources(local), {storage: 'local'}, 'local a'],
    [
      'to the storage with the most free space',
      resources([storage('small', 'a', {totalBytes: 9, usedBytes: 8}), storage('big', 'a', {totalBytes: 5})]),
      {},
      'big a',
    ],
    [
      'to a storage for other things is refused',
      resources([storage('x', 'a', {content: ['images']})]),
      {storage: 'x'},
      'refused',
    ],
    ['to an unknown storage is refused', resources(nas), {storage: 'none'}, 'not-found'],
    ['to an unknown node is refused', resources(nas), {node: 'd'}, 'not-found'],
    ['to a node that is off is refused', resources(nas, ['a']), {node: 'a'}, 'node-offline'],
    ['to a storage of another node is refused', resources(nas), {node: 'c', storage: 'nas'}, 'refused'],
  ] as const) {
    it(title, () => {
      const placed = rankFileStorages('iso', world, wish).map(([best]) => best)
      expect(placed.isOk() ? `${placed.value.storage} ${placed.value.node}` : placed.error.kind).to.equal(result)
      const isUnknown = /unknown (node|storage)|is off is|of another node/.test(title)
      expect(checkNodeAndStorage(world, wish) !== undefined).to.equal(isUnknown)
    })
  }

  it('a file is listed through online nodes first', () => {
    expect(nodesOf(nas[0]!, resources(nas, ['a']))).to.deep.equal(['b', 'a'])
    expect(nodesOf(nas[0]!, resources(nas))).to.deep.equal(['a', 'b'])
    expect(nodesOf(local[1]!, resources(local))).to.deep.equal(['b'])
  })

  it('a file is unreachable only if no other node can list it', () => {
    expect(unlistableStorages('iso', resources([...nas, ...local], ['a']), {})).to.deep.equal([
      {storage: 'local', node: 'a', why: 'node-offline'},
    ])
    const dead = [storage('local', 'b', {available: false})]
    expect(unlistableStorages('iso', resources(dead), {})).to.deep.equal([
      {storage: 'local', node: 'b', why: 'not-available'},
    ])
    expect(unlistableStorages('iso', resources(dead), {node: 'a'})).to.deep.equal([])
    expect(unlistableStorages('vztmpl', resources(dead), {})).to.deep.equal([])
  })
})
