import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure, type FailureKind} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {TaskRepository, type TaskFilter} from '../../../../src/repositories/node/tasks.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {TaskListService, type TaskQuery} from '../../../../src/services/task/list.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const QUERY: TaskQuery = {nodes: [], states: [], limit: 10} as unknown as TaskQuery
const task = (node: string, hour: number, state: string) =>
  ({upid: `${node} ${hour} ${state}`, node, state, startedAt: `2026-01-01T${hour}:00:00Z`}) as never

describe('the list of tasks', () => {
  function setUp(failures: Partial<Record<string, FailureKind>> = {}, away: readonly string[] = []) {
    const pve = new StubPve()
    const nodes = ['a', 'b'].map((node) => ({node, status: away.includes(node) ? 'offline' : 'online'}))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes, guests: [], storages: []} as never))
    pve.stub(AccessRepository).permissions.callsFake(() => okAsync({'/nodes/a': {'Sys.Audit': 1}} as never))
    const filters: TaskFilter[] = []
    pve.stub(TaskRepository).list.callsFake((node, filter = {}) => {
      filters.push(filter)
      const kind = failures[node]
      if (kind !== undefined) return errAsync(failure(kind, `no answer from ${node}`))

      const ended = [task(node, 10, 'ok'), task(node, 12, 'error'), task(node, 11, 'warning')]
      return okAsync(filter.source === 'active' ? [task(node, 13, 'running')] : ended)
    })
    const list = async (query: Partial<TaskQuery> = {}) =>
      (await pve.service(TaskListService).list({...QUERY, ...query})).match(
        ({missing, ownOnly, tasks}) => ({tasks: tasks.map(({upid}) => upid), missing, ownOnly}),
        ({kind}) => kind,
      )
    return {filters, list}
  }

  it("tasks are listed newest first, with a note if only the login's own are visible", async () => {
    expect(await setUp().list({limit: 3})).to.deep.equal({
      tasks: ['a 12 error', 'b 12 error', 'a 11 warning'],
      missing: [],
      ownOnly: ['b'],
    })
  })

  it('tasks can be filtered by outcome', async () => {
    const {filters, list} = setUp()
    expect(await list({states: ['running', 'ok'], nodes: ['a']})).to.deep.include({tasks: ['a 13 running', 'a 10 ok']})
    expect(filters.map(({source}) => source)).to.deep.equal(['active', 'archive'])
  })

  it('the task list names missing nodes, and fails if all are missing', async () => {
    const missing = [{node: 'b', reason: 'no answer from b'}]
    expect(await setUp({b: 'unreachable'}).list()).to.deep.include({missing, ownOnly: []})
    expect(await setUp({}, ['b']).list()).to.deep.include({missing: [{node: 'b', reason: 'the node is offline'}]})
    expect(await setUp({a: 'unreachable', b: 'permission'}).list()).to.equal('unreachable')
    expect(await setUp({a: 'unreachable'}, ['b']).list()).to.equal('unreachable')
  })

  it('the tasks of a deleted guest are found by its VMID', async () => {
    const {filters, list} = setUp()
    await list({guest: '101'})
    expect(filters.map(({vmid}) => vmid)).to.deep.equal([101, 101])
    expect(await list({guest: 'gone'})).to.equal('not-found')
  })
})

describe('short task IDs', () => {
  const upid = (pid: string) => `UPID:a:${pid}:00000001:6B017633:vzdump:100:root@pam:`
  // Both UPIDs have this short ID.
  const SHORT_ID = '5c9ef58f'
  const [FIRST, SECOND] = [upid('0000F67D'), upid('0001B2FF')]

  function resolve(id: string, upids: readonly string[], otherNode = 'online') {
    const pve = new StubPve()
    const nodes = [
      {node: 'a', status: 'online'},
      {node: 'b', status: otherNode},
    ]
    pve.stub(Inventory).resources.returns(okAsync({nodes} as never))
    pve.stub(AccessRepository).permissions.returns(okAsync({}))
    pve.stub(TaskRepository).list.callsFake((node, filter) => {
      const listed = node === 'a' ? upids.slice(0, filter?.limit) : []
      return okAsync(listed.map((text) => ({upid: text, startedAt: '2026-01-01T00:00:00Z'}) as never))
    })
    return pve
      .service(TaskListService)
      .resolve([id])
      .match(
        ([found]) => found,
        ({kind}) => kind,
      )
  }

  it('a short ID finds an old task, also while another node is offline', async () => {
    const newer = Array.from({length: 2000}, (_, index) => upid(String(10_000_000 + index)))
    expect(await resolve(SHORT_ID, [...newer, FIRST], 'offline')).to.equal(FIRST)
  })

  it('an ambiguous or incomplete short ID is refused', async () => {
    expect(await resolve(SHORT_ID, [FIRST, SECOND])).to.equal('ambiguous-name')
    expect(await resolve(SHORT_ID.slice(0, 4), [FIRST])).to.equal('usage')
  })

  it('a short ID is only reported as not found if every node answered', async () => {
    expect(await resolve(SHORT_ID, [])).to.equal('not-found')
    expect(await resolve(SHORT_ID, [], 'offline')).to.equal('node-offline')
  })
})
