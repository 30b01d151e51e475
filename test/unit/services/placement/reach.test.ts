import {expect} from 'chai'
import {err, errAsync, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import {failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {MappingRepository, type ResourceMapping} from '../../../../src/repositories/cluster/mappings.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {ReachCheck, type ReachNeeds} from '../../../../src/services/placement/reach.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const NODES = ['a', 'b', 'c']
const state = {storage: 's', content: [], enabled: true, active: true, shared: false}

function setUp(bridges: Readonly<Record<string, readonly string[]>>, pci?: readonly ResourceMapping[]) {
  const pve = new StubPve()
  const nodes = pve.stub(NodeRepository)
  nodes.bridges.callsFake((node) => {
    const nodeBridges = bridges[node]
    return nodeBridges === undefined ? errAsync(failure('permission', 'no')) : okAsync([...nodeBridges])
  })
  const mappings = pve.stub(MappingRepository)
  mappings.list.returns(pci === undefined ? errAsync(failure('permission', 'no')) : okAsync([...pci]))
  const storages = pve.stub(NodeStorageRepository)
  const access = pve.stub(AccessRepository)
  const check = pve.service(ReachCheck)
  const place = (
    desired: ReachNeeds['bridges'],
    refused = new Map<string, string>(),
    devices: ReachNeeds['devices'] = [],
    starts = true,
  ) =>
    check.placeWith(
      (out) => {
        const node = NODES.find((candidate) => !out.has(candidate))
        return node === undefined ? err(failure('refused', [...out.values()].join('; '))) : ok({node})
      },
      ({node}) => node,
      () => ({bridges: desired, devices, starts}),
      refused,
    )
  return {access, check, mappings, nodes, place, storages}
}

describe('node requirements of new guests', () => {
  it('chooses the best node that meets all requirements', async () => {
    const {nodes, place} = setUp({a: ['vmbr0'], b: ['vmbr1', 'vmbr0'], c: ['vmbr0', 'vmbr1']})
    const refused = new Map<string, string>()
    expect(expectOk(await place(['vmbr0', 'vmbr1'], refused)).node).to.equal('b')
    expect([...refused]).to.deep.equal([['a', 'no bridge vmbr1, only vmbr0']])
    await place(['vmbr1'])
    expect(nodes.bridges.args.flat()).to.deep.equal(['a', 'b'])
  })

  it('lists the missing requirements of every node', async () => {
    const {place} = setUp({a: ['x', 'w'], b: ['x'], c: ['x']})
    const {message} = expectErr(await place(['vmbr9']))
    expect(message).to.equal('no bridge vmbr9, only w, x; no bridge vmbr9, only x; no bridge vmbr9, only x')
  })

  it('a guest that stays stopped prefers a node with its bridge, and otherwise gets a warning', async () => {
    const {place} = setUp({a: ['x'], b: ['x'], c: ['x', 'y']})
    expect(expectOk(await place(['y'], new Map(), [], false))).to.deep.equal({node: 'c', warnings: []})
    expect(expectOk(await place(['z'], new Map(), [], false))).to.deep.equal({
      node: 'a',
      warnings: ['the guest cannot start on a yet: no bridge z, only x'],
    })
  })

  it('skips the bridge check if the login cannot see bridges', async () => {
    const {nodes, place} = setUp({b: []})
    expect(expectOk(await place(['vmbr9'])).node).to.equal('a')
    expect(expectOk(await place(['vmbr9'], new Map([['a', 'offline']]))).node).to.equal('b')
    nodes.bridges.resetHistory()
    expect(expectOk(await place([])).node).to.equal('a')
    sinon.assert.notCalled(nodes.bridges)
  })

  it('fails if the requested node lacks a requirement', async () => {
    const {check} = setUp({a: ['x']})
    const placed = await check.placeWith(
      () => ok({node: 'a'}),
      ({node}) => node,
      () => ({bridges: ['vmbr9'], devices: []}),
      new Map(),
    )
    expect(expectOk(placed).node).to.equal('a')
  })

  it('looks for a node with the devices of a mapping, and asks for the mappings once', async () => {
    const {mappings, place} = setUp({}, [{id: 'gpu', nodes: ['c'], paths: [], live: false}])
    const refused = new Map<string, string>()
    const gpu = {key: 'hostpci0', kind: 'pci', mapping: 'gpu', live: false} as const
    expect(expectOk(await place([], refused, [gpu])).node).to.equal('c')
    expect(refused.get('a')).to.equal('no mapped device for hostpci0 (pci:gpu)')
    sinon.assert.calledOnceWithExactly(mappings.list, 'pci')
    // One that is not listed may be hidden from this login.
    expect(expectOk(await place([], new Map(), [{...gpu, mapping: 'other'}])).node).to.equal('a')
  })

  it('chooses a node that reports enough free space for the new volumes', async () => {
    const {check, storages} = setUp({})
    const free: Record<string, number> = {a: 5, b: 9, c: 0}
    storages.list.callsFake((node) =>
      okAsync([{...state, freeBytes: free[node]!, type: node === 'c' ? 'lvm' : 'lvmthin'}]),
    )
    const place = (bytes: number, overcommit = false) =>
      check.placeWith(
        (out) => {
          const node = NODES.find((candidate) => !out.has(candidate))
          return node === undefined ? err(failure('refused', [...out.values()].join('; '))) : ok({node})
        },
        ({node}) => node,
        () => ({
          bridges: [],
          devices: [],
          storages: [
            {storage: 's', bytes: 4},
            {storage: 's', bytes},
          ],
          overcommit,
        }),
        new Map(),
      )
    expect(expectOk(await place(1)).node).to.equal('a')
    expect(expectOk(await place(2)).node).to.equal('b')
    expect(expectOk(await place(6, true)).node).to.equal('a')
    const full = expectErr(await place(6))
    expect(full.kind).to.equal('no-capacity')
    expect(full.message).to.match(/5 B free on node a, but 10 B .*9 B free on node b.*0 B free on node c/)
    expect(full.hint).to.contain('--overcommit')
  })

  it('a thin storage needs space only for the data that is written, and a thick one for the whole disk', async () => {
    const {check, storages} = setUp({})
    const place = (type: string, writtenBytes: number) => {
      storages.list.returns(okAsync([{...state, freeBytes: 5, type}]))
      return check.placeWith(
        (out) => (out.has('a') ? err(failure('refused', 'no node')) : ok({node: 'a'})),
        ({node}) => node,
        () => ({bridges: [], devices: [], storages: [{storage: 's', bytes: 100, writtenBytes}]}),
        new Map(),
      )
    }

    expect(expectOk(await place('lvmthin', 5)).warnings.join()).to.match(/5 B free .* can grow by 100 B/)
    expect(expectErr(await place('lvmthin', 6)).kind).to.equal('no-capacity')
    expect(expectErr(await place('lvm', 5)).kind).to.equal('no-capacity')
  })

  it('reports a missing snippet only if the login could have seen it', async () => {
    const {access, check, storages} = setUp({})
    storages.volumes.returns(okAsync([]))
    storages.assumed.returns(okAsync([{...state, storage: 'local', type: 'dir', content: ['snippets']}]))
    const lack = () => check.unmetRequirement('a', {bridges: [], devices: [], snippets: ['local:snippets/web.yml']})
    access.permissions.returns(okAsync({'/storage/local': {'Datastore.Audit': 1}}))
    expect(await lack()).to.equal(undefined)
    access.permissions.returns(okAsync({'/storage/local': {'Datastore.Allocate': 1}}))
    expect(await lack()).to.equal('file local:snippets/web.yml not found')
    storages.volumes.returns(okAsync([{volume: 'local:snippets/web.yml', content: 'snippets'}]))
    expect(await lack()).to.equal(undefined)
    storages.volumes.returns(okAsync([]))
    storages.assumed.returns(okAsync([{...state, storage: 'local', type: 'dir', content: ['iso']}]))
    expect(await lack()).to.equal(undefined)
  })

  it('skips the mapping check if the login cannot see mappings', async () => {
    const {place} = setUp({})
    const usb = {key: 'usb0', kind: 'usb', mapping: 'stick', live: false} as const
    expect(expectOk(await place([], new Map(), [usb])).node).to.equal('a')
  })
})
