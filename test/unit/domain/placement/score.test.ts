import {expect} from 'chai'
import {reservedSpaceOn, withPlanned} from '../../../../src/domain/placement/planned-guest.js'
import {
  freeShare,
  findSimilarGuests,
  nameGroup,
  readable,
  calculateScore,
} from '../../../../src/domain/placement/score.js'

const guest = (vmid: number, name: string, tags: readonly string[] = [], template = false) => ({
  vmid,
  name,
  tags,
  template,
  node: 'a',
})

describe('scores of nodes', () => {
  it("a node's score is the weighted sum of its known components", () => {
    expect(calculateScore({})).to.deep.equal({score: 0, parts: []})
    const {parts, score} = calculateScore({memory: 0.5, stay: 1})
    expect(score).to.equal(60)
    expect(parts).to.deep.equal([
      {part: 'memory', value: 0.5, weight: 100, points: 50},
      {part: 'stay', value: 1, weight: 10, points: 10},
    ])
  })

  it('the score uses the free share of memory', () => {
    expect([freeShare(25, 100), freeShare(150, 100), freeShare(-5, 100), freeShare(1, 0)]).to.deep.equal([
      0.75, 0, 1, 0,
    ])
    expect(readable(1 / 3)).to.equal(0.333)
  })

  for (const [name, group] of [
    ['web-1', 'web'],
    ['web2', 'web'],
    ['web-03', 'web'],
    ['web', undefined],
    ['12', undefined],
    [undefined, undefined],
  ] as const) {
    it(`take ${name} for one of ${group ?? 'no group'}`, () => expect(nameGroup(name)).to.equal(group))
  }

  it('similar guests are found by name or else by tag, never among templates', () => {
    const web1 = guest(1, 'web-1')
    const db = guest(2, 'db', ['blue'])
    const all = [web1, db, guest(3, 'web-3', [], true), guest(4, 'other', ['red'])]
    expect(findSimilarGuests({vmid: 0, name: 'web-9', tags: ['blue']}, all)).to.deep.equal({
      group: 'web',
      guests: [web1],
    })
    expect(findSimilarGuests({vmid: 0, name: 'app-9', tags: ['blue', 'x']}, all)).to.deep.equal({
      group: 'blue, x',
      guests: [db],
    })
    expect(findSimilarGuests({vmid: 1, name: 'web-1'}, all)).to.equal(undefined)
    expect(findSimilarGuests({vmid: 0}, all)).to.equal(undefined)
  })
})

describe('a cluster with a planned guest', () => {
  const storage = (name: string, node: string, shared = false) => ({storage: name, node, shared}) as never
  const before = {
    nodes: [{node: 'a', memoryUsedBytes: 5}, {node: 'b', memoryUsedBytes: 5}, {node: 'c'}],
    storages: [storage('disks', 'a'), storage('disks', 'b'), storage('nas', 'b', true), storage('other', 'a')],
    guests: [guest(100, 'old')],
  } as never

  it("a planned guest reserves memory on its node, and space on that node's storages", () => {
    const needs = [{storage: 'disks', bytes: 7}, {storage: 'nas', bytes: 2}, {storage: 'nas'}]
    const after = withPlanned(before, {name: 'new', node: 'a', memoryBytes: 3, storages: needs})
    expect(after.nodes.map(({memoryUsedBytes}) => memoryUsedBytes)).to.deep.equal([8, 5, undefined])
    expect(after.storages.map(({promised}) => promised?.length)).to.deep.equal([1, undefined, 2, undefined])
    expect(after.guests.at(-1)).to.include({vmid: -1, name: 'new', node: 'a', status: 'running', memoryBytes: 3})
    expect(reservedSpaceOn('a', after)).to.deep.equal([{storage: 'disks', bytes: 7}])
    const more = withPlanned(after, {name: 'next', node: 'a', memoryBytes: 1, storages: needs, vmid: 200})
    expect(more.storages.map(({promised}) => promised?.length)).to.deep.equal([2, undefined, 4, undefined])
    expect(more.guests.at(-1)).to.include({vmid: 200})
    expect(withPlanned(after, {name: 'x', node: 'c', memoryBytes: 1, storages: []}).guests.at(-1)).to.include({
      vmid: -2,
    })
  })
})
