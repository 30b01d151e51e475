import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import type {Backup} from '../../../src/domain/backup/backup.js'
import {failure, type Failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {TaskSummary} from '../../../src/domain/task/task.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {NodeRepository} from '../../../src/repositories/node/nodes.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {BackupRepository, type BackupVolume} from '../../../src/repositories/storage/backups.js'
import type {StorageState} from '../../../src/repositories/storage/node-storages.js'
import {BackupChangeService} from '../../../src/services/backup/change.js'
import {backupFrom} from '../../../src/services/backup/find.js'
import {BackupPruneService, type PrunePreview} from '../../../src/services/backup/prune.js'
import {BackupSubmission} from '../../../src/services/backup/send.js'
import {BackupVerification} from '../../../src/services/backup/verify.js'
import {BackupWatch} from '../../../src/services/backup/watch.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'running', template: false, tags: []}
const nas: StorageState = {storage: 'nas', type: 'nfs', content: ['backup'], enabled: true, active: true, shared: true}
const UPID = 'UPID:a:00000001:00000001:6B017633:vzdump:101:root@pam:'
const archive = (day: number) => `vzdump-qemu-101-2026_01_0${day}-03_04_05.vma.zst`
const volume = (day: number, more: Partial<BackupVolume> = {}): BackupVolume => ({
  volume: `nas:backup/${archive(day)}`,
  vmid: 101,
  type: 'qemu',
  time: Date.UTC(2026, 0, day) / 1000,
  sizeBytes: 1000,
  protected: false,
  ...more,
})
const [OLD, NEW] = [volume(1), volume(2)]
const created = (day: number) => `INFO: creating vzdump archive '/mnt/pve/nas/dump/${archive(day)}'`
const COMPLETE = [
  'INFO: Starting Backup of VM 101 (qemu)',
  created(2),
  'INFO: archive file size: 1KB',
  'INFO: Finished Backup of VM 101 (00:00:01)',
]
const BROKEN = [COMPLETE[0]!, created(2), 'ERROR: Backup of VM 101 failed - no space left']
const lost = failure('outcome-unknown', 'lost')
const away = failure('unreachable', 'cut')

/** Answers in turn, the last one for ever. */
function inTurn<T>(...answers: (Failure | T)[]): () => ResultAsync<T, Failure> {
  let asked = 0
  return () => {
    const answer = answers[Math.min(asked++, answers.length - 1)] as Failure | T
    return typeof answer === 'object' && answer !== null && 'kind' in answer
      ? errAsync(answer as Failure)
      : okAsync(answer as T)
  }
}

function setUp() {
  const clock = new FakeClock(0)
  const pve = new StubPve(clock)
  const [backups, cluster, tasks] = [pve.stub(BackupRepository), pve.stub(Inventory), pve.stub(TaskRepository)]
  backups.list.callsFake(inTurn<BackupVolume[]>([OLD]))
  cluster.resources.callsFake(() => okAsync({nodes: [], guests: [db], storages: []}))
  return {clock, pve, backups, cluster, tasks}
}

const report = (exitStatus: string) =>
  ({upid: UPID, outcome: exitStatus === 'OK' ? 'ok' : 'failed', exitStatus, durationSeconds: 1}) as const

describe("detecting a backup's result", () => {
  const scenes: {
    title: string
    exitStatus: string
    log?: readonly string[]
    lists: (BackupVolume[] | Failure)[]
    /** The day of the backup, or what is reported. */
    result: number | string
    polls: number
    warned?: true
  }[] = [
    {title: 'the new one beside an old one', exitStatus: 'OK', log: COMPLETE, lists: [[OLD, NEW]], result: 2, polls: 1},
    {
      title: 'a storage that lists late',
      exitStatus: 'OK',
      log: COMPLETE,
      lists: [[OLD], [OLD, NEW]],
      result: 2,
      polls: 2,
    },
    {title: 'only an old one', exitStatus: 'OK', log: COMPLETE, lists: [[OLD]], result: 'task-failed', polls: 3},
    {
      title: 'one that is half written',
      exitStatus: 'OK',
      log: COMPLETE,
      lists: [
        [OLD, {...NEW, sizeBytes: 1}],
        [OLD, NEW],
      ],
      result: 2,
      polls: 2,
    },
    {
      title: 'a failed one beside an old one',
      exitStatus: 'job errors',
      log: BROKEN,
      lists: [[OLD, NEW]],
      result: 'task-failed',
      polls: 0,
    },
    {
      title: 'a complete one whose task failed afterwards',
      exitStatus: 'job errors',
      log: [...COMPLETE.slice(0, 3), 'ERROR: Backup of VM 101 failed - pruning failed'],
      lists: [[OLD, NEW]],
      result: 2,
      polls: 1,
      warned: true,
    },
    {title: 'a log that cannot be read, and a new one', exitStatus: 'OK', lists: [[OLD, NEW]], result: 2, polls: 1},
    {
      title: 'a log that cannot be read, and no new one',
      exitStatus: 'OK',
      lists: [[OLD]],
      result: 'task-failed',
      polls: 3,
    },
    {
      title: 'a log without an archive',
      exitStatus: 'OK',
      log: [COMPLETE[0]!],
      lists: [[OLD, NEW]],
      result: 'task-failed',
      polls: 0,
    },
    {
      title: 'a storage that does not answer',
      exitStatus: 'OK',
      log: COMPLETE,
      lists: [away],
      result: 'outcome-unknown',
      polls: 3,
    },
    {
      title: 'a storage that answers again',
      exitStatus: 'OK',
      log: COMPLETE,
      lists: [away, [OLD, NEW]],
      result: 2,
      polls: 2,
    },
  ]
  for (const {title, exitStatus, log, lists, result, polls, warned} of scenes) {
    it(`the storage decides whether a backup exists: ${title}`, async () => {
      const {backups, clock, pve} = setUp()
      backups.list.callsFake(inTurn<BackupVolume[]>(...lists))
      const judged = await pve
        .service(BackupVerification)
        .verifyResult(db, nas, new Set([OLD.volume]), {report: report(exitStatus), ...(log && {log})})
      const made = judged.match(
        (value) => value,
        ({kind}) => kind,
      )
      if (typeof result === 'string') expect(made).to.equal(result)
      else expect(made).to.include({volume: volume(result).volume, vmid: 101, storage: 'nas'})

      expect(typeof made === 'object' && made.warnings !== undefined).to.equal(warned === true)
      expect(backups.list.callCount).to.equal(polls)
      expect(clock.slept).to.have.length(Math.max(0, polls - 1))
    })
  }

  it('the backup is checked on the new node if the guest has moved', async () => {
    const {cluster, pve} = setUp()
    cluster.resources.callsFake(() => okAsync({nodes: [], guests: [{...db, node: 'b'}], storages: []}))
    const log = ['ERROR: Backup of VM 101 failed - unable to find VM 101']
    const judged = await pve
      .service(BackupVerification)
      .verifyResult(db, nas, new Set(), {report: report('job errors'), log})
    expect(expectOk(judged)).to.equal('moved')
  })

  it('the backup is checked through another node if its own is gone', async () => {
    const {backups, cluster, pve} = setUp()
    cluster.resources.callsFake(() => {
      const on = (node: string, available: boolean) => ({storage: 'nas', node, available}) as never
      return okAsync({nodes: [], guests: [], storages: [on('a', true), on('b', false), on('c', true)]})
    })
    backups.list.callsFake((node) => (node === 'c' ? okAsync([OLD, NEW]) : errAsync(away)))
    const gone = failure('node-offline', 'gone')
    const verification = pve.service(BackupVerification)
    const found = expectOk(await verification.verifyAfterNodeLoss(db, nas, new Set([OLD.volume]), UPID, gone))
    expect(found).to.deep.include({volume: NEW.volume}).and.to.have.property('warnings')
    expect(backups.list.getCalls().map(({args}) => args[0])).to.deep.equal(['a', 'c'])
    const none = await verification.verifyAfterNodeLoss(db, nas, new Set([OLD.volume, NEW.volume]), UPID, gone)
    expect(expectErr(none)).to.include({kind: 'outcome-unknown', upid: UPID})
    const timedOut = failure('timeout', 'late')
    expect(expectErr(await verification.verifyAfterNodeLoss(db, nas, new Set(), UPID, timedOut))).to.equal(timedOut)
  })
})

describe("somebody else's backup of the same guest", () => {
  for (const [title, exitStatus, log, listed, adopted] of [
    ['is taken when it is on our storage', 'OK', COMPLETE, [OLD, NEW], true],
    ['is not taken when it failed', 'job errors', COMPLETE, [OLD, NEW], false],
    ['is not taken when it is on another storage', 'OK', COMPLETE, [OLD], false],
    ['is not taken when its log names no archive', 'OK', [COMPLETE[0]!], [OLD, NEW], false],
  ] as const) {
    it(title, async () => {
      const {backups, pve, tasks} = setUp()
      tasks.status.callsFake(() => okAsync({running: false, exitStatus, startedAt: new Date(0)}))
      tasks.log.callsFake(() => okAsync([...log]))
      backups.list.callsFake(() => okAsync([...listed]))
      const found = expectOk(await pve.service(BackupVerification).adopt(db, nas, UPID, {deadline: 1e9}))
      if (adopted) expect(found).to.include({adopted: true, volume: NEW.volume})
      else expect(found).to.equal(undefined)
    })
  }
})

describe('waiting for a backup', () => {
  const running = {running: true, startedAt: new Date(0)}
  const over = {running: false, exitStatus: 'OK', startedAt: new Date(0)}

  it('polls until the backup task has ended, despite connection errors', async () => {
    const {clock, pve, tasks} = setUp()
    tasks.status.callsFake(inTurn(running, away, failure('protocol-error', 'a page of a proxy'), running, over))
    const told: (string | undefined)[] = []
    const watch = pve.service(BackupWatch)
    const done = await watch.wait(UPID, 101, 'backup', {deadline: 1e9, onTask: (upid) => told.push(upid)})
    expect(expectOk(done).report).to.include({outcome: 'ok', upid: UPID})
    expect(tasks.status.callCount).to.equal(5)
    expect(clock.slept).to.have.length(5)
    expect(told).to.deep.equal([UPID, undefined])
  })

  it('a backup wait times out, and names the task', async () => {
    const {clock, pve, tasks} = setUp()
    tasks.status.callsFake(inTurn(running))
    const done = await pve.service(BackupWatch).wait(UPID, 101, 'backup', {deadline: 5000})
    expect(expectErr(done)).to.include({kind: 'timeout', upid: UPID})
    expect(clock.now()).to.equal(5000)
  })

  it('Ctrl-C ends a backup wait without another request', async () => {
    const {pve, tasks} = setUp()
    const done = await pve.service(BackupWatch).wait(UPID, 101, 'backup', {deadline: 5000, signal: AbortSignal.abort()})
    expect(expectErr(done)).to.include({kind: 'interrupted', upid: UPID})
    expect(tasks.status.callCount).to.equal(0)
  })

  it('an authentication failure ends a backup wait', async () => {
    const {pve, tasks} = setUp()
    tasks.status.callsFake(inTurn<never>(failure('permission', 'no')))
    const done = await pve.service(BackupWatch).wait(UPID, 101, 'backup', {deadline: 5000})
    expect(expectErr(done)).to.include({kind: 'permission', upid: UPID})
  })

  it('gives a task up only when its node has been offline for a minute', async () => {
    const {clock, cluster, pve, tasks} = setUp()
    const isNode = (status: string) =>
      okAsync({
        nodes: [
          {node: 'a', status},
          {node: 'b', status: 'offline'},
        ] as never,
        guests: [],
        storages: [],
      })
    tasks.status.callsFake(inTurn<never>(away))
    cluster.resources.callsFake(() => isNode(clock.now() < 20_000 ? 'online' : 'offline'))
    const done = await pve.service(BackupWatch).wait(UPID, 101, 'backup', {deadline: 1e9, pollIntervalMs: 1000})
    expect(expectErr(done)).to.include({kind: 'node-offline', upid: UPID})
    expect(clock.now()).to.equal(80_000)
  })

  it("reports the guest's progress, and a backup that is queued before it", async () => {
    const {pve, tasks} = setUp()
    tasks.status.callsFake(inTurn(running, running, running, over))
    const log = [
      ['INFO: trying to get global lock - waiting...'],
      ['INFO: got global lock', COMPLETE[0]!, 'INFO:  31% (1 GiB of 3 GiB) in 3s'],
      [],
    ]
    tasks.log.callsFake(inTurn<string[]>(...log))
    const steps: {text: string; fraction?: number}[] = []
    await pve
      .service(BackupWatch)
      .wait(UPID, 101, 'backup', {deadline: 1e9, pollIntervalMs: 1000, onStep: (step) => steps.push(step)})
    expect(steps[0]).to.deep.equal({text: 'backup: waiting for another backup on a'})
    expect(steps.slice(1)).to.deep.equal([{text: 'backup', fraction: 0.31}])
    expect(tasks.log.getCalls().map(({args}) => args[1])).to.deep.equal([0, 1, 4, undefined])
  })
})

describe('starting a backup', () => {
  const task = (id: number, state: TaskSummary['state'] = 'running'): TaskSummary => ({
    upid: `UPID:a:0000000${id}:00000001:6B01763${id}:vzdump:101:root@pam:`,
    node: 'a',
    type: 'vzdump',
    id: '101',
    user: 'root@pam',
    state,
    startedAt: '',
  })
  const send = async (pve: StubPve, wish: object, {guest = db, type = 'nfs'} = {}) =>
    (
      await pve
        .service(BackupSubmission)
        .send(guest, {...nas, type}, {mode: 'snapshot', ...wish}, new Set([task(1).upid]), {deadline: 1e9})
    ).map((sent) => sent?.upid)

  it('sends the options that suit the storage and the guest', async () => {
    for (const [wish, where, sent] of [
      [{compress: 'zstd', fleecing: 'lvm'}, {}, {compress: 'zstd', fleecing: 'lvm'}],
      [{compress: 'zstd'}, {type: 'pbs'}, {}],
      [{fleecing: 'lvm'}, {guest: {...db, type: 'lxc' as const}}, {}],
      [{remove: true}, {}, {remove: true}],
      [{remove: false}, {}, {'prune-backups': 'keep-all=1'}],
      [{remove: false, protected: true}, {}, {remove: false, protected: true}],
    ] as const) {
      const {backups, pve} = setUp()
      backups.run.callsFake(inTurn(UPID))
      expect(expectOk(await send(pve, wish, where))).to.equal(UPID)
      expect(backups.run.args).to.deep.equal([['a', {mode: 'snapshot', vmid: 101, storage: 'nas', ...sent}]])
    }
  })

  it('keeps older backups with another option if the login may not use the first', async () => {
    const {backups, pve} = setUp()
    backups.defaults.returns(okAsync({keep: 'keep-all=1'}))
    backups.run.callsFake(inTurn<string>(failure('permission', 'no'), UPID))
    expect(expectOk(await send(pve, {remove: false}))).to.equal(UPID)
    expect(backups.run.lastCall.args[1])
      .to.include({remove: false})
      .and.not.to.have.any.keys('prune-backups', 'protected')
    backups.run.resetHistory()
    backups.run.callsFake(inTurn<string>(failure('permission', 'no')))
    expect(expectErr(await send(pve, {remove: true})).kind).to.equal('permission')
    expect(backups.run.callCount).to.equal(1)
  })

  it('distinguishes the task of a lost response from earlier tasks', async () => {
    const {backups, clock, pve, tasks} = setUp()
    backups.run.callsFake(inTurn<string>(lost))
    tasks.list.callsFake(inTurn([task(1)], [task(1), task(2)]))
    expect(expectOk(await send(pve, {}))).to.equal(task(2).upid)
    expect(clock.slept).to.have.length(2)
    expect(backups.run.callCount).to.equal(1)
  })

  it('resends once if no task is found, and then reports an unknown outcome', async () => {
    const {backups, clock, pve, tasks} = setUp()
    backups.run.callsFake(inTurn<string>(lost))
    tasks.list.callsFake(inTurn([task(1)]))
    expect(expectErr(await send(pve, {})).kind).to.equal('outcome-unknown')
    expect([backups.run.callCount, clock.slept.length]).to.deep.equal([2, 6])
  })

  it('a backup is not requested again while the tasks cannot be listed', async () => {
    const {backups, pve, tasks} = setUp()
    backups.run.callsFake(inTurn<string>(lost))
    tasks.list.callsFake(inTurn<TaskSummary[]>(away))
    expect(expectErr(await send(pve, {})).kind).to.equal('outcome-unknown')
    expect(backups.run.callCount).to.equal(1)
  })

  it('yields to a concurrent backup that started first', async () => {
    const sameSecond = task(3).upid.replace('00000003', '00000002')
    for (const [listed, first, known = [task(1).upid]] of [
      [[task(3), task(2)], task(2).upid],
      [[task(3), task(4)], undefined],
      [[task(3), task(2, 'failed')], undefined],
      [[task(3, 'ok'), task(2)], undefined],
      [[task(3), task(1)], undefined],
      [[task(3), task(2)], task(2).upid, []],
      [[task(3), {...task(3), upid: sameSecond}], sameSecond],
    ] as [TaskSummary[], string | undefined, string[]?][]) {
      const {pve, tasks} = setUp()
      tasks.list.callsFake(inTurn(listed))
      expect(await pve.service(BackupSubmission).findEarlierTask(db, task(3).upid, new Set(known))).to.equal(first)
    }
  })
})

describe('pruning backups', () => {
  const plan: PrunePreview = {
    storage: 'nas',
    node: 'a',
    vmid: 101,
    type: 'qemu',
    keep: 'keep-last=1',
    removed: 1,
    backups: [
      {volume: NEW.volume, createdAt: '', mark: 'keep'},
      {volume: OLD.volume, createdAt: '', mark: 'remove'},
    ],
  }
  for (const [title, sent, listed, kind] of [
    ['is done when the storage is as planned', UPID, [NEW], undefined],
    ['is done when its answer was lost but the storage is as planned', lost, [NEW], undefined],
    ['fails when nothing was removed', UPID, [OLD, NEW], 'task-failed'],
    ['fails when a backup that was to stay is gone', UPID, [], 'task-failed'],
    ['fails when both is wrong', UPID, [OLD], 'task-failed'],
    ['is unknown when its answer was lost and nothing was removed', lost, [OLD, NEW], 'outcome-unknown'],
    ['fails when it is refused', failure('permission', 'no'), [OLD, NEW], 'permission'],
    ['fails when the storage cannot be read afterwards', UPID, away, 'unreachable'],
  ] as const) {
    it(title, async () => {
      const {backups, pve} = setUp()
      backups.prune.callsFake(inTurn<string>(sent))
      backups.list.callsFake(inTurn<BackupVolume[]>('kind' in listed ? listed : [...listed]))
      const done = await pve.service(BackupPruneService).prune(plan, {deadline: 1e9})
      expect(done.isErr() ? done.error.kind : undefined).to.equal(kind)
      expect(backups.prune.args).to.deep.equal([['a', 'nas', {keep: 'keep-last=1', vmid: 101, type: 'qemu'}]])
    })
  }

  it('pruning sends no request if nothing expires', async () => {
    const {backups, pve} = setUp()
    await pve.service(BackupPruneService).prune({...plan, removed: 0}, {deadline: 1e9})
    expect(backups.prune.callCount).to.equal(0)
  })

  describe('plans', () => {
    const entry = (day: number, mark: 'keep' | 'protected' | 'remove') => ({...volume(day), mark})
    const planFor = async (
      entries: ReturnType<typeof entry>[],
      {trustServer = false, now = Date.UTC(2026, 0, 5)} = {},
    ) => {
      const clock = new FakeClock(now)
      const pve = new StubPve(clock)
      const backups = pve.stub(BackupRepository)
      pve.stub(Inventory).resources.callsFake(() =>
        okAsync({
          nodes: [{node: 'a', status: 'online'}] as never,
          guests: [db],
          storages: [
            {storage: 'nas', node: 'a', available: true, shared: true, content: ['backup'], type: 'nfs'},
          ] as never,
        }),
      )
      backups.prunePlan.callsFake(inTurn(entries))
      backups.config.callsFake(inTurn('name: web'))
      pve.stub(GuestRepository).config.callsFake(inTurn({name: 'web'}))
      pve.stub(NodeRepository).timeZone.callsFake(inTurn('UTC'))
      backups.list.callsFake(inTurn(entries.map(({mark, ...row}) => ({...row, protected: mark === 'protected'}))))
      const planned = await pve.service(BackupPruneService).plan({places: {}, keep: {last: 1}, trustServer})
      return planned.match(
        (plans) => plans.map(({preview}) => preview.removed),
        ({details, kind}) => `${kind} ${String(details?.['reason'])}`,
      )
    }

    it('a prune plan trusts the server only if it agrees with the rules', async () => {
      expect(await planFor([entry(2, 'keep'), entry(1, 'remove')])).to.deep.equal([1])
      expect(await planFor([entry(3, 'protected'), entry(2, 'keep'), entry(1, 'remove')])).to.deep.equal([1])
      expect(await planFor([entry(2, 'remove'), entry(1, 'keep')])).to.equal('refused retention-differs')
      expect(await planFor([entry(2, 'remove'), entry(1, 'keep')], {trustServer: true})).to.deep.equal([1])
    })

    it('a prune is refused if a future-dated backup would displace another', async () => {
      const now = Date.UTC(2026, 0, 1, 12)
      expect(await planFor([entry(2, 'keep'), entry(1, 'remove')], {now})).to.equal('refused dated-in-future')
      expect(await planFor([entry(2, 'keep')], {now})).to.deep.equal([0])
      expect(await planFor([entry(2, 'keep'), entry(1, 'remove')], {now, trustServer: true})).to.deep.equal([1])
    })
  })
})

describe('deleting a backup', () => {
  const backup: Backup = {...backupFrom(OLD, {node: 'a', shared: true, storage: 'nas'})}
  const copy = {...backup, protected: true, safetyCopy: true} as const
  const kept = volume(1, {protected: true})
  const no = failure('permission', 'no')

  for (const [title, {asked = backup, listed, unprotect, answer}, end, sent] of [
    ['ends when it is gone', {listed: [[OLD], []]}, 'deleted', 1],
    ['fails while it is still there', {listed: [[OLD], [OLD]]}, 'task-failed', 1],
    ['is refused when somebody has protected it meanwhile', {listed: [[kept]]}, 'protected', 0],
    ['ends what protects a safety copy first', {asked: copy, listed: [[kept], []]}, 'deleted', 1],
    ['deletes nothing whose protection cannot be removed', {asked: copy, listed: [[kept]], unprotect: no}, no.kind, 0],
    ['deletes nothing that cannot be listed', {listed: [away]}, away.kind, 0],
    ['ends with the refusal of the server', {listed: [[OLD]], answer: no}, no.kind, 1],
    ['finds out what became of it when the answer is lost', {listed: [[OLD], []], answer: lost}, 'deleted', 1],
    ['does not claim that it is gone when the answer is lost', {listed: [[OLD], [OLD]], answer: lost}, lost.kind, 1],
    ['does not claim that it is gone when that cannot be seen', {listed: [[OLD], away], answer: lost}, lost.kind, 1],
  ] as [string, Deletion, string, number][]) {
    it(title, async () => {
      const {backups, pve} = setUp()
      backups.list.callsFake(inTurn(...listed))
      backups.facts.onFirstCall().returns(okAsync({protected: true} as never))
      backups.facts.returns(okAsync({protected: false} as never))
      backups.change.callsFake(inTurn<void>(unprotect ?? (undefined as never)))
      backups.delete.callsFake(inTurn<string | undefined>(answer ?? (undefined as never)))
      const done = await pve.service(BackupChangeService).delete(asked, {deadline: 0})
      expect(
        done.match(
          () => 'deleted',
          ({kind}) => kind,
        ),
      ).to.equal(end)
      expect(backups.delete.callCount).to.equal(sent)
    })
  }
})

interface Deletion {
  readonly asked?: Backup
  /** What the storage lists before and after. */
  readonly listed: (BackupVolume[] | Failure)[]
  readonly unprotect?: Failure
  readonly answer?: Failure
}

describe('a second backup of the same guest', () => {
  it('a duplicate backup is stopped, and its end is awaited', async () => {
    const {pve, tasks} = setUp()
    const submission = pve.service(BackupSubmission)
    await submission.cancel('nonsense', db, {deadline: 9})
    expect([tasks.stop.callCount, tasks.status.callCount]).to.deep.equal([0, 0])
    tasks.stop.callsFake(() => okAsync(undefined))
    let polls = 0
    tasks.status.callsFake(() => okAsync({running: ++polls < 3, exitStatus: 'stopped', startedAt: new Date(0)}))
    await submission.cancel(UPID, db, {deadline: 1e9})
    expect(tasks.stop.firstCall.args[0]).to.include({node: 'a', type: 'vzdump'})
    expect(polls).to.equal(3)
  })
})
