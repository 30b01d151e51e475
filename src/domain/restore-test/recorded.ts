import type {Backup} from '../backup/backup.js'
import type {BackupTest, TestResult} from './result.js'

/** The part of a test that this machine keeps for the audit. */
export interface RecordedTest extends Pick<BackupTest, 'name' | 'reason' | 'testedAt' | 'type' | 'vmid'> {
  readonly result: Exclude<TestResult, 'skipped'>
  readonly backup: Pick<Backup, 'time' | 'volume'>
}
