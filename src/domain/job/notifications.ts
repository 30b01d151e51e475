import {NOTIFICATION_MODES, type BackupJob} from './job.js'
import {
  allOf,
  anyOf,
  matchExpression,
  matchRegex,
  not,
  type Match,
  type NotificationFields,
} from './matcher-expression.js'

/** A rule that routes notifications to targets. */
export interface Matcher {
  /** JSON text that replaces the mode and all conditions. */
  readonly expression?: string | undefined
  /** `all` or `any`. */
  readonly mode: string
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

/** False for a notification mode of a newer release. */
export function hasKnownMode({notificationMode = 'auto'}: BackupJob): boolean {
  return NOTIFICATION_MODES.some((mode) => mode === notificationMode)
}

/**
 * True if a failure of the job on this node may be sent to someone, and `unknown` if that depends on a setting that is
 * not understood. The API cannot tell whether it arrives.
 * The rules are those of the chapter "Notifications" in the Proxmox VE Administration Guide.
 */
export function reportsFailures(
  job: BackupJob,
  node: string,
  {matchers, targets}: NotificationSetup,
): 'unknown' | boolean {
  if (!hasKnownMode(job)) return 'unknown'
  if (job.notificationMode === 'none') return false
  if (usesLegacyMail(job)) return job.mailTo?.some(isRealAddress) === true

  const fields = new Map([
    ['type', 'vzdump'],
    ['hostname', node],
    ['job-id', job.id],
  ])
  const matches = matchers
    .filter((matcher) => matcher.targets.some((target) => targets.has(target)))
    .map((matcher) => matchOf(matcher, fields))
  // A schedule counts in favor of a notification.
  if (matches.includes(true) || matches.includes('maybe')) return true
  return matches.includes('unknown') ? 'unknown' : false
}

function matchOf(matcher: Matcher, fields: NotificationFields): Match {
  if (matcher.expression !== undefined) return matchExpression(matcher.expression, fields)
  if (matcher.mode !== 'all' && matcher.mode !== 'any') return 'unknown'

  const conditions: Match[] = [
    ...matcher.severities.map((list) => listOf(list).includes('error')),
    ...matcher.fields.map((condition) => matchField(condition, fields)),
    ...(matcher.hasCalendar ? ['maybe' as const] : []),
  ]
  const match = matcher.mode === 'any' && conditions.length > 0 ? anyOf(conditions) : allOf(conditions)
  return matcher.isInverted ? not(match) : match
}

function matchField(condition: string, fields: NotificationFields): Match {
  const [, kind, name, wanted = ''] = /^(exact|regex):([^=]+)=(.*)$/.exec(condition) ?? []
  if (name === undefined) return 'unknown'

  const value = fields.get(name)
  return kind === 'regex' ? matchRegex(wanted, value) : listOf(wanted).some((listed) => listed === value)
}

function listOf(text: string): string[] {
  return text.split(',').map((item) => item.trim())
}
