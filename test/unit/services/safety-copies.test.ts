import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'

import type {Backup} from '../../../src/domain/backup/backup.js'
import {failure} from '../../../src/domain/failure.js'
import type {Guest} from '../../../src/domain/guest.js'
import {BackupChangeService} from '../../../src/services/backup/change.js'
import {BackupRunService} from '../../../src/services/backup/run.js'
import {SafetyCopies} from '../../../src/services/backup/safety-copy.js'
import {StubPve} from '../../helpers/stub-pve.js'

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

describe('safety copies of restores', () => {
  it('no safety copy is left on a storage without notes, where it would pass for the newest backup', async () => {
    const {changes, make} = setUp()
    changes.setNotes.callsFake(() => errAsync(failure('unexpected', 'volume notes are not supported')))
    const failed = (await make())._unsafeUnwrapErr()
    expect(failed.message).to.contain('nothing was restored').and.to.contain('volume notes are not supported')
    expect(failed.hint).to.contain('--no-safety-copy')
    expect(changes.delete.firstCall.args[0]).to.include({volume, protected: false})
  })

  it("a safety copy does not change the notes of a user's concurrent backup", async () => {
    const {changes, make} = setUp(true)
    expect((await make())._unsafeUnwrap()).to.include({volume})
    sinon.assert.notCalled(changes.setNotes)
  })
})
