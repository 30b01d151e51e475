import type {BackupJob} from './job.js'

/** A rule that routes notifications to targets. */
export interface Matcher {
  readonly mode: 'all' | 'any'
  readonly isInverted: boolean
  /** Each entry is one condition, e.g. `warning,error`. */
  readonly severities: readonly string[]
  /** Each entry is one condition, e.g. `exact:type=vzdump`. */
  readonly fields: readonly string[]
  readonly hasCalendar: boolean
  readonly targets: readonly string[]
}

/** The notification system of a cluster. Both lists are empty before Proxmox VE 8.1. */
export interface NotificationSetup {
  /** The enabled matchers. */
  readonly matchers: readonly Matcher[]
  /** The enabled targets, without mail targets that have no recipient. */
  readonly targets: ReadonlySet<string>
}

/** False for an empty address and for the installer's placeholder, `mail@example.invalid`. */
export function isRealAddress(address: string): boolean {
  return address !== '' && !address.endsWith('.invalid')
}

/** True if the job sends its own mail instead of using matchers. */
export function usesLegacyMail({mailTo = [], notificationMode = 'auto'}: BackupJob): boolean {
  return notificationMode === 'legacy-sendmail' || (notificationMode === 'auto' && mailTo.length > 0)
}

/**
 * True if a failure of the job on this node may be sent to someone. The API cannot tell whether it arrives.
 * The rules are those of the chapter "Notifications" in the Proxmox VE Administration Guide.
 */
export function reportsFailures(job: BackupJob, node: string, {matchers, targets}: NotificationSetup): boolean {
  if (usesLegacyMail(job)) return job.mailTo?.some(isRealAddress) === true
  const fields = new Map([
    ['type', 'vzdump'],
    ['hostname', node],
    ['job-id', job.id],
  ])
  return matchers.some((matcher) => matcher.targets.some((target) => targets.has(target)) && mayMatch(matcher, fields))
}

function mayMatch(matcher: Matcher, fields: ReadonlyMap<string, string>): boolean {
  const conditions = [
    ...matcher.severities.map((list) => listOf(list).includes('error')),
    ...matcher.fields.map((condition) => matchesField(condition, fields)),
    ...(matcher.hasCalendar ? [undefined] : []),
  ]
  // A condition that cannot be evaluated counts in favor of a notification.
  const results = conditions.map((result) => result ?? !matcher.isInverted)
  const matches = matcher.mode === 'any' && results.length > 0 ? results.includes(true) : !results.includes(false)
  return matches !== matcher.isInverted
}

/** Undefined for a regular expression, because one from a server could take forever. */
function matchesField(condition: string, fields: ReadonlyMap<string, string>): boolean | undefined {
  const [, name, values = ''] = /^exact:([^=]+)=(.*)$/.exec(condition) ?? []
  return name === undefined ? undefined : listOf(values).some((value) => value === fields.get(name))
}

function listOf(text: string): string[] {
  return text.split(',').map((item) => item.trim())
}
