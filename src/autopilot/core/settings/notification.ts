import {compact} from '../../../domain/compact.js'
import {dictionary} from '../../../domain/dictionary.js'
import {homelab, prose, type Advice} from '../../../domain/text/advice.js'
import {counted, shortList, trimmedLines} from '../../../domain/text/lines.js'
import {formatTimeWithZone} from '../../../domain/time/format.js'

/** The categories of problems, which decide the wording and the order of alerts. */
type Topic = 'backup' | 'channel' | 'finding' | 'health' | 'restore-test' | 'update'

/** Alert severities, highest first. `critical` is for outages and threats to data, and `info` for alerts that need no action. */
const SEVERITIES = ['critical', 'warning', 'info'] as const
export type Severity = (typeof SEVERITIES)[number]

/**
 * The last line of an alert, which suggests one `homelab` command and says what it is for. Create it with `nextStep`.
 */
export type NextStep = Advice

interface EventKind {
  /** The default severity of alerts with this event. */
  readonly severity: Severity
  readonly title: string
  /**
   * The category of the problem that this notification event reports or resolves. Absent for one-time announcements.
   */
  readonly topic?: Topic
}

/** The events that cause notifications. */
export const EVENTS = {
  backup_success: {severity: 'info', title: 'backed up', topic: 'backup'},
  backup_failed: {severity: 'warning', title: 'backup failed', topic: 'backup'},
  backup_stale: {severity: 'critical', title: 'no recent backup', topic: 'backup'},
  backup_notice: {severity: 'warning', title: 'please review', topic: 'backup'},
  copies_kept: {severity: 'warning', title: 'old backups not deleted', topic: 'backup'},
  update_available: {severity: 'info', title: 'update available'},
  update_success: {severity: 'info', title: 'updated', topic: 'update'},
  update_failed: {severity: 'warning', title: 'update failed', topic: 'update'},
  reboot_required: {severity: 'warning', title: 'needs a reboot', topic: 'update'},
  image_mismatch: {severity: 'warning', title: 'names another image', topic: 'update'},
  rollback_executed: {severity: 'warning', title: 'rolled back'},
  service_down: {severity: 'critical', title: 'down', topic: 'health'},
  check_failed: {severity: 'warning', title: 'cannot be checked', topic: 'health'},
  service_recovered: {severity: 'info', title: 'recovered', topic: 'health'},
  external_access_failed: {severity: 'critical', title: 'not reachable from outside', topic: 'health'},
  certificate_expiring: {severity: 'warning', title: 'needs renewal', topic: 'health'},
  disk_space_warning: {severity: 'warning', title: 'almost full', topic: 'health'},
  quorum_lost: {severity: 'critical', title: 'lost', topic: 'health'},
  node_down: {severity: 'critical', title: 'down', topic: 'health'},
  file_not_used: {severity: 'warning', title: 'changes not applied', topic: 'health'},
  /** This event has no default alert title, because each problem that `homelab doctor` finds has its own title. */
  cluster_problem: {severity: 'warning', title: '', topic: 'finding'},
  channel_failed: {severity: 'warning', title: 'delivery failed', topic: 'channel'},
  restore_test_success: {severity: 'info', title: 'restore tested', topic: 'restore-test'},
  restore_test_failed: {severity: 'critical', title: 'restore test failed', topic: 'restore-test'},
  restore_test_overdue: {severity: 'warning', title: 'backups not tested', topic: 'restore-test'},
  summary: {severity: 'info', title: ''},
} as const satisfies Readonly<Record<string, EventKind>>

/** The warning for a config file without a notification channel. */
export const NO_CHANNEL = prose`no alerts are sent, because the config file has no notification channel. To add one: ${homelab`autopilot add alert`}`

export type NotificationEvent = keyof typeof EVENTS
export type GoodNewsEvent = {
  [Event in NotificationEvent]: (typeof EVENTS)[Event]['severity'] extends 'info' ? Event : never
}[NotificationEvent]
export type ProblemEvent = Exclude<NotificationEvent, GoodNewsEvent>
export const EVENT_NAMES = Object.keys(EVENTS) as NotificationEvent[]

export function kindOfEvent(event: NotificationEvent): EventKind {
  return EVENTS[event]
}

/**
 * True for the events that a channel with `on: failure` receives: all problems, and the message that a service is back
 * up.
 */
export function isFailureEvent(event: NotificationEvent): boolean {
  return EVENTS[event].severity !== 'info' || event === 'service_recovered'
}

/** Named groups of events. A notification channel can subscribe to a whole group in its `on` setting. */
export const EVENT_GROUPS = dictionary<readonly NotificationEvent[]>({
  all: EVENT_NAMES,
  failure: EVENT_NAMES.filter((event) => isFailureEvent(event)),
  success: EVENT_NAMES.filter((event) => !isFailureEvent(event)),
})

/**
 * What a notification says about a problem: it has begun (`begins`), is resolved (`ends`),
 * or keeps coming back (`unstable`).
 */
export type Phase = 'begins' | 'ends' | 'unstable'

/** One alert for one notification channel. Webhooks, commands and plugins receive these fields as JSON. */
export interface Notification {
  /** The notification's ID. It stays the same in every delivery attempt, so that receivers can ignore duplicates. */
  readonly id: string
  readonly event: NotificationEvent
  readonly severity: Severity
  /** The service, node or other subject of the alert. */
  readonly service: string
  /** The complete body of the alert with its line breaks, including the next step. */
  readonly text: string
  /** The command suggestion from the last line of the alert's `text`, if there is one. */
  readonly nextStep?: string
  /**
   * A custom title for the alert, used instead of the default title for its event. Use `notificationTitle` to get the complete
   * title.
   */
  readonly title?: string
  /** Creation time in ms since 1970. */
  readonly createdAt: number
  /**
   * Whether the problem has begun, continues or has ended. Absent for one-time announcements, such as available
   * updates.
   */
  readonly phase?: Phase
  /**
   * The cause of the problem. Notifications are merged into one message if their `phase`, `event` and `cause` all
   * match.
   */
  readonly cause?: string
}

/** The message that a notification channel sends. A message combines one or more notifications. */
export interface Message {
  readonly id: string
  readonly title: string
  readonly text: string
  /**
   * The highest severity among the notifications in this message. Notification channels derive the message priority
   * from it.
   */
  readonly severity: Severity
  /** True if the message reports a problem or a recovery from one, as opposed to routine news. */
  readonly problem: boolean
  readonly notifications: readonly Notification[]
  /** Link to the dashboard page of the service, or to the overview. */
  readonly url?: string
}

/** Returns the highest of the severities, or `info` for an empty list. */
export function highestSeverity(severities: readonly Severity[]): Severity {
  return SEVERITIES.find((severity) => severities.includes(severity)) ?? 'info'
}

/** Groups notifications by their cause, such as all backups that failed because the same disk was full. */
export function byCause<N extends Notification>(notifications: readonly N[]): N[][] {
  const groups = Map.groupBy(notifications, ({cause, event, id, phase}) =>
    cause === undefined ? id : `${phase} ${event} ${cause}`,
  )
  // The steps of a run end in any order.
  return [...groups.values()].map((group) => group.sort((a, b) => a.service.localeCompare(b.service, 'en')))
}

/** The titles of the alerts about lost data, by the code of their finding. */
export const DATA_LOSS_TITLES = {
  'files-corrupted': 'files may be corrupted',
  'files-lost': 'files deleted or overwritten',
  'rows-lost': 'database lost data',
}

/** Separates the paragraphs of a digest: first its overview, then one for each cause. */
export const DIGEST_SEPARATOR = '\n\n'
const MAX_IN_OVERVIEW = 50

/**
 * Combines notifications into one message. If they have different causes, the message is a digest. It starts with what
 * is most urgent, because a channel may cut off the end.
 */
export function messageOf(
  id: string,
  notifications: readonly Notification[],
  timeText: (time: number) => string = formatTimeWithZone,
): Message {
  const severity = highestSeverity(notifications.map((notification) => notification.severity))
  const problem = notifications.some(({event}) => isFailureEvent(event))
  const urgentFirst = notifications.toSorted((a, b) => rankOf(a) - rankOf(b))
  const groups = byCause(urgentFirst)
  const [lead = []] = groups
  const isDigest = groups.length > 1
  const entry = (group: readonly Notification[]): string =>
    `${timeText(group[0]?.createdAt ?? 0)} ${notificationTitle(group)}: ${textOf(group).replaceAll(/\n+/g, '\n')}`
  const title = isDigest
    ? `${notificationTitle(lead)}, and ${counted(groups.length - 1, 'other alert')}`
    : notificationTitle(lead)
  const text = isDigest ? [overviewOf(urgentFirst), ...groups.map(entry)].join(DIGEST_SEPARATOR) : textOf(lead)
  return {id, title: visible(title), text: visible(text), severity, problem, notifications}
}

/** Sorts lost data first, and then by severity. Within a severity, a threat to data comes before an outage. */
function rankOf({event, severity, title = ''}: Notification): number {
  if (Object.values(DATA_LOSS_TITLES).includes(title)) return -1

  const {topic} = kindOfEvent(event)
  return SEVERITIES.indexOf(severity) * 2 + (topic === 'backup' || topic === 'restore-test' ? 0 : 1)
}

/** Returns one line for each kind of alert, such as `down: git, wiki`. */
function overviewOf(notifications: readonly Notification[]): string {
  const lines = [...Map.groupBy(notifications, (notification) => stateOf(notification))].map(([state, alike]) => {
    const names = shortList([...new Set(alike.map(({service}) => service))], MAX_IN_OVERVIEW)
    return [state, names].filter(Boolean).join(': ')
  })
  return lines.join('\n')
}

function stateOf({event, phase, title}: Notification): string {
  return phase === 'unstable' ? 'unstable' : (title ?? EVENTS[event].title)
}

/** Replaces control characters, invisible formatting characters and lone surrogates with spaces. Line breaks are kept. */
const visible = (text: string): string => text.replaceAll(/(?!\n)[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu, ' ')

/** Returns the complete title of notifications with the same cause, such as `db and 2 others: backup failed`. */
export function notificationTitle(group: readonly Notification[]): string {
  const [first] = group
  if (first === undefined) return ''

  const names = group.length === 1 ? first.service : `${first.service} and ${counted(group.length - 1, 'other')}`
  return [names, stateOf(first)].filter(Boolean).join(': ')
}

const MAX_NAMED = 20

/** Joins names with commas. A long list is cut off, and ends with the number of omitted names. */
export function nameList(names: readonly string[]): string {
  return shortList(names, MAX_NAMED)
}

/**
 * Returns the message body for notifications with the same cause. It consists of the lines that they have in common,
 * the names of the affected services, and the first suggested command.
 */
function textOf(group: readonly Notification[]): string {
  const [first, ...others] = group
  if (first === undefined || others.length === 0) return first?.text ?? ''

  const shared = trimmedLines(first.text).filter(
    (line) => line !== first.nextStep && others.every(({text}) => text.includes(line)),
  )
  const affected = `Affected: ${nameList(group.map(({service}) => service))}`
  return compact([...shared, affected, first.nextStep]).join('\n')
}

/** Returns how long an unstable service must keep its state to count as stable again. Both times are in ms. */
export function quietPeriodMs(cooldownMs: number): number {
  return cooldownMs / 4
}
