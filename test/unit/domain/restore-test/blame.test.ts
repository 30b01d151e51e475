import {expect} from 'chai'
import {failure} from '../../../../src/domain/failure.js'
import {isUnreadableBackup} from '../../../../src/domain/restore-test/blame.js'

describe('the blame for a failed restore', () => {
  const short = 'vma: restore failed - short vma extent'
  for (const [isBlamed, ...taskLog] of [
    [true, short],
    [true, 'Error: unable to load chunk - No such file or directory (os error 2)'],
    [false, short, 'No space left on device'],
    [false, short, 'interrupted by signal'],
    [false, 'download of chunk failed: connection reset'],
    [false, "only root can set 'usb0' config"],
  ] as const) {
    it(`the backup is ${isBlamed ? '' : 'not '}blamed for: ${taskLog.join('; ')}`, () => {
      const failed = failure('task-failed', 'failed', {taskLog, details: {exitStatus: 'exit code 2'}})
      expect(isUnreadableBackup(failed)).to.equal(isBlamed)
    })
  }
})
