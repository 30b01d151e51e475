import {expect} from 'chai'
import {describeTasks} from '../../../../src/domain/task/describe.js'
import type {TaskSummary} from '../../../../src/domain/task/task.js'

const TASK: TaskSummary = {
  upid: '',
  node: 'pve1',
  type: 'vzdump',
  user: 'root@pam',
  state: 'ok',
  startedAt: '2026-01-01T00:00:00Z',
}

function descriptions(...changes: Partial<TaskSummary>[]): string[] {
  const tasks = changes.map((change) => ({...TASK, ...change}))
  return describeTasks(tasks, [{vmid: 100, name: 'db'}]).map(({description}) => description)
}

describe('task descriptions', () => {
  for (const [task, text] of [
    [{vmid: 100}, 'backup of db'],
    [{vmid: 555}, 'backup of guest 555'],
    [{}, 'backup job'],
    [{type: 'cephcreateosd', id: '100'}, 'cephcreateosd (100)'],
    [{type: 'qmdestroy', vmid: 100, state: 'failed'}, 'deletion of db'],
  ] as const) {
    it(`a task is described as "${text}"`, () => expect(descriptions(task)).to.deep.equal([text]))
  }

  it("a deleted guest's tasks do not name the guest that reuses its VMID", () => {
    const texts = descriptions(
      {type: 'qmcreate', vmid: 100, startedAt: '2026-01-03T00:00:00Z'},
      {type: 'qmdestroy', vmid: 100, startedAt: '2026-01-02T00:00:00Z'},
      {vmid: 100},
    )
    expect(texts).to.deep.equal(['creation of db', 'deletion of guest 100', 'backup of guest 100'])
  })
})
