/** Question 6: would anybody hear of a failure? */

import {compact} from '../compact.js'
import type {BackupJob} from '../job/job.js'
import {hasKnownMode, reportsFailures, usesLegacyMail, type NotificationSetup} from '../job/notifications.js'
import {homelab} from '../text/advice.js'
import {enabledJobs} from './coverage.js'
import type {AuditFacts, GuestFacts} from './facts.js'
import {warning, type Fault} from './finding.js'

const ROUTE_ERRORS =
  'Under Datacenter > Notifications, route errors to a target that reaches you. The default target needs an email address for root@pam.'

/** Without permission to read the matchers, only the job's own mode is judged. */
export function notificationFaults({guest}: GuestFacts, facts: AuditFacts): Fault[] {
  return compact(enabledJobs(guest, facts).map((job) => faultOf(job, guest.node, facts.notifications)))
}

function faultOf(job: BackupJob, node: string, setup: NotificationSetup | undefined): Fault | undefined {
  const notificationMode = 'notification-system'
  const systemReports = setup !== undefined && reportsFailures({...job, notificationMode}, node, setup) === true
  const remedyOr = (advice: string) =>
    systemReports ? {fix: () => homelab`proxmox job set ${job.id} --notification-mode ${notificationMode}`} : {advice}

  if (job.notificationMode === 'none') {
    const remedy = remedyOr(`Choose another notification mode for the job. ${ROUTE_ERRORS}`)
    return warning('no-notification', `job ${job.id} has its notifications turned off`, remedy)
  }

  if (!hasKnownMode(job)) return cannotTell(`job ${job.id} has the unknown notification mode "${job.notificationMode}"`)
  if (setup === undefined) return undefined

  const reports = reportsFailures(job, node, setup)
  if (reports === 'unknown') return cannotTell('a notification matcher has an unknown condition')
  if (reports) return undefined

  // Before Proxmox VE 8.1, a job can only send its own mail.
  const hasSystem = setup.matchers.length > 0 || setup.targets.size > 0
  if (job.notificationMode === notificationMode || (hasSystem && !usesLegacyMail(job))) {
    return warning('no-notification', 'a failed backup would send no notification', {advice: ROUTE_ERRORS})
  }

  const remedy = remedyOr('Add your email address to the job.')
  return warning('no-notification', `job ${job.id} sends its notifications by email, but has no recipient`, remedy)
}

function cannotTell(cause: string): Fault {
  return warning('no-notification', `cannot tell whether a failed backup would send a notification: ${cause}`, {
    advice: 'Check the setting in the web interface, or update homelab.',
  })
}
