import {DAY_MS} from '../time/duration.js'
import type {BackupTest} from './result.js'

/** The part of a test that the audit needs. */
export type RecordedTest = Pick<
  BackupTest,
  'backup' | 'failedUnits' | 'keptAs' | 'name' | 'reason' | 'result' | 'testedAt' | 'type' | 'vmid'
>

/** The tests of one cluster's guests on this machine, whichever command ran them. */
export interface TestRecord {
  /** Saves the cluster's ID, so that the tests from its other addresses are listed too, even offline. */
  setCluster(id: string): void
  /** Saves a test unless it is of an upload, and deletes outdated ones. Returns a warning if it could not be saved. */
  add(test: BackupTest): string | undefined
  /** Returns the tests without their screenshots, latest first. */
  list(): BackupTest[]
  /** Returns the path of a test's PNG file, if it has one. */
  screenshotFile(test: RecordedTest): string | undefined
}

interface DatedTest {
  readonly result: string
  readonly reason?: string
  readonly testedAt: string
  readonly backup?: {readonly time: string}
}

/**
 * Returns the test that all outputs show for a guest: that of the newest tested backup. A failure stays until the same
 * or a later backup passes. A skipped test is returned only if there is no other.
 * @param recorded the tests of one guest, latest first
 */
export function currentTest<T extends DatedTest>(recorded: readonly T[]): T | undefined {
  const tests = recorded.filter((test) => !isFailedCopy(test))
  const conclusive = conclusiveTest(tests)
  if (conclusive?.result === 'failed') return conclusive
  return newestBackupFirst(tests).find(({result}) => result !== 'skipped') ?? tests[0]
}

/**
 * Returns the test of the newest backup that has passed or failed.
 * @param tests the tests of one guest, latest first
 */
export function conclusiveTest<T extends DatedTest>(tests: readonly T[]): T | undefined {
  return newestBackupFirst(tests).find(({result}) => result !== 'skipped' && result !== 'unconfirmed')
}

/**
 * Returns the latest of the passed tests whose backup has not failed a test since.
 * @param tests the tests of one guest or service, latest first
 */
export function lastValidPass<T extends DatedTest>(
  tests: readonly T[],
  hasPassed: (test: T) => boolean,
  backupOf: (test: T) => string | undefined,
): T | undefined {
  const failed = new Set<string | undefined>()
  for (const test of tests) {
    if (test.result === 'failed') failed.add(backupOf(test))
    if (hasPassed(test) && !failed.has(backupOf(test))) return test
  }

  return undefined
}

/**
 * Returns the test of the newest backup that booted and listed its failed units.
 * @param tests the tests of one guest, latest first
 */
export function testWithUnits<T extends RecordedTest>(tests: readonly T[]): T | undefined {
  return newestBackupFirst(tests).find(({failedUnits, result}) => result === 'booted' && failedUnits !== undefined)
}

/** Returns the `currentTest` of each VMID. */
export function currentTests<T extends RecordedTest>(tests: readonly T[]): T[] {
  return [...Map.groupBy(tests, ({vmid}) => vmid).values()].flatMap((own) => currentTest(own) ?? [])
}

/**
 * True if a test has restored all data of a backup within the last day, and no test of it has failed since.
 * @param tests latest first
 */
export function hasRecentFullTest(tests: readonly BackupTest[], volume: string, nowMs: number): boolean {
  const latest = tests
    .filter(({backup, result}) => backup?.volume === volume && result !== 'skipped')
    .find(({restore, result}) => restore === 'full' || result === 'failed')
  return latest !== undefined && latest.result !== 'failed' && Math.abs(nowMs - Date.parse(latest.testedAt)) <= DAY_MS
}

/** Begins the reason of a record that comes from a real restore. Stored records have only this wording to say so. */
export const RESTORE_FAILED = 'a restore failed: '

/** True if a failure was recorded by a real restore, not by a test. */
export function isFailedRestore({reason}: Pick<RecordedTest, 'reason'>): boolean {
  return reason.startsWith(RESTORE_FAILED)
}

/** Begins the reason of a record that comes from a copy, which has found the archive incomplete or corrupt. */
export const COPY_FAILED = 'a copy failed: '

/** True if a failure was recorded by a copy. It concerns only that archive, so a new backup needs no test to end it. */
export function isFailedCopy({reason = ''}: Pick<DatedTest, 'reason'>): boolean {
  return reason.startsWith(COPY_FAILED)
}

/**
 * Says why a guest's backup is in doubt, or returns undefined: it has failed its last conclusive test, or the
 * verification of its backup server.
 * @param tests latest first
 */
export function doubtAboutBackup(
  {verified, volume}: {readonly volume: string; readonly verified?: boolean | undefined},
  tests: readonly RecordedTest[],
): string | undefined {
  const test = conclusiveTest(tests.filter(({backup}) => backup?.volume === volume))
  if (test?.result === 'failed') {
    return isFailedRestore(test) || isFailedCopy(test) ? test.reason : `it failed its test: ${test.reason}`
  }

  return verified === false ? 'it failed the verification of its backup server' : undefined
}

/** Says how to get rid of a failed test. Later snapshots on a backup server reuse a lost chunk until a verification fails. */
export function repairAdvice(isOnBackupServer: boolean): string {
  return isOnBackupServer
    ? 'First verify the snapshots on the backup server, also those already verified, because new backups reuse damaged data. Then back up and test again'
    : 'Fix the cause, then back up and test again'
}

function newestBackupFirst<T extends DatedTest>(tests: readonly T[]): T[] {
  // A backup with a date in the future must not outrank all later ones.
  const timeOf = ({backup, testedAt}: T): number => Math.min(Date.parse(backup?.time ?? testedAt), Date.parse(testedAt))
  return tests.toSorted((a, b) => timeOf(b) - timeOf(a))
}

/** True if a backup of the guest that is not newer than this one has booted. The name guards against a reused VMID. */
export function hasBootedBefore(
  tests: readonly RecordedTest[],
  {backup, name, type, vmid}: Pick<BackupTest, 'backup' | 'name' | 'type' | 'vmid'>,
): boolean {
  if (backup?.uploaded) return false
  return tests
    .filter((test) => test.vmid === vmid && test.type === type && test.name === (name ?? test.name))
    .some((test) => test.result === 'booted' && backup && test.backup && test.backup.time <= backup.time)
}
