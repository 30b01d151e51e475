import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Backup} from '../../../../src/domain/backup/backup.js'
import {failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {NodeStorageRepository} from '../../../../src/repositories/storage/node-storages.js'
import {BackupChangeService} from '../../../../src/services/backup/change.js'
import {BackupStorages} from '../../../../src/services/backup/choose-storage.js'
import {BackupRunService} from '../../../../src/services/backup/run.js'
import {SafetyCopies} from '../../../../src/services/backup/safety-copy.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const db: Guest = {vmid: 101, name: 'db', type: 'qemu', node: 'a', status: 'stopped', template: false, tags: []}
const restored: Backup = {
  volume: 'x:backup/vzdump-qemu-101-2026_01_02-03_04_05.vma.zst',
  vmid: 101,
  type: 'qemu',
  protected: false,
  time: '2026-01-02T03:04:05Z',
  storage: 'x',
  node: 'a',
  shared: true,
}
const volume = 'x:backup/vzdump-qemu-101-2026_01_03-03_04_05.vma.zst'
const task = {upid: 'UPID:a:', outcome: 'ok', exitStatus: 'OK', durationSeconds: 1} as const

function setUp(adopted?: true) {
  const pve = new StubPve()
  const runs = pve.stub(BackupRunService)
  const changes = pve.stub(BackupChangeService)
  const made = {vmid: 101, type: 'qemu', node: 'a', storage: 'x', volume, time: '2026-01-03T03:04:05Z', task} as const
  runs.run.resolves(ok({...made, ...(adopted && {adopted})}))
  changes.setNotes.callsFake((backup) => okAsync({...backup, changed: false}))
  changes.protect.callsFake((backup) => okAsync({...backup, protected: false, changed: true}))
  changes.delete.callsFake((backup) => okAsync({...backup, deleted: true as const}))
  return {changes, make: () => pve.service(SafetyCopies).make(db, restored, {deadline: 0})}
}

describe('the place of a safety copy with 300 bytes of data', () => {
  const backup = {...restored, storage: 'pbs', volume: 'pbs:backup/vm/101/2026-01-02T03:04:05Z'}

  it("counts today's data, although the archive is smaller", async () => {
    const pve = new StubPve()
      .with(NodeStorageRepository, {
        list: () => okAsync([{storage: 'thin', usedBytes: 300}]),
        volumes: () => okAsync([]),
      })
      .with(BackupStorages, {writable: () => okAsync([{storage: 'local', freeBytes: 200, totalBytes: 1000}])})
    const restore = {backup: {...restored, storage: 'nas', sizeBytes: 1}, request: {} as never}
    const placed = await pve.service(SafetyCopies).place(db, {scsi0: 'thin:vm-101-disk-0,size=1G'}, restore)
    expect(expectOk(placed).storage).to.equal('nas')
  })

  for (const [title, freeBytes, recorded, expected] of [
    ['leaves a tenth free', 400, [], 'local'],
    ['does not take the last tenth', 399, [], 'refused'],
    ['is the backup server after a full test', 0, [{hours: 23}], 'pbs'],
    ['needs a recent test', 0, [{hours: 25}], 'refused'],
    ['needs more than a live test', 0, [{hours: 1, restore: 'live'}], 'refused'],
    ['needs a test of that backup', 0, [{hours: 1, backup: restored}], 'refused'],
    ['heeds a later failure', 0, [{hours: 1, restore: 'live', result: 'failed'}, {hours: 2}], 'refused'],
  ] as const) {
    it(title, async () => {
      const pve = new StubPve()
      const storages = pve.stub(NodeStorageRepository)
      storages.list.returns(okAsync([{storage: 'thin', usedBytes: 300}] as never))
      storages.volumes.returns(okAsync([]))
      pve.stub(BackupStorages).writable.returns(okAsync([{storage: 'local', freeBytes, totalBytes: 1000}] as never))
      const tests = recorded.map(({hours, ...test}) => ({
        backup,
        result: 'booted',
        restore: 'full',
        testedAt: new Date(pve.clock.now() - hours * 3_600_000).toISOString(),
        ...test,
      }))
      const config = {scsi0: 'thin:vm-101-disk-0,size=1G'}
      const placed = await pve
        .service(SafetyCopies)
        .place(db, config, {backup, request: {testRecord: {list: () => tests}} as never})
      expect(placed.isOk() ? placed.value.storage : placed.error.kind).to.equal(expected)
    })
  }
})

describe('safety copies of restores', () => {
  it('no safety copy is left on a storage without notes, where it would pass for the newest backup', async () => {
    const {changes, make} = setUp()
    changes.setNotes.callsFake(() => errAsync(failure('unexpected', 'volume notes are not supported')))
    const failed = expectErr(await make())
    expect(failed.message).to.contain('nothing was restored').and.to.contain('volume notes are not supported')
    expect(plain(failed.hint)).to.contain('--no-safety-copy')
    expect(changes.delete.firstCall.args[0]).to.include({volume, protected: false})
  })

  it("a safety copy does not change the notes of a user's concurrent backup", async () => {
    const {changes, make} = setUp(true)
    expect(expectOk(await make())).to.include({volume})
    sinon.assert.notCalled(changes.setNotes)
  })
})
