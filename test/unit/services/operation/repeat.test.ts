import {expect} from 'chai'
import {errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import {proxmoxApi} from 'proxmox-api'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {TaskSummary} from '../../../../src/domain/task/task.js'
import {isGuestLockTimeout} from '../../../../src/repositories/failure.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {findLostTask, retryIfLocked, retryIfLost, startTask} from '../../../../src/services/operation/repeat.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

/** Answers one after the other, and counts how many were asked for. */
function answering(...answers: ResultAsync<string, Failure>[]) {
  let requested = 0
  const send = () => answers[requested++] ?? errAsync(failure('unexpected', 'asked too often'))
  return {send, requested: () => requested}
}

const lost = failure('outcome-unknown', 'no answer')

describe('retries', () => {
  const locked = failure('locked', 'got timeout', {upid: 'UPID:', details: {reason: 'lock-timeout'}})

  it('a request with a lost response is retried once, and a refused retry leaves the outcome unknown', async () => {
    const second = answering(errAsync(lost), okAsync('done'))
    expect(expectOk(await retryIfLost(second.send))).to.equal('done')
    const refused = answering(errAsync(lost), errAsync(failure('digest-changed', 'changed')))
    expect(expectErr(await retryIfLost(refused.send))).to.equal(lost)
    const clear = answering(errAsync(failure('permission', 'no')))
    expect((await retryIfLost(clear.send)).isErr()).to.equal(true)
    expect([second.requested(), refused.requested(), clear.requested()]).to.deep.equal([2, 2, 1])
  })

  it('a task that got no lock is retried, unless it has already changed something', async () => {
    const second = answering(errAsync(locked), okAsync('done'))
    expect(expectOk(await retryIfLocked(second.send))).to.equal('done')
    const half = answering(errAsync({...locked, details: {...locked.details, done: true}}))
    expect((await retryIfLocked(half.send)).isErr()).to.equal(true)
    expect(half.requested()).to.equal(1)
  })

  it("a task tries five times for its guest's lock, and once for a lock that it takes later", async () => {
    for (const [file, attempts] of [
      ['qemu-server/lock-100.conf', 5],
      ['pve-manager/pve-migrate-100', 5],
      ['pve-manager/pve-storage-nas', 1],
    ] as const) {
      const failed = {...locked, message: `can't lock file '/var/lock/${file}' - got timeout`}
      const {requested, send} = answering(...Array.from({length: 9}, () => errAsync(failed)))
      expect(expectErr(await retryIfLocked(send, isGuestLockTimeout))).to.equal(failed)
      expect(requested()).to.equal(attempts)
    }
  })
})

describe('a task whose response is lost', () => {
  const upidOf = (n: number) => `UPID:a:0000000${n}:00000001:00000001:qmsnapshot:101:root@pam:`
  const task = {node: 'a', type: 'qmsnapshot', vmid: 101}
  const summary = (n: number): TaskSummary => ({
    upid: upidOf(n),
    node: 'a',
    type: 'qmsnapshot',
    user: 'root@pam',
    state: 'running',
    startedAt: '1970-01-01T00:00:00Z',
  })

  it("a lost task is found in the node's task list, and not started twice", async () => {
    const pve = new StubPve()
    pve.stub(TaskRepository).list.callsFake(() => okAsync([summary(1), summary(2)]))
    const {requested, send} = answering(errAsync(lost))
    const started = await startTask(pve, {...task, known: new Set([upidOf(1)])}, send)
    expect(started).to.deep.equal(ok(upidOf(2)))
    expect(requested()).to.equal(1)
  })

  it('a lost task is started again if none is found and repeating is safe', async () => {
    const again = answering(errAsync(lost), okAsync(upidOf(3)))
    expect(await startTask(new StubPve(), task, again.send)).to.deep.equal(ok(upidOf(3)))
    const once = answering(errAsync(lost))
    const refused = await startTask(new StubPve(), task, once.send, {mayRepeat: async () => false})
    expect(expectErr(refused)).to.equal(lost)
    expect(once.requested()).to.equal(1)
  })

  it('a lost task is searched again if the retry is refused, because the first request arrived late', async () => {
    const pve = new StubPve()
    pve
      .stub(TaskRepository)
      .list.onCall(3)
      .returns(okAsync([summary(4)]))
    const {send} = answering(errAsync(lost), errAsync(failure('conflict', 'the snapshot exists')))
    expect(await startTask(pve, task, send)).to.deep.equal(ok(upidOf(4)))
    const never = answering(errAsync(lost), errAsync(failure('conflict', 'the snapshot exists')))
    const failed = expectErr(await startTask(new StubPve(), task, never.send))
    expect(failed).to.include({kind: 'outcome-unknown', message: lost.message})
    expect(plain(failed.hint)).to.contain('task list --node a --type qmsnapshot')
  })

  it("a lost task is searched by the server's clock", async () => {
    const clock = new FakeClock()
    const sinceMs = clock.now()
    const serverAheadMs = -3_600_000
    const requested: unknown[] = []
    const api = proxmoxApi({
      async doRequest(_method, _path, _template, params) {
        requested.push(params?.['since'])
        return []
      },
    })
    const tasks = new TaskRepository({api, serverTime: () => clock.now() + serverAheadMs} as never)
    await findLostTask(new StubPve(clock).with(TaskRepository, tasks), task, sinceMs)
    expect(requested).to.deep.equal(Array(3).fill(Math.floor((sinceMs + serverAheadMs) / 1000) - 5))
  })
})
