import {expect} from 'chai'
import {err, errAsync, ok, okAsync} from 'neverthrow'
import type {Backup} from '../../../../src/domain/backup/backup.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest, GuestType} from '../../../../src/domain/guest.js'
import {EntryRepository} from '../../../../src/repositories/entry.js'
import {GuestRepository, NewGuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {RestorePreparation} from '../../../../src/services/backup/plan-restore.js'
import type {PreparedRestore, GuestRestoreRequest} from '../../../../src/services/backup/restore-request.js'
import {BackupRestoreService} from '../../../../src/services/backup/restore.js'
import {SafetyCopies} from '../../../../src/services/backup/safety-copy.js'
import {NewGuestService} from '../../../../src/services/create/submit.js'
import {PowerService} from '../../../../src/services/guest/power.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const UPID = 'UPID:a:00000001:00000001:6B017633:qmrestore:101:root@pam:'
const task = {upid: UPID, outcome: 'ok', exitStatus: 'OK', durationSeconds: 1} as const
const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const backup = {volume: 'nas:backup/x', storage: 'nas', node: 'a', time: '2026-01-02T03:04:05Z', vmid: 101} as Backup
const no = failure('permission', 'no')
const lost = failure('outcome-unknown', 'lost')
const broken = failure('task-failed', 'no space left', {upid: UPID, details: {vmid: 101}})
const gone = failure('not-found', 'no such guest')

interface Course {
  readonly type?: GuestType
  readonly plan?: Partial<PreparedRestore['plan']>
  readonly request?: Partial<GuestRestoreRequest>
  /** The guest that is overwritten runs. */
  readonly running?: boolean
  /** The configuration of the restored guest. */
  readonly config?: Failure | Record<string, unknown>
  /** The status of the restored guest. */
  readonly status?: 'running' | 'stopped'
  /** The step at whose end the user presses Ctrl-C. */
  readonly interruptedAt?: 'copy' | 'stop'
  /** The steps that fail. */
  readonly fails?: Partial<Record<'copy' | 'restore' | 'start' | 'stop' | 'task', Failure>>
}

/** Runs a restore, and returns its actions and outcome. */
async function restore(
  inPlace: boolean,
  {config = {}, fails = {}, interruptedAt, plan, request, running = false, status = 'running', type = 'qemu'}: Course,
) {
  const pve = new StubPve()
  const did: string[] = []
  const interruption = new AbortController()
  const act = (what: keyof typeof fails) => {
    did.push(what)
    if (what === interruptedAt) interruption.abort()
    return fails[what]
  }

  const prepared = {
    backup,
    type,
    kind: inPlace ? 'in-place' : 'copy',
    node: 'a',
    placement: {},
    running,
    warnings: [],
    volumes: [],
    route: {via: 'api'},
    space: {volumes: []},
    request: {live: false, safetyCopy: true, ...request},
    plan: {
      name: 'db',
      saved: {values: {}},
      attach: {},
      moves: {},
      storages: [],
      parameters: {},
      unplugged: [],
      leftOut: [],
      emptied: [],
      warnings: [],
      ...plan,
    },
    ...(inPlace && {target: {...db, type}}),
  }
  pve.stub(RestorePreparation).prepare.returns(okAsync(prepared as never))
  pve.stub(NewGuestService).submit.callsFake(async () => {
    const failed = act('restore')
    return failed === undefined ? ok({vmid: 101, task}) : err(failed)
  })
  pve.stub(NewGuestRepository).create.callsFake(() => {
    const failed = act('restore')
    return failed === undefined ? okAsync(UPID) : errAsync(failed)
  })
  pve.stub(SafetyCopies).make.callsFake(async () => {
    const failed = act('copy')
    return failed === undefined ? ok({volume: 'nas:backup/copy', vmid: 101} as never) : err(failed)
  })
  pve.stub(PowerService).power.callsFake((verb) => {
    const failed = act(verb as 'start')
    return failed === undefined ? okAsync({} as never) : errAsync(failed)
  })
  const exitStatus = fails.task?.message ?? 'OK'
  pve.stub(TaskRepository).status.callsFake(() => okAsync({running: false, exitStatus, startedAt: new Date(0)}))
  pve.stub(EntryRepository).list.returns(okAsync([]))
  pve.stub(NodeStorageRepository).list.returns(okAsync([]))
  const guests = pve.stub(GuestRepository)
  guests.config.callsFake(() => ('kind' in config ? errAsync(config as Failure) : okAsync(config)))
  guests.status.callsFake(() => okAsync(status))
  const done = await pve
    .service(BackupRestoreService)
    .plan({} as never)
    .andThen((planned) => planned.apply({deadline: 9, signal: interruption.signal}))
  const end = done.match(
    () => 'ok',
    ({details = {}, kind}) =>
      [kind, details['leftBehind'], details['safetyCopy']].filter((detail) => detail !== undefined).join(' '),
  )
  return `${did.join(' ')}: ${end}`
}

describe('a restored guest', () => {
  const start = {start: true}
  const mount = {leftOut: [{key: 'mp0', source: '/srv'}]} as never
  for (const [title, course, end] of [
    ['is started on request', {request: start}, 'restore start: ok'],
    ['must still run after its start', {request: start, status: 'stopped'}, 'restore start: task-failed'],
    ['is not started without', {status: 'stopped'}, 'restore: ok'],
    ['is not started when it runs since its restore', {request: {...start, live: true}}, 'restore: ok'],
    ['is not started as a template', {request: start, config: {template: 1}}, 'restore: ok'],
    ['is not started while it is locked', {request: start, config: {lock: 'create'}}, 'restore: unexpected'],
    [
      'is not started when a NIC is connected',
      {request: start, plan: {unplugged: ['net0']}, config: {net0: 'virtio'}},
      'restore: unexpected',
    ],
    [
      'is started when its NICs are not',
      {request: start, plan: {unplugged: ['net0']}, config: {net0: 'virtio,link_down=1'}},
      'restore start: ok',
    ],
    [
      'is not started with a folder of the node',
      {request: start, plan: mount, config: {mp0: '/srv,mp=/x'}},
      'restore: unexpected',
    ],
    ['is started without it', {request: start, plan: mount, config: {mp0: 'x:1'}}, 'restore start: ok'],
    [
      'is not started without its disk',
      {type: 'lxc', request: start, plan: {parameters: {rootfs: 'x:8'}}},
      'restore: unexpected',
    ],
    ['is not started unseen', {request: start, config: no}, 'restore: permission'],
    ['is there although it did not start', {request: start, fails: {start: no}}, 'restore start: permission'],
    ['is left incomplete by a task that fails', {fails: {restore: broken}}, 'restore: task-failed true'],
    [
      'is not there when its task has removed it',
      {fails: {restore: broken}, config: gone},
      'restore: task-failed false',
    ],
    ['is not there when nothing was begun', {fails: {restore: no}}, 'restore: permission'],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect(await restore(false, course)).to.equal(end)
    })
  }
})

describe('a guest that is overwritten', () => {
  const running = true
  const copy = 'nas:backup/copy'
  for (const [title, course, end] of [
    ['is backed up first', {}, 'copy restore: ok'],
    ['is not on request', {request: {safetyCopy: false}}, 'restore: ok'],
    ['is stopped, and runs again', {running}, 'stop copy restore start: ok'],
    ['stays stopped on request', {running, request: {start: false}}, 'stop copy restore: ok'],
    ['is as before when it does not stop', {running, fails: {stop: no}}, 'stop: permission'],
    ['runs again when it cannot be backed up', {running, fails: {copy: no}}, 'stop copy start: permission'],
    [
      'is kept after Ctrl-C at the end of its safety copy',
      {running, interruptedAt: 'copy'},
      `stop copy start: interrupted ${copy}`,
    ],
    [
      'is kept after Ctrl-C while it stops',
      {running, interruptedAt: 'stop', request: {safetyCopy: false}},
      'stop start: interrupted',
    ],
    [
      'runs again when it is not restored',
      {running, fails: {restore: no}},
      `stop copy restore start: permission ${copy}`,
    ],
    [
      'is not started when nobody knows',
      {running, fails: {restore: lost}},
      `stop copy restore restore: outcome-unknown ${copy}`,
    ],
    [
      'is only started again if it is a container that survived the failed task',
      {type: 'lxc', running, fails: {task: broken}},
      `stop copy restore start: rolled-back ${copy}`,
    ],
    [
      'is not overwritten with its safety copy if the task refused to begin',
      {running, fails: {task: failure('task-failed', 'backup belongs to another guest')}},
      `stop copy restore start: task-failed ${copy}`,
    ],
    [
      'stays incomplete after a failed task without a safety copy',
      {running, request: {safetyCopy: false}, fails: {task: broken}},
      'stop restore: task-failed true',
    ],
  ] as [string, Course, string][]) {
    it(title, async () => {
      expect(await restore(true, course)).to.equal(end)
    })
  }
})
