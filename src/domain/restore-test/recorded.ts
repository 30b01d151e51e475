import type {Backup} from '../backup/backup.js'
import type {BackupTest, TestResult} from './result.js'

/** The part of a test that this machine keeps for the audit. */
export interface RecordedTest extends Pick<BackupTest, 'name' | 'reason' | 'testedAt' | 'type' | 'vmid'> {
  readonly result: Exclude<TestResult, 'skipped'>
  readonly backup: Pick<Backup, 'time' | 'volume'>
}

/** True if a backup of the guest that is not newer than this one has booted. The name guards against a reused VMID. */
export function hasBootedBefore(
  tests: readonly RecordedTest[],
  {backup, name, type, vmid}: Pick<BackupTest, 'backup' | 'name' | 'type' | 'vmid'>,
): boolean {
  return tests
    .filter((test) => test.vmid === vmid && test.type === type && test.name === (name ?? test.name))
    .some((test) => test.result === 'booted' && backup !== undefined && test.backup.time <= backup.time)
}
