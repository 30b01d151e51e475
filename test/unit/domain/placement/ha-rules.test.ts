import {expect} from 'chai'
import {
  haObstacle,
  haPreference,
  readHaResources,
  readNodePriorities,
} from '../../../../src/domain/placement/ha-rules.js'

describe('HA rules', () => {
  it("HA rules are parsed in Proxmox VE's format", () => {
    expect([...readNodePriorities('pve1:2, pve2;pve3:0')]).to.deep.equal([
      ['pve1', 2],
      ['pve2', 0],
      ['pve3', 0],
    ])
    expect([...readNodePriorities('')]).to.deep.equal([])
    expect([...readHaResources('vm:100,ct:101 fa:1,vm:x')]).to.deep.equal([100, 101])
  })

  const affinity = (strict: boolean) => ({
    name: 'near',
    vmids: new Set([100]),
    nodes: readNodePriorities('a:1,b:2,c:2'),
    strict,
  })
  const rules = (strict: boolean) => ({nodeAffinities: [affinity(strict)], resourceAffinities: []})
  const without = (...gone: string[]) => ({usable: (node: string) => !gone.includes(node)})
  const back = (node: string) => `HA would move it back to ${node} (rule near)`

  for (const [node, {usable}, strict, failback, obstacle] of [
    ['b', without(), false, true, undefined],
    ['c', without(), false, true, undefined],
    ['a', without(), false, true, back('b')],
    ['a', without('b'), false, true, back('c')],
    ['a', without('b', 'c'), false, true, undefined],
    ['a', without(), false, false, undefined],
    ['d', without(), false, true, back('b')],
    ['d', without('b', 'c'), false, true, back('a')],
    ['d', without('a', 'b', 'c'), false, true, undefined],
    ['d', without('a', 'b', 'c'), true, true, 'HA rule near keeps it on a, b, c'],
    ['d', without(), true, false, 'HA rule near keeps it on a, b, c'],
  ] as const) {
    const gone = ['a', 'b', 'c'].filter((nodeName) => !usable(nodeName)).join(', ') || 'nothing'
    it(`${strict ? 'strict' : 'loose'}, failback ${failback}, ${gone} gone: ${node} has ${obstacle ?? 'no obstacle'}`, () => {
      expect(haObstacle(100, failback, node, rules(strict), usable)).to.equal(obstacle)
    })
  }

  it('HA rules rank nodes by priority, and do not affect other guests', () => {
    const liking = ['a', 'b', 'c', 'd'].map((node) => haPreference(100, node, rules(false)))
    expect(liking).to.deep.equal([0.5, 1, 1, 0])
    expect(haPreference(101, 'a', rules(false))).to.equal(undefined)
    expect(haObstacle(101, true, 'd', rules(true), () => true)).to.equal(undefined)
  })
})
