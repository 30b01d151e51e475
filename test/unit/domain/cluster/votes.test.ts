import {expect} from 'chai'
import {deviceVotes, keepsQuorum} from '../../../../src/domain/cluster/votes.js'

describe('votes', () => {
  it('a quorum device has one vote, or as many as the other nodes', () => {
    for (const [algorithm, nodes, votes] of [
      ['Fifty-Fifty split', 4, 1],
      [undefined, 4, 1],
      ['LMS', 4, 3],
      ['last man standing', 2, 1],
      ['LMS', 1, 1],
    ] as const) {
      expect(deviceVotes(algorithm, nodes), `${algorithm} ${nodes}`).to.equal(votes)
    }
  })

  const device = (connected: boolean) => ({state: '', connected, votes: 1})
  for (const [title, online, votes, extra, expected] of [
    ['three of three', [true, true, true], [], undefined, {keeps: true, left: 2, all: 3}],
    ['two of three', [true, true, false], [], undefined, {keeps: false, left: 1, all: 3}],
    ['two of two', [true, true], [], undefined, {keeps: false, left: 1, all: 2}],
    ['two with a device', [true, true], [], device(true), {keeps: true, left: 2, all: 3}],
    ['two with a device that is gone', [true, true], [], device(false), {keeps: false, left: 1, all: 3}],
    ['two of which the other counts more', [true, true], [['n2', 2]], undefined, {keeps: true, left: 2, all: 3}],
  ] as const) {
    it(`votes are counted without the node: ${title}`, () => {
      const members = online.map((isOnline, index) => ({node: `n${index + 1}`, online: isOnline}))
      expect(keepsQuorum(members as never, 'n1', new Map(votes), extra)).to.deep.equal(expected)
    })
  }
})
