/** Applies the results of `backup test` to the audit. */
import type {RecordedTest} from '../restore-test/recorded.js'
import {timeOf, type AuditFacts, type GuestFacts} from './facts.js'
import {problem, type Fault} from './finding.js'
import {lifetimeOf} from './lifetime.js'
import {storagesInUse} from './survival.js'

export interface LastTest extends Pick<RecordedTest, 'backup' | 'reason' | 'result' | 'testedAt'> {
  /** The time since the test. */
  readonly ageSeconds: number
}

/**
 * Returns the guest's latest test, but none of an earlier guest with the same VMID.
 * @param tests the tests of all guests, latest first
 */
export function lastTestOf(
  subject: GuestFacts,
  facts: AuditFacts,
  tests: readonly RecordedTest[],
): LastTest | undefined {
  const last = tests.find((test) => isOwn(test, subject, facts))
  if (last === undefined) return undefined
  const {backup, reason, result, testedAt} = last
  const ageSeconds = Math.max(0, Math.round((facts.nowMs - Date.parse(testedAt)) / 1000))
  return {result, reason, testedAt, ageSeconds, backup}
}

/**
 * Reports each storage whose newest backup of the guest failed its latest test.
 * @param tests the tests of all guests, latest first
 */
export function testFaults(subject: GuestFacts, facts: AuditFacts, tests: readonly RecordedTest[]): Fault[] {
  return storagesInUse(subject, facts).flatMap((storage) => {
    const newest = subject.backups.find((backup) => backup.storage === storage)
    const test = tests.find(({backup}) => backup.volume === newest?.volume)
    if (test?.result !== 'failed') return []
    return problem('test-failed', `the newest backup on ${storage} failed its test: ${test.reason}`, {
      advice: 'Fix the cause, back up again, and run "homelab proxmox backup test".',
    })
  })
}

function isOwn(test: RecordedTest, {backups, config, foreign, guest}: GuestFacts, facts: AuditFacts): boolean {
  if (test.vmid !== guest.vmid || test.type !== guest.type) return false
  if (foreign.some(({volume}) => volume === test.backup.volume)) return false
  if (backups.some(({volume}) => volume === test.backup.volume)) return true
  // The backup has been pruned, so only its time and the guest's name identify its owner.
  const {createdMs, deletedMs} = lifetimeOf(guest, config, facts)
  return test.name === guest.name && timeOf(test.backup) >= Math.max(createdMs, deletedMs)
}
