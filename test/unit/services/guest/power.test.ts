import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import type {FailureReason} from '../../../../src/domain/failure-details.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {shellWord} from '../../../../src/domain/text/shell-words.js'
import {GuestRepository, QemuRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {ReleaseGate} from '../../../../src/services/access/release.js'
import {PowerService, type PowerVerb} from '../../../../src/services/guest/power.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const db = {vmid: 100, name: 'db', type: 'qemu', node: 'pve1', status: 'running', template: false, tags: []} as const
const SHUTDOWN = 'UPID:pve1:000007D0:00002A62:65000000:qmshutdown:100:root@pam:'

function powerOn(release: string, {haManaged = false, status = 'running'} = {}) {
  const pve = new StubPve().with(ReleaseGate, {release: () => okAsync(release)})
  const [guests, taskList] = [pve.stub(GuestRepository), pve.stub(TaskRepository)]
  guests.current.callsFake(() => okAsync({status, template: false, haManaged}))
  guests.current.onSecondCall().returns(okAsync({status: 'stopped', template: false, haManaged}))
  guests.stop.callsFake(() => okAsync('UPID:pve1:000007D1:00002A63:65000001:qmstop:100:root@pam:'))
  const service = pve.service(PowerService)
  const power = (verb: 'start' | 'stop') => service.power(verb, db, {}, {deadline: Infinity})
  return {guests, power, taskList}
}

describe('power of guests', () => {
  const task = (type: string) => `UPID:pve1:000007D1:00002A63:65000001:${type}:100:root@pam:`
  const not = (reason: FailureReason) => failure('conflict', 'no', {details: {reason}})

  interface World {
    /** The guest's status at each poll; the last one repeats. */
    readonly statuses: readonly string[]
    readonly sent?: Failure | string
    readonly node?: string
    readonly haState?: string
    readonly deadline?: number
  }
  const power = async (
    verb: PowerVerb,
    {statuses, sent = task('qmstart'), node = 'pve1', haState, deadline = 1e9}: World,
  ) => {
    const clock = new FakeClock(0)
    const pve = new StubPve(clock)
    const [guests, qemu] = [pve.stub(GuestRepository), pve.stub(QemuRepository)]
    let asked = 0
    guests.current.callsFake(() => {
      const status = statuses[Math.min(asked++, statuses.length - 1)]!
      return okAsync({status, template: false, haManaged: false} as never)
    })
    pve.with(ReleaseGate, {release: () => okAsync('9.0')})
    const listed = {...db, node, ...(haState !== undefined && {haState})}
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [listed], storages: []}))
    const requests: string[] = []
    const answer = (name: string) => (guest: {node: string}) => {
      requests.push(`${name} ${guest.node}`)
      if (typeof sent === 'string' || guest.node !== db.node) {
        return okAsync(typeof sent === 'string' ? sent : task('qmstart'))
      }

      return errAsync(sent)
    }

    for (const name of ['start', 'stop', 'shutdown', 'reboot'] as const) guests[name].callsFake(answer(name) as never)

    for (const name of ['suspend', 'resume', 'reset'] as const) qemu[name].callsFake(answer(name) as never)

    const done = await pve.service(PowerService).power(verb, db, {}, {deadline, pollIntervalMs: 1000})
    const result = done.match(
      ({changed, node: where, status}) => `${status} on ${where}${changed ? '' : ' already'}`,
      ({kind}) => kind,
    )
    return {result, requests, waited: clock.now()}
  }

  for (const [title, verb, world, result, requests, waited] of [
    ['fails if the guest stays off', 'start', {statuses: ['stopped']}, 'task-failed', ['start pve1'], 6000],
    [
      'fails if no start follows',
      'reboot',
      {statuses: ['running', 'stopped'], sent: task('qmreboot')},
      'task-failed',
      ['reboot pve1'],
      61_000,
    ],
    ['reports a VM that stays paused', 'reset', {statuses: ['paused']}, 'paused on pve1', ['reset pve1'], 1000],
    ['starts', 'start', {statuses: ['stopped', 'running']}, 'running on pve1', ['start pve1'], 1000],
    ['leaves what runs', 'start', {statuses: ['running']}, 'running on pve1 already', [], 0],
    ['leaves what is stopped', 'shutdown', {statuses: ['stopped']}, 'stopped on pve1 already', [], 0],
    ['does not start what is paused', 'start', {statuses: ['paused']}, 'conflict', [], 0],
    ['resumes what is paused', 'resume', {statuses: ['paused', 'running']}, 'running on pve1', ['resume pve1'], 1000],
    ['reboots what runs', 'reboot', {statuses: ['running']}, 'running on pve1', ['reboot pve1'], 1000],
    ['resets what runs', 'reset', {statuses: ['running']}, 'running on pve1', ['reset pve1'], 1000],
    ['suspends', 'suspend', {statuses: ['running', 'paused']}, 'paused on pve1', ['suspend pve1'], 1000],
    [
      'is content when somebody was quicker by a moment',
      'start',
      {statuses: ['stopped', 'running'], sent: not('already-running')},
      'running on pve1 already',
      ['start pve1'],
      0,
    ],
    [
      'is not content when the server says so and it is not',
      'start',
      {statuses: ['stopped'], sent: not('already-running')},
      'conflict',
      ['start pve1'],
      0,
    ],
    [
      'follows a guest to its new node',
      'start',
      {
        statuses: ['stopped', 'stopped', 'running'],
        sent: failure('not-found', '', {details: {reason: 'guest-not-there'}}),
        node: 'pve2',
      },
      'running on pve2',
      ['start pve1', 'start pve2'],
      1000,
    ],
    [
      'waits for the HA manager',
      'stop',
      {statuses: ['running', 'running', 'running', 'stopped'], sent: task('hastop')},
      'stopped on pve1',
      ['stop pve1'],
      3000,
    ],
    [
      'follows the HA manager',
      'start',
      {statuses: ['stopped', 'stopped', 'running'], sent: task('hastart'), node: 'pve2'},
      'running on pve2',
      ['start pve1'],
      2000,
    ],
    [
      'ends when the HA manager gives up',
      'start',
      {statuses: ['stopped'], sent: task('hastart'), haState: 'error'},
      'task-failed',
      ['start pve1'],
      1000,
    ],
    [
      'ends with the time',
      'stop',
      {statuses: ['running'], sent: task('hastop'), deadline: 5000},
      'timeout',
      ['stop pve1'],
      5000,
    ],
  ] satisfies [string, PowerVerb, World, string, string[], number][]) {
    it(`${verb}: ${title}`, async () => {
      expect(await power(verb, world)).to.deep.equal({result, requests, waited})
    })
  }
})

describe('stopping a guest that is still shutting down', () => {
  for (const [release, haManaged, overruleShutdown] of [
    ['7.4', false, false],
    ['8.1', false, false],
    ['8.2', false, true],
    ['9.0', false, true],
    ['9.0', true, false],
  ] as const) {
    it(`${overruleShutdown ? 'ends' : 'does not end'} the shutdown on ${release}${haManaged ? ' under HA' : ''}`, async () => {
      const {guests, power} = powerOn(release, {haManaged})
      expect((await power('stop')).isOk()).to.equal(true)
      expect(guests.stop.lastCall.args[1]).to.deep.equal({overruleShutdown})
    })
  }

  it('says how to end the shutdown where the server cannot', async () => {
    const {guests, power, taskList} = powerOn('7.4')
    guests.current.onSecondCall().returns(okAsync({status: 'running', template: false, haManaged: false}))
    const exitStatus = "can't lock file '/var/lock/qemu-server/lock-100.conf' - got timeout"
    taskList.status.callsFake(() => okAsync({running: false, exitStatus, startedAt: new Date(0)}))
    expect(expectErr(await power('stop')).message).to.contain('got timeout')
    const row = {upid: SHUTDOWN, node: 'pve1', type: 'qmshutdown', user: 'root@pam', startedAt: ''}
    taskList.list.callsFake(() => okAsync([{...row, state: 'running'}]))
    const failed = expectErr(await power('stop'))
    expect(plain(failed)).to.deep.include({
      kind: 'locked',
      message: 'cannot stop db (VM 100): a shutdown is still in progress',
      hint: `To end the shutdown: homelab proxmox task stop ${shellWord(SHUTDOWN)}`,
    })
  })
})
