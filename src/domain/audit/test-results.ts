/** Applies the results of backup tests to the audit. */

import {parseBackupVolume} from '../backup/backup.js'
import {
  conclusiveTest,
  currentTest,
  isFailedCopy,
  isFailedRestore,
  repairAdvice,
  testWithUnits,
  type RecordedTest,
} from '../restore-test/recorded.js'
import {failedUnitsWarning} from '../restore-test/units.js'
import {homelab, prose} from '../text/advice.js'
import {timeOf, type AuditFacts, type GuestFacts} from './facts.js'
import {backUpNow, problem, warning, type Fault} from './finding.js'
import {lifetimeOf} from './lifetime.js'

export interface LastTest extends Pick<RecordedTest, 'reason' | 'testedAt'> {
  readonly result: Exclude<RecordedTest['result'], 'skipped'>
  readonly backup: NonNullable<RecordedTest['backup']>
  /** The time since the test. */
  readonly ageSeconds: number
}

/**
 * Returns the guest's `currentTest`, but no skipped one, and none of an earlier guest with the same VMID.
 * @param tests the tests of all guests, latest first
 */
export function lastTestOf(
  subject: GuestFacts,
  facts: AuditFacts,
  tests: readonly RecordedTest[],
): LastTest | undefined {
  const last = currentTest(tests.filter((test) => isOwn(test, subject, facts)))
  if (last?.backup === undefined || last.result === 'skipped') return undefined

  const {backup, reason, result, testedAt} = last
  const ageSeconds = Math.max(0, Math.round((facts.nowMs - Date.parse(testedAt)) / 1000))
  return {result, reason, testedAt, ageSeconds, backup: {time: backup.time, volume: backup.volume}}
}

/**
 * Reports a failed test or unit until a later test is clean. A newer backup alone may have the same fault.
 * @param tests the tests of all guests, latest first
 */
export function testFaults(subject: GuestFacts, facts: AuditFacts, tests: readonly RecordedTest[]): Fault[] {
  const own = tests.filter((test) => isOwn(test, subject, facts))
  return [...failedCopyFaults(subject, own), ...failedTestFaults(currentTest(own)), ...unitFaults(testWithUnits(own))]
}

/** One fault per unit and without a volume, so that an ignore rule covers this unit in all backups, and no other unit. */
function unitFaults(test: RecordedTest | undefined): Fault[] {
  const advice =
    'Check the unit in the original guest. If it only needs the network, ignore this finding. Otherwise fix it, then back up and test again.'
  return (test?.failedUnits ?? []).map((unit) => warning('unit-failed', failedUnitsWarning([unit]), {advice}))
}

function failedCopyFaults({backups: [newest]}: GuestFacts, tests: readonly RecordedTest[]): Fault[] {
  const test = conclusiveTest(tests.filter(({backup}) => backup?.volume === newest?.volume))
  if (newest === undefined || test === undefined || !isFailedCopy(test)) return []

  const {storage, volume} = newest
  const remedy = {advice: `Check the disks of ${storage}.`, fix: backUpNow(storage), volume}
  return [problem('backup-damaged', `the newest backup on ${storage} is damaged: ${test.reason}`, remedy)]
}

function failedTestFaults(test: RecordedTest | undefined): Fault[] {
  if (test?.result !== 'failed' || test.backup === undefined) return []

  const advice = repairAdvice(parseBackupVolume(test.backup.volume)?.server === true)
  const reason = isFailedRestore(test)
    ? `${test.reason}; no later backup has passed a test`
    : `a backup failed its test, and no later one has passed: ${test.reason}`
  return [
    problem('test-failed', reason, {
      advice: prose`${advice} with "${homelab`proxmox backup test`}".`,
      volume: test.backup.volume,
    }),
  ]
}

function isOwn(test: RecordedTest, {backups, config, foreign, guest}: GuestFacts, facts: AuditFacts): boolean {
  const {backup} = test
  if (backup === undefined || test.vmid !== guest.vmid || test.type !== guest.type) return false
  if (foreign.some(({volume}) => volume === backup.volume)) return false
  if (backups.some(({volume}) => volume === backup.volume)) return true

  // The backup has been pruned, so only its time and the guest's name identify its owner.
  const {createdMs, deletedMs} = lifetimeOf(guest, config, facts)
  return test.name === guest.name && timeOf(backup) >= Math.max(createdMs, deletedMs)
}
