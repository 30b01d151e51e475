import {isDamageInLog} from '../backup/damage.js'
import {hasTaskEnded, type Failure} from '../failure.js'
import {wasKilled} from '../task/killed.js'

/**
 * Failure kinds caused by credentials, the cluster or this machine. If a restore test fails with one of these, that
 * says nothing about the backup.
 */
export const ENVIRONMENT_FAILURES: ReadonlySet<unknown> = new Set<Failure['kind']>([
  'authentication',
  'certificate-changed',
  'certificate-untrusted',
  'command-not-found',
  'config-invalid',
  'interrupted',
  'locked',
  'no-capacity',
  'no-quorum',
  'node-offline',
  'not-supported',
  'outcome-unknown',
  'permission',
  'protocol-error',
  'terminated',
  'timeout',
  'unreachable',
  'vmid-conflict',
])

/**
 * Matches the errors of a node that lacks memory, space, a bridge, an ISO image or a CPU feature, refuses the VMID, or
 * has a storage that is slow or unavailable.
 */
const NODE_FAULT =
  /cannot allocate memory|out of memory|hugepage|no space left|(?<!thin pools running )out of space|bridge '.*' does not exist|:iso\/.* does not exist|KVM virtualisation configured|vcpus allowed per VM|host doesn't support requested features|of the next-id range|guest ID \d+ was used before|-locked command timed out|got lock timeout|(?:could not|unable to) activate storage|storage '.*' is not online/i

/**
 * True if a failed restore, start or check is evidence against the backup. A refused request is not, because only
 * tasks read the backup's data.
 */
export function isBackupFault(failed: Failure): boolean {
  const {kind, message, taskLog = []} = failed
  if (wasKilled(failed) && !isDamageInLog(failed)) return false
  if (kind === 'check-failed') return true
  if (!hasTaskEnded(failed) || ENVIRONMENT_FAILURES.has(kind)) return false
  return !NODE_FAULT.test([message, ...taskLog].join('\n'))
}

/** A stopped task or a lost storage also cuts the stream short, which the decompressor reports like damage. */
const CUT_OFF =
  /interrupted by signal|received interrupt|is not online|connection (?:refused|reset|closed)|timed out|no route to host|host is down|stale file handle|input\/output error|permission denied/i

/**
 * True if a restore task failed on the backup's data. This is stricter than `isBackupFault`, because a real restore can
 * also fail on the user's settings or on the guest that it overwrites.
 */
export function isUnreadableBackup(failed: Failure): boolean {
  const text = [failed.message, ...(failed.taskLog ?? [])].join('\n')
  return isBackupFault(failed) && isDamageInLog(failed) && !CUT_OFF.test(text)
}
