import {expect} from 'chai'
import {err, ok, okAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {BackupRepository} from '../../../../src/repositories/storage/backups.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {BackupStorages} from '../../../../src/services/backup/choose-storage.js'
import {BackupRunService} from '../../../../src/services/backup/run.js'
import {BackupSubmission} from '../../../../src/services/backup/send.js'
import {BackupVerification} from '../../../../src/services/backup/verify.js'
import {BackupWatch} from '../../../../src/services/backup/watch.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {StorageCheck} from '../../../../src/services/storage/check.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

const guest = (vmid: number, node = 'a'): Guest => ({
  vmid,
  name: `g${vmid}`,
  type: 'qemu',
  node,
  status: 'running',
  template: false,
  tags: [],
})
const db = guest(101)
const no = failure('permission', 'no')
const REQUEST = {mode: 'snapshot', storage: 'nas'} as const
const OPTIONS = {deadline: 1e9}
const task = (vmid: number, state = 'running') =>
  ({upid: `task of ${vmid}`, id: String(vmid), state, node: 'a'}) as never

interface Course {
  readonly config?: Record<string, unknown>
  readonly storage?: Record<string, unknown>
  /** The node's tasks at each poll. */
  readonly tasks?: readonly (readonly never[])[]
  /** How attempts end: with a backup, on another node, or not at all. */
  readonly judged?: readonly (Failure | 'made' | 'moved')[]
  /** The guest's node at each lookup. */
  readonly nodes?: readonly string[]
  readonly adopted?: 'made' | 'nothing'
  readonly earlier?: string
  readonly sent?: Failure | 'nothing'
}

function setUp({
  adopted = 'made',
  config = {},
  earlier,
  judged = ['made'],
  nodes = ['a'],
  sent,
  storage = {},
  tasks = [[]],
}: Course) {
  const pve = new StubPve()
  const did: string[] = []
  const next = <T>(list: readonly T[], at: number): T => list[Math.min(at, list.length - 1)]!
  const count = {tasks: 0, judged: 0, nodes: 0}
  pve.stub(GuestRepository).config.callsFake(() => okAsync(config))
  const cluster = pve.stub(Inventory)
  const listed = (at: number) => okAsync({nodes: [], storages: [], guests: [{...db, node: next(nodes, at)}]})
  cluster.resources.callsFake(() => listed(count.nodes++))
  cluster.current.callsFake(() => listed(count.nodes - 1))
  const state = {storage: 'nas', type: 'nfs', shared: true, freeBytes: 9, ...storage}
  pve.stub(StorageCheck).require.callsFake((need) => okAsync({...state, storage: need.storage} as never))
  const backups = pve.stub(BackupRepository)
  const storages = pve.stub(NodeStorageRepository)
  backups.list.callsFake(() => okAsync([]))
  pve.stub(TaskRepository).list.callsFake(() => okAsync([...next(tasks, count.tasks++)]))
  const submission = pve.stub(BackupSubmission)
  submission.send.callsFake(async ({node, vmid}) => {
    did.push(`${vmid} on ${node}`)
    return sent === 'nothing' ? ok(undefined) : sent === undefined ? ok({upid: 'ours'}) : err(sent)
  })
  submission.findEarlierTask.callsFake(async () => earlier)
  submission.cancel.callsFake(async (upid) => void did.push(`withdraw ${upid}`))
  pve.stub(BackupWatch).wait.callsFake(async () => ok({} as never))
  const verification = pve.stub(BackupVerification)
  const made = {volume: 'nas:backup/x'} as never
  verification.adopt.callsFake(async (_guest, _state, upid) => {
    did.push(`adopt ${upid}`)
    return ok(adopted === 'made' ? made : undefined)
  })
  verification.verifyResult.callsFake(async () => {
    const end = next(judged, count.judged++)
    return end === 'made' ? ok(made) : end === 'moved' ? ok('moved' as const) : err(end)
  })
  return {backups, did, pve, storages, submission, service: pve.service(BackupRunService)}
}

describe('backing up a guest', () => {
  it('warns that --protected does not apply to a backup that was already running', async () => {
    const {service} = setUp({tasks: [[task(101)]]})
    const warnings: string[] = []
    const plan = expectOk(service.planQueued(db, {mode: 'snapshot', storage: 'nas', protected: true}, () => {}))
    await plan.apply({...OPTIONS, detach: true, onWarning: (text) => void warnings.push(String(text))})
    expect(warnings.join()).to.contain('did not protect it')
  })

  for (const [title, course, end] of [
    ['makes a backup', {}, '101 on a: ok'],
    ['follows it to another node', {judged: ['moved', 'made'], nodes: ['b']}, '101 on a 101 on b: ok'],
    [
      'follows it when nothing was begun',
      {sent: 'nothing', nodes: ['b', 'c', 'd', 'e', 'f']},
      '101 on a 101 on b 101 on c 101 on d 101 on e: task-failed',
    ],
    ['is over when it has not moved', {judged: ['moved']}, '101 on a: task-failed'],
    ['waits for one that runs', {tasks: [[task(101)]]}, 'adopt task of 101: ok'],
    [
      'makes another when that one failed',
      {tasks: [[task(101)], []], adopted: 'nothing'},
      'adopt task of 101 101 on a: ok',
    ],
    ['goes on while others are backed up', {tasks: [[task(102), task(101, 'ok')]]}, '101 on a: ok'],
    ['gives way to one that was begun before', {earlier: 'theirs'}, '101 on a withdraw ours adopt theirs: ok'],
    ['knows the lock of a backup that runs', {config: {lock: 'backup'}, tasks: [[task(101)]]}, 'adopt task of 101: ok'],
    ['begins none with the lock of one that does not', {config: {lock: 'backup'}}, ': locked'],
    ['begins none with another lock', {config: {lock: 'migrate'}, tasks: [[task(101)]]}, ': locked'],
    ['begins none on a full storage', {storage: {freeBytes: 0}}, ': no-capacity'],
    ['leaves a backup server to say that it is full', {storage: {freeBytes: 0, type: 'pbs'}}, '101 on a: ok'],
    ['ends with the refusal of the server', {sent: no}, '101 on a: permission'],
    ['ends with what is wrong with the backup', {judged: [no]}, '101 on a: permission'],
  ] as [string, Course, string][]) {
    it(title, async () => {
      const {did, service} = setUp(course)
      const done = await service.run(db, REQUEST, OPTIONS)
      const how = done.match(
        () => 'ok',
        ({kind}) => kind,
      )
      expect(`${did.join(' ')}: ${how}`).to.equal(end)
    })
  }

  it('a backup does not wait with --no-wait', async () => {
    const {did, service} = setUp({tasks: [[task(101)], []]})
    const detached = {...OPTIONS, detach: true}
    expect(expectOk(await service.run(db, REQUEST, detached))).to.include({upid: 'task of 101', adopted: true})
    expect(expectOk(await service.run(db, REQUEST, detached))).to.include({upid: 'ours', storage: 'nas'})
    expect(did).to.deep.equal(['101 on a'])
  })
})

describe('the default storage of a backup with --prune', () => {
  for (const [title, job, configured, expected, prunes, said] of [
    ['is that of the job', {storage: 'usb'}, 'nas', 'usb', false, 'job nightly, whose retention'],
    ['follows a job that names none', {}, 'local', 'local', false, '--prune is ignored'],
    ['ignores the job of other guests', {storage: 'nas', vmids: [7]}, 'usb', 'usb', true, 'vzdump.conf'],
    ['survives the node', {storage: 'usb', enabled: false}, 'local', 'nas', true, 'not on the node'],
    ['is available', {storage: 'asleep'}, 'local', 'nas', true, 'skipped storage asleep'],
    ['is open to the login', {storage: 'denied'}, 'usb', 'usb', true, 'skipped storage denied'],
  ] as const) {
    it(title, async () => {
      const {backups, pve, service, storages} = setUp({})
      const state = {type: 'dir', enabled: true, active: true, content: ['backup']}
      const states = ['local', 'usb', 'nas', 'asleep', 'denied'].map((storage) => ({
        ...state,
        storage,
        shared: storage === 'nas',
        active: storage !== 'asleep',
      }))
      backups.defaults.callsFake(() => okAsync({storage: configured}))
      storages.list.callsFake(() => okAsync(states))
      pve
        .stub(JobRepository)
        .list.callsFake(() => okAsync([{id: 'nightly', enabled: true, all: true, ...job}] as never))
      pve
        .stub(AccessRepository)
        .permissions.callsFake((path) =>
          okAsync({[String(path)]: {'Datastore.AllocateSpace': 1}, '/storage/denied': {}} as never),
        )
      const {note, request, warnings} = expectOk(await pve.service(BackupStorages).choose(db, {mode: 'snapshot'}))
      expect([request.storage, request.remove !== false]).to.deep.equal([expected, prunes])
      expect([note, ...warnings].join()).to.contain(said)
      // `job run` must write where the scheduled job does.
      expect(expectOk(await service.plan(db, {mode: 'snapshot'})).preview.storage).to.equal(configured)
    })
  }
})
