import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {GuestType} from '../../../../src/domain/guest.js'
import {ConfigRepository} from '../../../../src/repositories/guest/config.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {GuestFinishService, type Finish} from '../../../../src/services/create/finish.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const GIB = 2 ** 30
const no = failure('permission', 'no')
const late = failure('timeout', 'late')
const lost = failure('outcome-unknown', 'lost')
const running = failure('conflict', 'already running', {details: {reason: 'already-running'}})
const DELETION = 'UPID:a:00000001:00000001:6B017633:qmdestroy:101:root@pam:'
const ALL: Partial<Finish> = {configure: () => ok({memory: 1024}), diskBytes: 20 * GIB, start: true}

interface Course {
  readonly type?: GuestType
  readonly finish?: Partial<Finish>
  readonly config?: Record<string, unknown>
  /** The failures of requests, by action. Other requests succeed. */
  readonly fails?: Partial<Record<'change' | 'config' | 'delete' | 'resize' | 'start' | 'stop', Failure>>
  /** The status that the guest reports. */
  readonly status?: string
}

/** The changes that were sent, and how it ended: with which steps, or at which one and why. */
async function finish({config, fails = {}, finish: more = ALL, status = 'running', type = 'qemu'}: Course) {
  const pve = new StubPve()
  const [guests, devices] = [pve.stub(GuestRepository), pve.stub(ConfigRepository)]
  const sent: string[] = []
  const send = (what: keyof typeof fails) => () => {
    if (what !== 'config') sent.push(what)

    const failed = fails[what]
    return failed === undefined ? okAsync(undefined as never) : errAsync(failed)
  }

  guests.config.callsFake(() =>
    send('config')().map(() => config ?? {boot: 'order=scsi0', scsi0: 'x:1,size=10G', rootfs: 'x:1,size=10G'}),
  )
  guests.status.callsFake(() => okAsync(status))
  guests.start.callsFake(send('start'))
  guests.stop.callsFake(send('stop'))
  guests.delete.callsFake(() => send('delete')().map(() => DELETION))
  devices.change.callsFake(send('change'))
  devices.resize.callsFake(send('resize'))
  const done = await pve
    .service(GuestFinishService)
    .finish({vmid: 101, name: 'web', type, node: 'a'}, {start: false, removeOnFailure: false, ...more}, {deadline: 9})
  const end = done.match(
    ({status: now, steps, warnings}) => [now, ...steps.map(({step}) => step), ...warnings.map(() => 'warned')],
    ({details, kind}) => [kind, details?.['failedStep']],
  )
  return `${sent.join(' ')}: ${end.join(' ')}`
}

describe('steps after the creation of a guest', () => {
  const remove = {...ALL, removeOnFailure: true}
  for (const [title, course, end] of [
    ['is done in order', {}, 'change resize start: running configure resize start'],
    ['is nothing without a wish', {finish: {}}, ': stopped'],
    ['makes no disk larger that has the size', {finish: {diskBytes: 10 * GIB}}, ': stopped'],
    ['makes no disk smaller, and warns', {finish: {diskBytes: 5 * GIB}}, ': stopped warned'],
    [
      'makes the root disk of a container larger',
      {type: 'lxc', finish: {diskBytes: 20 * GIB}},
      'resize: stopped resize',
    ],
    ['makes no disk larger that nobody knows', {finish: {diskBytes: GIB}, config: {}}, ': refused resize'],
    ['needs the disk that the task was to make', {finish: {expected: ['scsi1']}}, ': unexpected configure'],
    ['needs the configuration', {fails: {config: no}}, ': permission configure'],
    ['ends at a step that fails', {fails: {change: no}}, 'change: permission configure'],
    ['does not start what is too small', {fails: {resize: no}}, 'change resize: permission resize'],
    [
      'is no start of what runs already',
      {fails: {start: running}},
      'change resize start: running configure resize start',
    ],
    [
      'sends a start whose answer was lost again',
      {fails: {start: lost}},
      'change resize start start: running configure resize start',
    ],
    [
      'does not take a lost start for one',
      {fails: {start: lost}, status: 'stopped'},
      'change resize start start: outcome-unknown start',
    ],
    [
      'takes the guest away when that is asked for',
      {finish: remove, fails: {resize: no}, status: 'stopped'},
      'change resize delete: rolled-back resize',
    ],
    ['stops it before', {finish: remove, fails: {resize: no}}, 'change resize stop delete: rolled-back resize'],
    [
      'leaves what does not stop',
      {finish: remove, fails: {resize: no, stop: no}},
      'change resize stop: rollback-failed resize',
    ],
    [
      'says when the guest is left',
      {finish: remove, fails: {resize: no, delete: no}},
      'change resize stop delete: rollback-failed resize',
    ],
    [
      'takes it away when a step takes too long',
      {finish: remove, fails: {resize: late}},
      'change resize stop delete: rolled-back resize',
    ],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect(await finish(course)).to.equal(end)
    })
  }
})

describe('removing the guest of a failed creation', () => {
  for (const [title, done, smbios1, kind, deletions] of [
    ['deletes the guest that it created', ['clone'], 'uuid=1', 'rolled-back', 1],
    ['keeps a guest that has the VMID although the creation failed', [], 'uuid=1', 'rollback-failed', 0],
    ['keeps a VM that has replaced the created one', ['clone'], 'uuid=2', 'rollback-failed', 0],
  ] as const) {
    it(title, async () => {
      const pve = new StubPve()
      const guests = pve.stub(GuestRepository)
      guests.status.returns(okAsync('stopped'))
      guests.config.returns(okAsync({smbios1}))
      guests.delete.returns(okAsync(DELETION))
      const guest = {vmid: 101, name: 'web', type: 'qemu', node: 'a', smbios: 'uuid=1'} as const
      const at = done.length === 0 ? 'clone' : 'start'
      const failed = await pve.service(GuestFinishService).undo(guest, {at, done, cause: no}, {deadline: 9})
      expect(guests.delete.callCount).to.equal(deletions)
      expect(failed.kind).to.equal(kind)
    })
  }
})
