import {expect} from 'chai'
import {keepsLess, lostBackups, retentionIn, withRules} from '../../../../src/domain/backup/retention-change.js'
import type {Retention, RetentionMark} from '../../../../src/domain/backup/retention.js'

const DAY = 86_400

describe('changes of a retention policy', () => {
  const MERGES: [Retention, Retention, Retention][] = [
    [{daily: 7, weekly: 4}, {daily: 14}, {daily: 14, weekly: 4}],
    [{all: true}, {daily: 14}, {daily: 14}],
    [{daily: 7, weekly: 4}, {weekly: 0}, {daily: 7}],
    [{daily: 7}, {daily: 0}, {all: true}],
  ]
  for (const [policy, rules, merged] of MERGES) {
    it(`merges the rules ${JSON.stringify(rules)} into ${JSON.stringify(policy)}`, () => {
      expect(withRules(policy, rules)).to.deep.equal(merged)
    })
  }

  it('reads a policy from text, an object or maxfiles', () => {
    const options = [{'prune-backups': 'keep-last=2'}, {'prune-backups': {'keep-last': '2'}}, {maxfiles: 2}]
    for (const option of options) expect(retentionIn(option)?.unwrapOr({})).to.deep.equal({last: 2})

    expect(retentionIn({})).to.equal(undefined)
  })

  it('says that a policy keeps less if any rule does', () => {
    expect(keepsLess({daily: 14}, {daily: 7, weekly: 1})).to.equal(true)
    expect(keepsLess({daily: 14}, {all: true})).to.equal(true)
    expect(keepsLess({daily: 14}, {daily: 7})).to.equal(false)
    expect(keepsLess({all: true}, {daily: 7})).to.equal(false)
  })

  const lostDays = (marks: RetentionMark[], before: Retention, after: Retention) => {
    const backups = marks.map((mark, day) => ({day, mark, time: day * DAY, type: 'qemu' as const, vmid: 100}))
    return lostBackups(backups, before, after, {time: marks.length * DAY, timeZone: 'UTC'}).map(({day}) => day)
  }

  it('counts the backup that the next run adds towards the new policy', () => {
    expect(lostDays(['keep'], {all: true}, {last: 1})).to.deep.equal([0])
  })

  it('does not report backups as lost that the old policy deletes too', () => {
    expect(lostDays(['keep', 'keep', 'keep'], {last: 3}, {last: 2})).to.deep.equal([1])
  })

  it('does not report protected or renamed backups as lost', () => {
    expect(lostDays(['protected', 'renamed', 'keep'], {all: true}, {last: 1})).to.deep.equal([2])
  })
})
