import {expect} from 'chai'
import {isBackupFault} from '../../../../src/domain/restore-test/blame.js'
import {taskFailure} from '../../../../src/services/task/causes.js'
import {plain} from '../../../helpers/cli/plain.js'

const failureOf = (exitStatus: string, ...log: string[]) => {
  const upid = 'UPID:pve1:00005A3F:000B574D:6B0178DD:qmigrate:100:root@pam!t1:'
  const report = {upid, outcome: 'failed', exitStatus, durationSeconds: 2} as const
  return taskFailure('migration of web', report, [...log, `TASK ERROR: ${exitStatus}`])
}

describe('the failure of a task', () => {
  it('a failed migration reports its first error, even before a long cleanup', () => {
    const failed = failureOf(
      'migration problems',
      '2026-11-21 10:46:58 ERROR: online migrate failure - broken pipe',
      ...Array.from({length: 12}, (_, index) => `drive-scsi${index}: Cancelling block job`),
      '2026-11-21 10:46:59 ERROR: migration finished with problems (duration 00:00:50)',
    )
    expect(failed.message).to.equal('migration of web failed: online migrate failure - broken pipe')
  })

  it('a task failure uses the exit status if that names the cause', () => {
    const failed = failureOf('VM is locked (backup)', 'qemu-img: error while writing: No space left on device')
    expect(failed).to.include({kind: 'locked', message: 'migration of web failed: VM is locked (backup)'})
    expect(failed.details).to.include({reason: 'guest-locked', durationSeconds: 2})
  })

  it('a task failure uses the cause from the log if the exit status is generic', () => {
    const failed = failureOf('migration aborted', "can't migrate local disk 'local:iso/x.iso': local cdrom image")
    expect(failed.message).to.equal(
      "migration of web failed: the VM uses an ISO image on a local storage (can't migrate local disk 'local:iso/x.iso': local cdrom image)",
    )
    expect(failed.kind).to.equal('task-failed')
    expect(failed.details).to.include({reason: 'local-cdrom', exitStatus: 'migration aborted'})
  })

  for (const cause of [
    "/*stdin*\\ : Decoding error (36) : Restored data doesn't match checksum",
    'gzip: stdin: unexpected end of file',
    'Error: error extracting archive - reading file "/data/.chunks/ab" failed: No such file or directory (os error 2)',
  ]) {
    it(`a failed restore quotes the first error of its log: ${cause}`, () => {
      const upid = 'UPID:pve1:00005A3F:000B574D:6B0178DD:vzrestore:100:root@pam:'
      const exitStatus = "unable to restore CT 100 - command 'lxc-usernsexec -m u:0 -- tar xpf - ' failed: exit code 2"
      const log = ['tar: Ignoring unknown extended header keyword', cause, 'tar: Unexpected EOF in archive']
      const failed = taskFailure('restore', {upid, outcome: 'failed', exitStatus, durationSeconds: 2}, log)
      expect(failed.message).to.equal(`restore failed: ${cause}`)
      expect(plain(failed.hint)).to.match(/^For the full log/)
    })
  }

  it("LVM's routine warning about overcommitment does not mean that the storage is full", () => {
    const warning = '  WARNING: You have not turned on protection against thin pools running out of space.'
    const unrelated = failureOf('it broke', warning)
    expect(unrelated.details).to.include({reason: 'task-failed'})
    expect(isBackupFault(unrelated)).to.equal(true)

    const full = failureOf('it broke', warning, '  WARNING: Thin pool pve-data-tpool is out of data space.')
    expect(full.details).to.include({reason: 'storage-full'})
  })

  it('an unrecognized task failure includes the last log lines', () => {
    const failed = failureOf('it broke', 'one', 'two')
    expect(failed.message).to.equal('migration of web failed: it broke')
    expect(failed.taskLog).to.deep.equal(['one', 'two', 'TASK ERROR: it broke'])
    expect(plain(failed.hint)).to.match(/^For the full log: homelab proxmox task log '?UPID:/)
  })
})
