import {expect} from 'chai'
import * as fc from 'fast-check'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import type {Guest} from '../../../../src/domain/guest.js'
import type {ClusterNode} from '../../../../src/domain/node/node.js'
import {placeClone, placementReason, type CloneRequirements} from '../../../../src/domain/placement/placement.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'

const GIB = 2 ** 30

function node(name: string, freeGib: number, status: ClusterNode['status'] = 'online'): ClusterNode {
  return {node: name, status, memoryBytes: 70 * GIB, memoryUsedBytes: (70 - freeGib) * GIB}
}

function storage(on: string, name: string, shared: boolean, more: Partial<NodeStorage> = {}): NodeStorage {
  return {storage: name, node: on, available: true, shared, content: ['images'], ...more}
}

function template(on: string, vmid = 9000): Guest {
  return {
    vmid,
    name: 'debian',
    type: 'qemu',
    node: on,
    status: 'stopped',
    template: true,
    tags: [],
    memoryBytes: 2 * GIB,
  }
}

function vm(on: string, vmid: number): Guest {
  return {vmid, type: 'qemu', node: on, status: 'running', template: false, tags: []}
}

function cluster(nodes: ClusterNode[], guests: Guest[], storages: NodeStorage[]): ClusterResources {
  return {nodes, guests, storages}
}

function requirements(copies: Guest[], more: Partial<CloneRequirements> = {}): CloneRequirements {
  return {copies, memoryBytes: 2 * GIB, storageOn: () => undefined, refused: new Map(), ...more}
}

const SHARED = [storage('a', 'nfs', true), storage('b', 'nfs', true), storage('c', 'local', false)]

describe('placement of a clone', () => {
  it('takes the node with the most memory left among those that reach the template', () => {
    const placed = placeClone(
      requirements([template('a')]),
      cluster([node('a', 12), node('b', 30), node('c', 60)], [], SHARED),
    )
    expect(placed.candidates.map((c) => c.node)).to.deep.equal(['b', 'a'])
    expect(placed.candidates[0]).to.include({freeMemoryAfterBytes: 28 * GIB})
    expect(placed.rejected).to.have.length(1)
    expect(placed.rejected[0]?.reason).to.contain('no shared disk storage with a')
    expect(placementReason(placed)).to.equal('most free memory among 2 eligible nodes')
  })

  it("placement uses the template's twin on the same node", () => {
    const copies = [template('a', 9000), template('c', 9001)]
    const placed = placeClone(requirements(copies), cluster([node('a', 12), node('c', 60)], [], SHARED))
    expect(placed.candidates[0]).to.include({node: 'c'})
    expect(placed.candidates[0]?.source.vmid).to.equal(9001)
  })

  it('says that a local template without a twin leaves one node', () => {
    const local = [storage('a', 'local', false), storage('b', 'local', false)]
    const placed = placeClone(requirements([template('a')]), cluster([node('a', 12), node('b', 30)], [], local))
    expect(placed.candidates.map((c) => c.node)).to.deep.equal(['a'])
    expect(placementReason(placed)).to.match(/^the only eligible node: b: no copy of the template on this node/)
  })

  it('breaks a tie by fewest guests, then by name', () => {
    const nodes = [node('b', 30), node('a', 30)]
    expect(
      placeClone(requirements([template('a')]), cluster(nodes, [vm('a', 100)], SHARED)).candidates[0]?.node,
    ).to.equal('b')
    expect(placeClone(requirements([template('a')]), cluster(nodes, [], SHARED)).candidates[0]?.node).to.equal('a')
  })

  it('placement excludes nodes that are offline, full, without the storage or already refused', () => {
    const nodes = [node('a', 12), node('b', 1), node('c', 60, 'offline'), node('d', 60), node('e', 50)]
    const storages = ['a', 'b', 'c', 'd', 'e']
      .map((n) => storage(n, 'nfs', true))
      .concat(storage('a', 'fast', true), storage('e', 'fast', true))
    const placed = placeClone(
      requirements([template('a')], {storageOn: () => 'fast', refused: new Map([['e', 'said no']])}),
      cluster(nodes, [], storages),
    )
    expect(placed.candidates.map((c) => c.node)).to.deep.equal(['a'])
    expect(Object.fromEntries(placed.rejected.map((r) => [r.node, r.reason]))).to.deep.equal({
      b: 'storage fast not available',
      c: 'offline',
      d: 'storage fast not available',
      e: 'said no',
    })
  })

  it('the limits of other guests never exclude a node', () => {
    const others = [100, 101].map((vmid) => ({...vm('a', vmid), memoryBytes: 60 * GIB}))
    const placed = placeClone(requirements([template('a')], {starts: true}), cluster([node('a', 2)], others, SHARED))
    expect(placed.candidates).to.have.length(1)
  })

  it('memory in use excludes a node only for a start, or under a ceiling of the user', () => {
    const reasons = (more: Partial<CloneRequirements>) =>
      placeClone(requirements([template('a')], more), cluster([node('a', 1)], [], SHARED)).rejected.map(
        ({reason}) => reason,
      )
    expect(reasons({})).to.deep.equal([])
    expect(reasons({starts: true})).to.deep.equal(['1 GiB of memory free, 2 GiB needed'])
    expect(reasons({starts: true, memoryCeiling: 1.5})).to.deep.equal([])
    expect(reasons({memoryCeiling: 0.5})).to.deep.equal(['0 B of memory left below 50%, 2 GiB needed'])
  })

  it('ranks nodes that hide their memory last, and says so when all do', () => {
    const hidden: ClusterNode = {node: 'b', status: 'online'}
    const placed = placeClone(requirements([template('a')]), cluster([hidden, node('a', 12)], [], SHARED))
    expect(placed.candidates.map((c) => c.node)).to.deep.equal(['a', 'b'])
    const blind = placeClone(
      requirements([template('a')]),
      cluster([hidden, {node: 'a', status: 'online'}], [], SHARED),
    )
    expect(placementReason(blind)).to.contain('not visible')
  })

  it('placement spreads guests with similar names, by score or strictly', () => {
    const nodes = [node('a', 40), node('b', 36)]
    const cp1: Guest = {...vm('a', 100), name: 'cp-1'}
    const place = (guests: Guest[], spread?: boolean) =>
      placeClone(
        requirements([template('a')], {name: 'cp-2', ...(spread !== undefined && {spread})}),
        cluster(nodes, guests, SHARED),
      )
    expect(place([]).candidates[0]?.node).to.equal('a')
    expect(place([cp1]).candidates[0]?.node).to.equal('b')
    expect(placementReason(place([cp1]))).to.equal('spread from similar guests among 2 eligible nodes')
    expect(place([cp1], true).rejected).to.deep.equal([{node: 'a', reason: 'cp-1 is already there'}])
    expect(place([cp1, {...cp1, vmid: 101, name: 'cp-3', node: 'b'}], true).candidates).to.deep.equal([])
  })

  it('placement avoids nodes in maintenance mode', () => {
    const nodes = [{...node('a', 40), haState: 'maintenance'}, node('b', 30)]
    expect(placeClone(requirements([template('a')]), cluster(nodes, [], SHARED)).rejected).to.deep.equal([
      {node: 'a', reason: 'in maintenance'},
    ])
  })

  it('needs a free VMID of the range that is set for a node', () => {
    const nodes = [node('a', 60), node('b', 30)]
    const guests = [vm('b', 200), vm('a', 201)]
    const place = (last: number) =>
      placeClone(
        requirements([template('a')], {vmidsOn: (on) => (on === 'a' ? {first: 200, last} : undefined)}),
        cluster(nodes, guests, SHARED),
      )
    expect(place(202).candidates.map((c) => c.node)).to.deep.equal(['a', 'b'])
    expect(place(201).candidates.map((c) => c.node)).to.deep.equal(['b'])
    expect(place(201).rejected).to.deep.equal([{node: 'a', reason: 'no free VMID from 200 to 201', lacks: 'vmids'}])
  })

  it('never breaks a hard constraint, and forgets no node', async () => {
    const anyNode = fc.record({
      free: fc.integer({min: 0, max: 15}),
      status: fc.constantFrom('online' as const, 'offline' as const, 'unknown' as const),
      shared: fc.boolean(),
      copy: fc.boolean(),
    })
    await fc.assert(
      fc.property(fc.array(anyNode, {minLength: 1, maxLength: 8}), fc.integer({min: 1, max: 6}), (specs, need) => {
        const nodes = specs.map((spec, i) => node(`n${i}`, spec.free, spec.status))
        const copies = specs.flatMap((spec, i) => (spec.copy ? [template(`n${i}`, 9000 + i)] : []))
        fc.pre(copies.length > 0)
        const storages = specs.map((spec, i) => storage(`n${i}`, spec.shared ? 'nfs' : 'local', spec.shared))
        const placed = placeClone(
          requirements(copies, {memoryBytes: need * GIB, starts: true}),
          cluster(nodes, [], storages),
        )
        expect(placed.candidates.length + placed.rejected.length).to.equal(nodes.length)
        for (const {node: name, source} of placed.candidates) {
          const spec = specs[Number(name.slice(1))]!
          expect(spec.status).to.equal('online')
          expect(spec.free).to.be.at.least(need)
          if (source.node !== name) {
            const home = specs[Number(source.node.slice(1))]!
            expect([spec.shared, home.shared, home.status]).to.deep.equal([true, true, 'online'])
          }
        }

        const left = placed.candidates.map((c) => c.freeMemoryAfterBytes ?? 0)
        expect(left).to.deep.equal([...left].sort((a, b) => b - a))
      }),
    )
  })
})
