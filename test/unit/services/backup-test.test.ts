import {expect} from 'chai'
import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../src/domain/failure.js'
import {isBackupFault} from '../../../src/domain/restore-test/blame.js'
import type {Claim} from '../../../src/domain/restore-test/claim.js'
import {containerOverrides} from '../../../src/domain/restore-test/isolation.js'
import {reservedVmids} from '../../../src/domain/restore-test/rules.js'
import {GuestRepository} from '../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../src/repositories/node/tasks.js'
import {BackupAuditService} from '../../../src/services/audit/audit.js'
import {TestCleanupService} from '../../../src/services/backup-test/cleanup.js'
import {SubjectService} from '../../../src/services/backup-test/subjects.js'
import {Trial} from '../../../src/services/backup-test/trial.js'
import {TestVmidService} from '../../../src/services/backup-test/vmids.js'
import {DeleteService} from '../../../src/services/guest/delete.js'
import {GuestService} from '../../../src/services/lookup/guests.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {TaskService} from '../../../src/services/task/tasks.js'
import {auditFacts, backup, WEB} from '../../helpers/backup/audit-facts.js'
import {plain} from '../../helpers/cli/plain.js'
import {StubPve} from '../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const taskFailure = (line: string) =>
  failure('task-failed', 'failed', {taskLog: [line], details: {exitStatus: 'failed'}})

describe('the steps of a backup test', () => {
  it('a test guest never gets a VMID that has backups or appears in a job', () => {
    const facts = {guests: [{vmid: 1}], backups: [{vmid: 2}], jobs: [{vmids: [3], exclude: [4]}]}
    expect([...reservedVmids(facts as never)]).to.deep.equal([1, 2, 3, 4])
  })

  it('a guest without a backup points to those of an earlier guest with its VMID', async () => {
    const pve = new StubPve()
    pve.stub(GuestService).select.returns(okAsync([WEB]))
    pve.stub(BackupAuditService).collect.returns(okAsync(auditFacts({backups: [], foreign: [backup()]})))
    const found = await new SubjectService(pve).find({names: [], selectors: [], all: true})
    expect(plain(expectErr(expectOk(found).subjects[0]!.backup).hint)).to.contain(backup().volume)
  })

  it('a test container is disconnected, and does not wait for DHCP', () => {
    expect(containerOverrides({net0: 'name=eth0,hwaddr=BC:24:11:00:00:01,ip=dhcp,ip6=auto,link_down=0'})).to.deep.equal(
      {
        cmode: 'shell',
        net0: 'name=eth0,ip=manual,ip6=manual,link_down=1',
      },
    )
  })

  it('a backup is not blamed for a full node', () => {
    const lines = ['premature end', 'No space left on device', 'Cannot allocate memory']
    expect(lines.map((line) => isBackupFault(taskFailure(line)))).to.deep.equal([true, false, false])
  })

  it('a backup is not blamed for a slow or missing storage', () => {
    const lines = [
      "cfs-lock 'storage-nas' error: 'storage-nas'-locked command timed out - aborting",
      "could not activate storage 'tank', zfs error: cannot import 'tank': no such pool available",
    ]
    expect(lines.map((line) => isBackupFault(taskFailure(line)))).to.deep.equal([false, false])
  })

  it('the cleanup deletes a guest only if its tags or its restore task match the claim', async () => {
    const claim: Claim = {run: 'r1', vmid: 900_001, type: 'qemu', node: 'a', user: 'ann@pve', claimedMs: 0}
    const task = {
      upid: 'ours',
      type: 'qmrestore',
      id: '900001',
      user: 'ann@pve!cli',
      startedAt: '1970-01-01T00:00:01Z',
      state: 'failed',
    }
    const scsi0 = 'lvm:vm-900001-disk-0'
    for (const [config, tasks, isDeleted] of [
      [{scsi0, tags: 'homelab-test;run-r1'}, [], true],
      [{}, [task], true],
      [{scsi0, tags: 'homelab-test;run-r2'}, [task], false],
      [{scsi0}, [task], false],
      [{}, [{...task, user: 'bob@pve'}], false],
      [{}, [{...task, startedAt: '1970-01-02T00:00:00Z'}], false],
      [{}, [{...task, type: 'qmcreate'}, task], false],
    ] as const) {
      const pve = new StubPve()
      pve.stub(TaskRepository).list.returns(okAsync(tasks as never))
      pve.stub(Inventory).isFree.returns(okAsync(false))
      pve.stub(GuestRepository).config.returns(okAsync(config))
      const deletion = pve.stub(DeleteService).plan.returns(okAsync({apply: () => okAsync({})} as never))
      pve.stub(DeleteService).unreferenced.resolves(ok([]))
      await new TestCleanupService(pve).remove(claim, {deadline: 0})
      expect(deletion.called, JSON.stringify([config, tasks])).to.equal(isDeleted)
    }
  })

  it('a stale claim neither stops nor deletes the restore of a later run with the same VMID', async () => {
    const claim: Claim = {run: 'r1', vmid: 900_000, type: 'qemu', node: 'a', user: 'ann@pve', claimedMs: 0}
    const startedAt = '1970-01-01T00:00:01Z'
    const later = {upid: 'later', type: 'qmrestore', id: '900000', user: 'ann@pve', startedAt, state: 'running'}
    for (const upid of ['ours', undefined]) {
      const pve = new StubPve()
      pve.stub(TaskRepository).list.returns(okAsync([later] as never))
      pve.stub(Inventory).isFree.returns(okAsync(false))
      pve.stub(GuestRepository).config.returns(okAsync({}))
      const {planStop, wait} = pve.stub(TaskService)
      wait.returns(okAsync({} as never))
      const deletion = pve.stub(DeleteService).plan
      expect(await new TestCleanupService(pve).remove({...claim, upid}, {deadline: 0})).to.deep.equal(ok(false))
      expect([planStop.called, deletion.called]).to.deep.equal([false, false])
    }
  })

  it('a test guest gets the lowest VMID without a guest or disks, or any if reuse is forbidden', async () => {
    const pve = new StubPve()
    const {checkNewVmid} = pve.stub(Inventory)
    checkNewVmid.callsFake((vmid) => (vmid === 901 ? errAsync(failure('vmid-conflict', 'exists')) : okAsync()))
    pve.stub(DeleteService).unreferenced.callsFake(async ({vmid}) => ok(vmid === 902 ? [{volume: 'nas:disk'}] : []))
    const reserve = () => new TestVmidService(pve).reserve({first: 900, last: 999}, 'a', new Set([900]))
    expect(await reserve()).to.deep.equal(ok(903))

    const retired = failure('refused', 'used before', {details: {reason: 'vmid-used-before'}})
    checkNewVmid.callsFake((vmid) => (vmid === 910 ? okAsync() : errAsync(retired)))
    expect(await reserve()).to.deep.equal(ok(910))
  })

  it('a live restore ends after the boot and says so, unless its task fails first', async () => {
    async function runLive(damage?: Failure) {
      const pve = new StubPve()
      pve.stub(GuestRepository).status.returns(okAsync('running'))
      let endTask: (failed: Failure) => void
      const task = new Promise<Failure>((resolve) => (endTask = resolve))
      function restore({signal}: {signal: AbortSignal}) {
        signal.addEventListener('abort', () => endTask(failure('interrupted', 'interrupted')))
        return ResultAsync.fromSafePromise(task).andThen((failed) => err(failed))
      }

      async function watch() {
        if (damage) endTask(damage)
        return {evidence: ok('guest agent answers'), consoleText: ''}
      }

      const testGuests = {
        addInitOptions: () => okAsync(),
        isolate: () => okAsync({removed: [], warnings: []}),
        start: okAsync,
        screenshot: () => err(failure('permission', 'no')),
        failedUnits: async () => [],
        watch,
      }
      const plan = {prepared: {request: {live: true}, plan: {saved: {values: {}}}}, tightStorages: [], restore}
      const options = {checks: [], bootTimeoutMs: 0, waitOptions: {deadline: 0}, onIsolated() {}}
      const trial = new Trial(pve, testGuests as never, plan as never, {type: 'qemu'} as never, options)
      return [(await trial.run()).result, trial.observed.restore]
    }

    expect(await runLive()).to.deep.equal(['booted', 'live'])
    expect(await runLive(taskFailure('wrong checksum'))).to.deep.equal(['failed', 'live'])
  })
})
