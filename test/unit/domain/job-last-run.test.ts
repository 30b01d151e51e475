import {expect} from 'chai'
import {lastRuns} from '../../../src/domain/job/last-run.js'
import type {TaskSummary} from '../../../src/domain/task/task.js'

const task = (node: string, startedAt: string, more: Partial<TaskSummary> = {}): TaskSummary => ({
  upid: `UPID:${node}:${startedAt}`,
  node,
  type: 'vzdump',
  user: 'root@pam',
  state: 'ok',
  startedAt,
  ...more,
})

const nightly = {id: 'nightly', schedule: '02:00'}

describe('the last run of a job', () => {
  it("a job's last run is found by the nodes' clock, with the worst result of all nodes", () => {
    const tasks = [
      task('b', '2026-01-10T12:00:00.000Z', {state: 'failed'}),
      task('b', '2026-01-10T01:00:20.000Z', {state: 'failed'}),
      task('a', '2026-01-10T01:00:12.000Z'),
      task('a', '2026-01-09T01:00:12.000Z', {state: 'warnings'}),
    ]
    expect(lastRuns([nightly], tasks, 'Europe/Berlin').get('nightly')).to.deep.equal({
      startedAt: '2026-01-10T01:00:12.000Z',
      state: 'failed',
      upids: ['UPID:b:2026-01-10T01:00:20.000Z', 'UPID:a:2026-01-10T01:00:12.000Z'],
    })
    expect(lastRuns([nightly], tasks, 'UTC').size).to.equal(0)
  })

  it('a job run has one task per node, all started together', () => {
    const upids = (...tasks: TaskSummary[]) => lastRuns([nightly], tasks, 'UTC').get('nightly')?.upids.length
    const first = task('a', '2026-01-10T02:00:05.000Z')
    expect(upids(task('b', '2026-01-10T02:01:20.000Z'), first)).to.equal(2)
    expect(upids(task('a', '2026-01-10T02:01:20.000Z'), first)).to.equal(1)
    expect(upids(task('b', '2026-01-11T02:00:05.000Z'), first)).to.equal(1)
    expect(upids(task('a', '2026-01-10T02:01:29.000Z'))).to.equal(1)
    expect(upids(task('a', '2026-01-10T02:01:30.000Z'))).to.equal(undefined)
  })

  it("a job's last run excludes manual backups and other jobs", () => {
    const at = '2026-01-10T02:00:05.000Z'
    const found = (jobs: Parameters<typeof lastRuns>[0], more: Partial<TaskSummary> = {}) =>
      [...lastRuns(jobs, [task('a', at, more)], 'UTC').keys()].join(' ')
    expect(found([nightly])).to.equal('nightly')
    expect(found([nightly], {user: 'root@pam!t1'})).to.equal('')
    expect(found([{...nightly, node: 'b'}])).to.equal('')
    expect(found([{...nightly, vmids: [100]}], {id: '101'})).to.equal('')
    expect(
      found(
        [
          {...nightly, vmids: [100]},
          {...nightly, id: 'web', vmids: [101]},
        ],
        {id: '101'},
      ),
    ).to.equal('web')
    expect(found([nightly, {...nightly, id: 'second'}])).to.equal('')
  })
})
