/** Presents the backup audit as findings of `doctor`. */

import {UNKNOWN_CODES, type AuditCode} from '../audit/codes.js'
import {NOTIFICATIONS_CHECK, type SkippedCheck} from '../audit/facts.js'
import type {AuditReport} from '../audit/report.js'
import {defined} from '../defined.js'
import {failure} from '../failure.js'
import {sentences} from '../text/advice.js'
import {notChecked, type Diagnosis} from './finding.js'

export type AuditCheck = 'backups' | 'jobs'

/**
 * Returns the findings that belong to one check. A guest that could not be audited makes both checks incomplete.
 */
export function auditFindings(
  check: AuditCheck,
  {findings, skipped}: Pick<AuditReport, 'findings' | 'skipped'>,
): Diagnosis[] {
  const found = findings.flatMap(({advice, code, fix, reason, severity, subject}): Diagnosis[] => {
    if (UNKNOWN_CODES.has(code)) return [notChecked(check, failure('unexpected', reason), subject)]
    if (checkOf(code) !== check) return []

    // The server's error follows the colon. It is printed on its own line.
    const [message = reason, ...cause] = reason.split(': ')
    const evidence = sentences(cause.join(': '), advice) || undefined
    return [{code, severity, subject: subject || check, message, ...defined({evidence, fix})}]
  })
  return check === 'backups' ? [...found, ...skippedFindings(skipped)] : found
}

function checkOf(code: AuditCode): AuditCheck {
  return code.startsWith('job-') || code.startsWith('run-') || code === 'backup-failed' ? 'jobs' : 'backups'
}

/** Leaves out failed requests for jobs, tasks and storages, because the guests that depend on them have findings. */
function skippedFindings(skipped: readonly SkippedCheck[]): Diagnosis[] {
  const found: Diagnosis[] = []
  const notifications = skipped.find(({check}) => check === NOTIFICATIONS_CHECK)
  const missing = new Set(skipped.filter((entry) => entry !== notifications).flatMap(({privileges = []}) => privileges))
  if (missing.size > 0) found.push(notChecked('backups', failure('permission', `needs ${[...missing].join(', ')}`)))
  if (notifications !== undefined) {
    const cause = failure(notifications.privileges ? 'permission' : 'unexpected', notifications.reason)
    found.push({...notChecked('backup notifications', cause), code: 'no-notification'})
  }

  return found
}
