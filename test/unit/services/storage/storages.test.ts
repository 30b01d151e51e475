import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import type {StorageDefinition} from '../../../../src/domain/storage/definition.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {StorageRepository} from '../../../../src/repositories/storage/storages.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StorageService} from '../../../../src/services/storage/storages.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const definition = (storage: string, more: Partial<StorageDefinition> = {}): StorageDefinition => ({
  storage,
  type: 'dir',
  content: ['iso'],
  shared: false,
  enabled: true,
  options: {},
  ...more,
})
const row = (storage: string, node: string, more: Partial<NodeStorage> = {}): NodeStorage => ({
  storage,
  node,
  available: true,
  shared: false,
  content: ['iso'],
  totalBytes: 100,
  usedBytes: 25,
  ...more,
})
const BOUNDS = {parallel: 1}

/** Nodes a and b, and c, which is offline; who was asked for the contents of a storage. */
function setUp() {
  const pve = new StubPve()
  const nodes = ['a', 'b', 'c'].map((node) => ({
    node,
    status: node === 'c' ? ('offline' as const) : ('online' as const),
  }))
  const storages = [
    ...[row('local', 'a'), row('local', 'b', {usedBytes: 75}), row('local', 'c')],
    ...[row('nas', 'a', {available: false, shared: true}), row('nas', 'b', {shared: true})],
    ...[row('both', 'a'), row('both', 'b', {usedBytes: 75}), row('off', 'a', {available: false})],
  ]
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes, storages, guests: []}))
  pve
    .stub(StorageRepository)
    .list.callsFake(() =>
      okAsync([
        definition('off', {enabled: false, nodes: ['a']}),
        definition('nas', {nodes: ['a', 'b'], shared: true}),
        definition('local'),
        definition('both', {nodes: ['a', 'b']}),
        definition('away', {nodes: ['c']}),
      ]),
    )
  const asked: string[] = []
  const listed = pve.stub(NodeStorageRepository)
  listed.list.callsFake(() => okAsync([]))
  listed.volumes.callsFake((node, storage) => {
    asked.push(`${storage} on ${node}`)
    return node === 'b' && storage === 'local'
      ? errAsync(failure('unreachable', 'no answer'))
      : okAsync([{volume: `${storage}:iso/${node}.iso`, content: 'iso', vmid: 7}])
  })
  return {asked, listed, service: pve.service(StorageService)}
}

describe('storages', () => {
  it('a node is not asked for free space about the content of a share that it cannot reach', async () => {
    const {listed, service} = setUp()
    expectOk(await service.list())
    const asked = listed.list.args.filter(([, content]) => content.length > 0)
    expect(asked).to.deep.equal([['b', ['iso']]])
  })

  it('a storage is available if all its nodes report it, with their combined space', async () => {
    const rows = expectOk(await setUp().service.list())
    expect(
      rows.map(({status, storage, totalBytes, usedFraction}) => [storage, status, totalBytes, usedFraction]),
    ).to.deep.equal([
      ['away', 'unknown', undefined, undefined],
      ['both', 'available', 200, 0.5],
      ['local', 'partly', undefined, undefined],
      ['nas', 'partly', 100, 0.25],
      ['off', 'disabled', undefined, undefined],
    ])
  })

  it('storages are listed by name and node', async () => {
    const rows = expectOk(await setUp().service.listByNode())
    expect(rows.map(({node, status, storage}) => `${storage} ${node} ${status}`)).to.deep.equal([
      ...['away c unknown', 'both a available', 'both b available'],
      ...['local a available', 'local b available', 'local c unknown'],
      ...['nas a unknown', 'nas b available', 'off a disabled'],
    ])
  })

  it('contents are listed once for shared storages, and per online node otherwise', async () => {
    const {asked, service} = setUp()
    const nas = expectOk(await service.content('nas', {}, BOUNDS))
    expect(nas.volumes).to.deep.equal([{volume: 'nas:iso/b.iso', content: 'iso', vmid: 7, storage: 'nas'}])
    expect(nas.offline).to.deep.equal([])
    const local = expectOk(await service.content('local', {}, BOUNDS))
    expect(local.volumes.map(({node}) => node)).to.deep.equal(['a'])
    expect(local.failed.map(({message}) => message)).to.deep.equal(['no answer'])
    expect(local.offline.map(({node}) => node)).to.deep.equal(['c'])
    expect(asked).to.deep.equal(['nas on b', 'local on a', 'local on b'])
  })

  for (const [name, node, kind] of [
    ['off', undefined, 'refused'],
    ['away', undefined, 'node-offline'],
    ['local', 'b', 'unreachable'],
    ['local', 'c', 'node-offline'],
    ['local', 'd', 'not-found'],
    ['nas', 'c', 'refused'],
    ['none', undefined, 'not-found'],
  ] as const) {
    it(`do not show the contents of ${name}${node === undefined ? '' : ` on ${node}`}: ${kind}`, async () => {
      const shown = await setUp().service.content(name, node === undefined ? {} : {node}, BOUNDS)
      expect(expectErr(shown).kind).to.equal(kind)
    })
  }

  it('a storage is active, inactive with a reason, disabled or unresponsive on each node', async () => {
    const {listed, service} = setUp()
    const state = {storage: 'both', type: 'dir', content: [], enabled: true, active: true, shared: false, totalBytes: 9}
    const answers = {
      active: okAsync([{...state, storage: 'other', active: false}, state]),
      inactive: okAsync([{...state, active: false}]),
      disabled: okAsync([{...state, enabled: false}]),
      missing: okAsync([]),
      silent: errAsync(failure('unreachable', 'no answer')),
    }
    const states: unknown[] = []
    listed.volumes.returns(errAsync(failure('unexpected', 'mount error')))
    for (const answer of Object.values(answers)) {
      listed.list.returns(answer)
      const shown = expectOk(await service.show('both', BOUNDS))
      states.push(shown.states[1])
    }

    expect(states).to.deep.equal([
      {node: 'b', state: 'active', totalBytes: 9},
      {node: 'b', state: 'inactive', error: 'mount error'},
      {node: 'b', state: 'disabled'},
      {node: 'b', state: 'disabled'},
      {node: 'b', state: 'unanswered', error: 'no answer'},
    ])
    expect(expectOk(await service.show('away', BOUNDS)).states).to.deep.equal([{node: 'c', state: 'offline'}])
    expect(expectOk(await service.show('off', BOUNDS)).states).to.deep.equal([{node: 'a', state: 'disabled'}])
  })
})
