import {expect} from 'chai'
import {
  keepsLess,
  lostBackups,
  outlivedBackups,
  retentionIn,
  withRules,
  type Pruner,
} from '../../../../src/domain/backup/retention-change.js'
import {decideRetention, type Retention, type RetentionMark} from '../../../../src/domain/backup/retention.js'

const DAY = 86_400
const nightly = (keep: Retention): Pruner => ({keep, runsPerDay: 1})
const hourly = (keep: Retention): Pruner => ({keep, runsPerDay: 24})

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
    const backups = marks.map((mark, day) => ({day, mark, time: day * DAY}))
    return lostBackups(backups, [nightly(before)], [nightly(after)], {time: marks.length * DAY, timeZone: 'UTC'}).map(
      ({day}) => day,
    )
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

  it('reports the backups that are too old for the new policy of a job, although its next run deletes none', () => {
    const backups = [0, 31, 60, 61, 62].map((day) => ({day, mark: 'keep' as const, time: day * DAY}))
    const lost = (keep: Retention) =>
      lostBackups(backups, [nightly({daily: 7, monthly: 6})], [nightly(keep)], {time: 63 * DAY, timeZone: 'UTC'})
    expect(lost({last: 14}).map(({day}) => day)).to.deep.equal([0, 31])
    expect(lost({daily: 5, monthly: 4})).to.deep.equal([])
  })

  it('calls no backup outlived that a policy has kept night after night', () => {
    const pruner = nightly({last: 3, daily: 14, weekly: 8, monthly: 6, yearly: 1})
    let kept: {time: number; group: string}[] = []
    for (let day = 0; day < 400; day++) {
      const decisions = decideRetention([...kept, {time: day * DAY, group: 'all'}], pruner.keep, 'UTC')
      kept = decisions.filter(({mark}) => mark === 'keep').map(({item}) => item)
      expect(outlivedBackups(kept, pruner, {time: (day + 0.9) * DAY, timeZone: 'UTC'}), `day ${day}`).to.be.empty
    }
  })

  const WEEK = nightly({daily: 7})
  const weekly = {keep: {daily: 7, weekly: 4}, runsPerDay: 1 / 7}
  const SETS: [string, Pruner[], Pruner[], number][] = [
    ['a second job that keeps less', [WEEK], [WEEK, hourly({last: 2})], 6],
    ['a second job with the same daily rule', [WEEK], [WEEK, hourly({daily: 7})], 0],
    ['a second job that keeps one day of its own runs', [WEEK], [WEEK, hourly({hourly: 24})], 6],
    ['a second job that keeps more', [WEEK], [WEEK, hourly({last: 48, daily: 7})], 0],
    ['a smaller policy that another job already has', [WEEK, nightly({daily: 3})], [nightly({daily: 3})], 0],
    ['more runs under keep-last', [nightly({last: 7})], [hourly({last: 7})], 6],
    ['protected runs', [nightly({last: 7})], [nightly({last: 7}), {...hourly({all: true}), protected: true}], 0],
    ['a job that runs every 15 minutes', [WEEK], [WEEK, {keep: {last: 48}, runsPerDay: 96}], 6],
    ['a daily job that crowds out a weekly one within days', [weekly], [weekly, nightly({last: 9})], 5],
    ['an hourly job that needs two days to crowd them out', [], [hourly({last: 48})], 7],
    ['a first job whose policy is not full yet', [], [nightly({daily: 10})], 0],
    ['the first job of a guest', [], [nightly({daily: 5})], 3],
  ]
  for (const [change, before, after, count] of SETS) {
    it(`loses ${count} of a week of backups to ${change}`, () => {
      const backups = Array.from({length: 7}, (_, day) => ({mark: 'keep' as const, time: day * DAY}))
      expect(lostBackups(backups, before, after, {time: 7 * DAY, timeZone: 'UTC'})).to.have.length(count)
    })
  }

  it('reports what a new job deletes if it runs before the job that thins out the backups', () => {
    const backups = [0, DAY, DAY + 60, DAY + 120].map((time) => ({mark: 'keep' as const, time}))
    const monthly = {keep: {last: 4}, runsPerDay: 1 / 31}
    const lost = lostBackups(backups, [WEEK], [WEEK, monthly], {time: 2 * DAY, timeZone: 'UTC'})
    expect(lost.map(({time}) => time)).to.deep.equal([0])
  })
})
