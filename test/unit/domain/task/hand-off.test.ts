import {expect} from 'chai'
import {findHandedWork} from '../../../../src/domain/task/hand-off.js'
import type {TaskState, TaskSummary} from '../../../../src/domain/task/task.js'
import {parseUpid} from '../../../../src/domain/task/upid.js'

type Row = readonly [type: string, second: number, state?: TaskState]

const hex = (value: number) => value.toString(16).padStart(8, '0')
const timeOf = (second: number) => new Date(second * 1000).toISOString()

/** Each task takes a second, and gets the next process ID. */
function tasksOf(rows: readonly Row[]): TaskSummary[] {
  return rows.map(([type, second, state = 'ok'], pid) => ({
    upid: `UPID:a:${hex(pid)}:00000001:${hex(second)}:${type}:100:root@pam:`,
    node: 'a',
    type,
    user: 'root@pam',
    state,
    startedAt: timeOf(second),
    endedAt: timeOf(second + 1),
  }))
}

describe('the work that a task hands on', () => {
  // prettier-ignore
  for (const [title, rows, request, attempt, isReplaced] of [
    ['is not an earlier start in the same second', [['qmstart', 5], ['qmreboot', 5]], 1, undefined, false],
    ['is a later start in the same second', [['qmreboot', 5], ['qmstart', 5]], 0, 1, false],
    ['is not a start on the next day', [['qmreboot', 5], ['qmstart', 90_000]], 0, undefined, true],
    ['is not a second start after a reboot', [['qmreboot', 5], ['qmstart', 7, 'failed'], ['qmstart', 20]], 0, 1, true],
    ['is the last start that HA has tried', [['hastart', 5], ['qmstart', 15, 'failed'], ['qmstart', 35]], 0, 2, false],
    ['is not the start of a later request', [['hastart', 5], ['hastop', 6], ['qmstart', 15]], 0, undefined, true],
    ['is not a start after the rollback has ended', [['vzrollback', 5], ['vzstart', 7]], 0, undefined, true],
    ['includes the restart of a migrating container', [['hamigrate', 5], ['vzshutdown', 15], ['vzmigrate', 20], ['vzstart', 30]], 0, 2, false],
  ] satisfies [string, Row[], number, number | undefined, boolean][]) {
    it(`the handed work ${title}`, () => {
      const tasks = tasksOf(rows)
      const work = findHandedWork(parseUpid(tasks[request]!.upid)!, tasks.toReversed())
      expect(work).to.include({attempt: attempt === undefined ? undefined : tasks[attempt], isReplaced})
    })
  }
})
