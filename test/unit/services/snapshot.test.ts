import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {Snapshot} from '../../../src/domain/snapshot/snapshot.js'
import {clockOf} from '../../../src/domain/time/zone.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {SnapshotRepository} from '../../../src/repositories/guest/snapshots.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {NodeStorageRepository} from '../../../src/repositories/storage/node-storages.js'
import {StorageRepository} from '../../../src/repositories/storage/storages.js'
import {PowerService} from '../../../src/services/guest/power.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import type {Plan} from '../../../src/services/operation/plan.js'
import {SnapshotCreateService} from '../../../src/services/snapshot/create.js'
import {SnapshotDeleteService} from '../../../src/services/snapshot/delete.js'
import {SnapshotRollbackService} from '../../../src/services/snapshot/rollback.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import type {FakeClock} from '../../helpers/time/fake-clock.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const UPID = 'UPID:a:00000001:00000001:6B017633:qmsnapshot:101:root@pam:'
const IN_TIME = {deadline: Number.MAX_SAFE_INTEGER}
const firstSnapshot: Snapshot = {name: 'one', ram: false, automatic: false}
const half: Snapshot = {...firstSnapshot, snapState: 'prepare'}
const lost = failure('outcome-unknown', 'lost')

interface Course {
  /** The snapshots before and after. */
  readonly lists: readonly (readonly Snapshot[])[]
  /** The parent snapshot in the guest's current configuration, before and after the operation. */
  readonly parents?: readonly (string | undefined)[]
  /** Makes the request fail instead of starting a task. */
  readonly sent?: Failure
  readonly exitStatus?: string
  /** The guest's lock after the task has ended. */
  readonly lock?: string
}

function setUp({exitStatus = 'OK', lists, lock, parents = [], sent}: Course) {
  const pve = new StubPve()
  const [guests, snapshots] = [pve.stub(GuestRepository), pve.stub(SnapshotRepository)]
  let listed = 0
  pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [db], storages: []}))
  guests.config.callsFake(() => okAsync(lock !== undefined && listed > 0 ? {lock} : {}))
  guests.status.callsFake(() => okAsync('stopped'))
  snapshots.list.callsFake(() => {
    const at = listed++
    const parent = parents[Math.min(at, parents.length - 1)]
    return okAsync({
      snapshots: lists[Math.min(at, lists.length - 1)]!,
      running: false,
      ...(parent !== undefined && {parent}),
    })
  })
  snapshots.hasFeature.callsFake(() => okAsync(true))
  snapshots.config.callsFake(() => okAsync({}))
  pve.stub(NodeStorageRepository).list.callsFake(() => okAsync([]))
  pve.stub(StorageRepository).snapshotRules.callsFake(() => okAsync(new Map()))
  for (const change of [snapshots.create, snapshots.delete, snapshots.rollback]) {
    change.callsFake(() => (sent === undefined ? okAsync(UPID) : errAsync(sent)))
  }

  pve.stub(TaskRepository).status.callsFake(() => okAsync({running: false, exitStatus, startedAt: new Date(0)}))
  return pve
}

/** How a change ends, and the remedy if there is one. */
async function endOf(plan: ResultAsync<Plan, Failure>): Promise<string> {
  const done = await plan.andThen((planned) => planned.apply(IN_TIME))
  return done.match(
    () => 'ok',
    ({hint = '', kind}) => [kind, ...new Set(String(hint).match(/--force|unlock/g))].join(' '),
  )
}

describe('snapshots', () => {
  const now = clockOf('UTC')(0)

  for (const [title, course, end] of [
    ['is taken when it is in the list', {lists: [[], [firstSnapshot]]}, 'ok'],
    ['is not taken when it is not', {lists: [[], []]}, 'task-failed'],
    ['is not taken when it is incomplete', {lists: [[], [half]]}, 'task-failed unlock --force'],
    ['leaves a part when its task fails', {lists: [[], [half]], exitStatus: 'no'}, 'task-failed unlock --force'],
    ['leaves nothing when its task fails early', {lists: [[], []], exitStatus: 'no'}, 'task-failed'],
  ] as [string, Course, string][]) {
    it(`one ${title}`, async () => {
      const service = setUp(course).service(SnapshotCreateService)
      expect(await endOf(service.plan(db, {name: 'one', ram: 'no'}, now))).to.equal(end)
    })
  }

  for (const [title, course, end] of [
    ['is deleted when it is not in the list any more', {lists: [[firstSnapshot], []]}, 'ok'],
    ['is not deleted while it is', {lists: [[firstSnapshot], [firstSnapshot]]}, 'task-failed --force'],
    [
      'is half deleted when its task fails',
      {lists: [[firstSnapshot], [half]], exitStatus: 'no', lock: 'x'},
      'task-failed unlock --force',
    ],
    ['is deleted although the answer was lost', {lists: [[firstSnapshot], []], sent: lost}, 'ok'],
    [
      'is perhaps deleted when the answer was lost',
      {lists: [[firstSnapshot], [firstSnapshot]], sent: lost},
      'outcome-unknown',
    ],
  ] as [string, Course, string][]) {
    it(`one ${title}`, async () => {
      const service = setUp(course).service(SnapshotDeleteService)
      expect(await endOf(service.plan(db, ['one'], {force: false, whenMissing: 'fail'}))).to.equal(end)
    })
  }

  for (const [title, course, end] of [
    ['is rolled back when it comes from the snapshot', {lists: [[firstSnapshot]], parents: [undefined, 'one']}, 'ok'],
    ['is not rolled back when it does not', {lists: [[firstSnapshot]], parents: [undefined, 'two']}, 'task-failed'],
    [
      'is locked when a rollback fails',
      {lists: [[firstSnapshot]], exitStatus: 'no', lock: 'rollback'},
      'task-failed unlock',
    ],
  ] as [string, Course, string][]) {
    it(`a guest ${title}`, async () => {
      const service = setUp(course).service(SnapshotRollbackService)
      expect(await endOf(service.plan(db, 'one', false))).to.equal(end)
    })
  }

  it('deleting several snapshots stops at a failure, and names those that are gone', async () => {
    const names = ['one', 'two', 'three']
    const all = names.map((name) => ({...firstSnapshot, name}))
    const pve = setUp({lists: [all, all.slice(1)]})
    const snapshots = pve.stub(SnapshotRepository)
    snapshots.delete.onSecondCall().returns(errAsync(failure('permission', 'no')))
    const plan = await pve.service(SnapshotDeleteService).plan(db, names, {force: false, whenMissing: 'fail'})
    const deleted = await expectOk(plan).apply(IN_TIME)
    expect(expectErr(deleted).message).to.equal('no (already deleted: one)')
    expect(snapshots.delete.args.map(([, name]) => name)).to.deep.equal(['one', 'two'])
  })

  it('a rollback is refused if one of its disks is on an inactive storage', async () => {
    const pve = setUp({lists: [[firstSnapshot]], parents: ['one']})
    const disks = {scsi0: 'local:101/vm-101-disk-0.qcow2', scsi1: 'nas:101/vm-101-disk-1.qcow2'}
    const storages = [
      {storage: 'local', enabled: true, active: true},
      {storage: 'nas', enabled: true, active: false},
    ]
    pve.stub(SnapshotRepository).config.callsFake(() => okAsync(disks))
    pve.stub(NodeStorageRepository).list.callsFake(() => okAsync(storages as never))
    const plan = await pve.service(SnapshotRollbackService).plan(db, 'one', false)
    expect(expectErr(plan).details).to.include({reason: 'storage-not-on-node', storage: 'nas'})
  })

  it('a rollback whose result cannot be read is neither ok nor repeated', async () => {
    const pve = setUp({lists: [[firstSnapshot]], parents: ['one']})
    const snapshots = pve.stub(SnapshotRepository)
    const plan = await pve.service(SnapshotRollbackService).plan(db, 'one', false)
    snapshots.list.callsFake(() => errAsync(failure('unreachable', 'timed out')))
    const rolledBack = await expectOk(plan).apply(IN_TIME)
    expect(expectErr(rolledBack)).to.include({kind: 'unreachable', upid: UPID})
    expect(snapshots.rollback.callCount).to.equal(1)
  })

  describe('after a rollback', () => {
    /** Takes the guest's status at each poll, and whether the server starts the guest in the meantime. */
    const settled = async (statuses: readonly string[], start: boolean, starting: readonly boolean[] = []) => {
      const pve = setUp({lists: [[firstSnapshot]], parents: ['one']})
      const clock = pve.clock as FakeClock
      let polls = 0
      const readStatus = () => okAsync(statuses[Math.min(polls++, statuses.length - 1)] as never)
      pve.stub(GuestRepository).status.onFirstCall().returns(okAsync('stopped')).callsFake(readStatus)
      let lists = 0
      const task = {upid: UPID, state: 'running', node: 'a'} as never
      pve
        .stub(TaskRepository)
        .list.callsFake((_node, {source} = {}) =>
          okAsync(source === 'active' && starting[lists++] === true ? [task] : []),
        )
      const did: string[] = []
      pve.stub(PowerService).power.callsFake((verb) => {
        did.push(`${verb} after ${clock.slept.filter((ms) => ms === 500).length / 2}s`)
        return okAsync({status: verb === 'start' ? 'running' : 'stopped'} as never)
      })
      const plan = await pve.service(SnapshotRollbackService).plan(db, 'one', start)
      const done = await plan.asyncAndThen((planned) => planned.apply(IN_TIME))
      return [...did, done.map(({status}) => status).unwrapOr('failed')]
    }

    it('after a rollback, the client starts the guest if the server does not', async () => {
      expect(await settled(['stopped', 'running'], true)).to.deep.equal(['running'])
      expect(await settled(['stopped'], true)).to.deep.equal(['start after 2s', 'running'])
      expect(await settled(['stopped'], true, [false, false, true])).to.deep.equal(['start after 2.5s', 'running'])
    })

    /** How it ends when the guest's state cannot be read. */
    const unread = async (times: number) => {
      const pve = setUp({lists: [[firstSnapshot]], parents: ['one']})
      const {status} = pve.stub(GuestRepository)
      status.returns(okAsync('running'))
      for (let call = 1; call <= times; call++) {
        status.onCall(call).returns(errAsync(failure('unreachable', 'timed out')))
      }

      const plan = await pve.service(SnapshotRollbackService).plan(db, 'one', true)
      const done = await plan.asyncAndThen((planned) => planned.apply({deadline: 60_000}))
      return done.match(
        (change) => change.status,
        ({message}) => message,
      )
    }

    it('an unreadable state is polled again, and never assumed', async () => {
      expect(await unread(9)).to.equal('running')
      expect(await unread(999)).to.match(
        /^db .* was rolled back to one, but it is unknown whether it is running: timed out/,
      )
    })

    it('a guest that should stay stopped is stopped at once', async () => {
      expect(await settled(['stopped'], false)).to.deep.equal(['stopped'])
      expect(await settled(['running'], false)).to.deep.equal(['stop after 0s', 'stopped'])
    })
  })
})
