import {prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {UnreadData} from '../core/drivers/destination.js'
import type {BackupTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {DEFAULT_CYCLE_DAYS} from './catalog/read-back.js'
import {reportFindings, scopeOf} from './findings.js'

/** Warns, once for a destination, if `read_back` keeps its backups unverified for longer than the default would. */
export function reviewUnreadData(autopilot: Autopilot, target: BackupTarget, unread: UnreadData | undefined): void {
  const {catalog, settings} = autopilot
  const {isPrimary, name} = target.destination
  const isSlow = unread !== undefined && (unread.cycleDays ?? Infinity) > DEFAULT_CYCLE_DAYS
  const scope = {...scopeOf(target, ['slow-read-back']), service: ALL_SERVICES}
  if (!isSlow) return reportFindings(autopilot, scope, [])

  // The advice names the service, so it must be one of the config file, and have a backup to verify.
  const isConfigured = settings.services.some((service) => service.name === target.service.name)
  if (!isConfigured || catalog.replicas(target).length === 0) return

  const subject = isPrimary ? 'the backups' : `the copies in ${name}`
  const period = unread.cycleDays === undefined ? ', because read_back is 0' : ` for up to ${unread.cycleDays} days`
  const draft: FindingDraft = {
    code: 'slow-read-back',
    subject: '',
    severity: 'warning',
    message: `${subject} may use earlier data of the repository that was never read, and stay unverified${period}`,
    advice: prose`Raise read_back in the config file, or read the data once. ${unread.advice}`,
  }
  reportFindings(autopilot, scope, [draft])
}

/** Returns the warning for the result of a backup or copy that is unverified because of its repository's earlier data. */
export function unreadWarnings({catalog}: Autopilot, target: BackupTarget): string[] {
  const {isPrimary, name} = target.destination
  const {unread} = catalog.scan(target) ?? {}
  return unread === undefined ? [] : [`unverified${isPrimary ? '' : ` in ${name}`}: ${unread}`]
}
