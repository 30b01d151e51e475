/** Question 6: would anybody hear of a failure? */
import {reportsFailures, usesLegacyMail} from '../job/notifications.js'
import {enabledJobs} from './coverage.js'
import type {AuditFacts, GuestFacts} from './facts.js'
import {changeJob, warning, type Fault} from './finding.js'

export function notificationFaults({guest}: GuestFacts, facts: AuditFacts): Fault[] {
  const {notifications} = facts
  if (notifications === undefined) return []
  const silent = enabledJobs(guest, facts).filter((job) => !reportsFailures(job, guest.node, notifications))
  // Before Proxmox VE 8.1, a job can only send its own mail.
  const hasSystem = notifications.matchers.length > 0 || notifications.targets.size > 0
  return silent.map((job) => {
    if (job.notificationMode === 'notification-system' || (hasSystem && !usesLegacyMail(job))) {
      return warning('no-notification', 'a failed backup would send no notification', {
        advice:
          'Under Datacenter > Notifications, route errors to a target that reaches you. The default target needs an email address for root@pam.',
      })
    }

    const notificationMode = 'notification-system'
    const remedy = reportsFailures({...job, notificationMode}, guest.node, notifications)
      ? {fix: changeJob(job, '--notification-mode', notificationMode)}
      : {advice: 'Add your email address to the job.'}
    return warning('no-notification', `job ${job.id} sends its notifications by email, but has no recipient`, remedy)
  })
}
