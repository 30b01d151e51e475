import type {BackupTest} from '../../../src/domain/restore-test/result.js'
import {backup, hoursAgo} from './audit-facts.js'

/** The result of a test. By default, the newest backup of the guest in `auditFacts` booted an hour ago. */
export function backupTest(changes: Partial<BackupTest> = {}): BackupTest {
  return {
    vmid: 100,
    name: 'web',
    type: 'qemu',
    result: 'booted',
    reason: 'the guest agent answers',
    testedAt: hoursAgo(1),
    backup: backup(),
    node: 'pve1',
    restore: 'full',
    restoreSeconds: 94,
    bootSeconds: 21,
    leftOut: [],
    removed: [],
    warnings: [],
    ...changes,
  }
}
