import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {groupBy} from '../../../../domain/group-by.js'
import {joinProse, type Prose} from '../../../../domain/text/advice.js'
import {ALL_SERVICES} from '../../../backup/catalog/findings.js'
import {findingAlert} from '../../../backup/finding-alerts.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {splitProse} from '../../../core/prose-lines.js'
import {serviceInName} from '../../../core/settings/monitored.js'
import {
  byCause,
  highestSeverity,
  kindOfEvent,
  messageOf,
  notificationTitle,
  TOPICS,
  type Notification,
  type Severity,
} from '../../../core/settings/notification.js'
import {CLUSTER_EXPORT} from '../../../core/settings/target.js'
import type {StoredFinding} from '../../../core/state/catalog-records.js'
import type {StoredNotification, AlertSubject} from '../../../core/state/messages.js'
import {isIntendedOutage} from '../../../monitoring/stops.js'
import type {OpenFinding} from '../components/findings.js'

/** The start of the key under which the outbox records the alert of a finding. */
const FINDING_KEY = 'backup #'
const MAX_SENT = 200
const MINUTE_MS = 60_000

/** One entry of the alerts page. It stands for all alerts with the same cause. */
export interface AlertCard {
  readonly title: string
  readonly text: Prose
  readonly severity: Severity
  /** The configured service that the alert is about, if it is about only one. */
  readonly service: string | undefined
  /** When the problem began, or when a past message was queued, in ms since 1970. */
  readonly time: number
  /** The titles of the open alerts that follow from this one. */
  readonly effects: readonly string[]
  /** The state of the newest message at each channel, such as `sent to phone`. */
  readonly deliveries: readonly string[]
}

export interface Alerts {
  readonly open: readonly AlertCard[]
  /** The open findings that no card in `open` explains. */
  readonly findings: readonly OpenFinding[]
  /** Alerts that have ended or were acknowledged, newest first. */
  readonly resolved: readonly AlertCard[]
  /** Messages that are never open, such as the weekly summary, newest first. */
  readonly announcements: readonly AlertCard[]
}

/** An open problem. `id` is the key of its `AlertSubject`. */
interface OpenAlert extends Notification {
  /** The keys of the problems that would explain this one, if they are open. */
  readonly causedBy: readonly string[]
  /** The lines of `text` that may have commands. */
  readonly advice: readonly Prose[]
}

/**
 * Sorts the recorded alerts into open and resolved ones. Sends no requests.
 * @param findings the open findings of the configured services
 */
export function alertsOf(autopilot: Autopilot, findings: readonly OpenFinding[]): Alerts {
  const {catalog, state} = autopilot
  const subjects = TOPICS.flatMap((topic) => state.messages.open(topic))
    .filter(({key}) => !key.startsWith(FINDING_KEY))
    .filter(({key, name}) => key.startsWith('finding ') || !isRemovedService(autopilot, name))
    .filter((subject) => !isIntendedOutage(state, subject))
  const problems = subjects.map((subject) => problemAlert(subject))

  // A finding keeps its own card and buttons, unless it only repeats another alert, or no service shows it.
  const listed = new Set(findings.map(({finding}) => finding.id))
  const recorded = catalog.openFindings()
  const isExplained = ({causedBy}: OpenAlert): boolean => problems.some(({id}) => causedBy.includes(id))
  const ofFindings = recorded.flatMap((finding) => {
    const alert = alertOfFinding(autopilot, finding)
    return (listed.has(finding.id) ? isExplained(alert) : isAboutCluster(finding)) ? [alert] : []
  })
  const open = [...problems, ...ofFindings]

  const openKeys = new Set([...open.map(({id}) => id), ...recorded.map((finding) => keyOf(finding))])
  const messages = [...state.messages.waiting(0).toReversed(), ...state.messages.sent(MAX_SENT)]
  return {
    open: openCards(autopilot, open),
    findings: findings.filter(({finding}) => !open.some(({id}) => id === keyOf(finding))),
    resolved: pastCards(autopilot, lastMessages(messages, openKeys)),
    announcements: pastCards(
      autopilot,
      messages.filter(({subject}) => subject === undefined),
    ),
  }
}

const keyOf = ({id}: Pick<StoredFinding, 'id'>): string => FINDING_KEY + id

function isAboutCluster({audit, guestDisk, service}: StoredFinding): boolean {
  return service === CLUSTER_EXPORT || (service === ALL_SERVICES && (audit ?? guestDisk) !== undefined)
}

/** Returns the service in a name such as `photos@usb` or `nas (disk1)`. */
const serviceOf = (name: string): string | undefined => serviceInName(name)?.split('@')[0]

/** True if an alert can never end, because its service has left the config file. */
function isRemovedService({settings}: Autopilot, name: string): boolean {
  const service = serviceOf(name)
  return (
    service !== undefined && service !== CLUSTER_EXPORT && !settings.services.some((known) => known.name === service)
  )
}

function problemAlert({key, name, turns}: AlertSubject): OpenAlert {
  const current = turns.slice(turns.findLastIndex(({event}) => kindOfEvent(event).isEnd) + 1)
  const [first, latest] = [current[0]!, current.at(-1)!]
  const {causes = [], event, nextStep: step, text, title} = latest
  const nextStep = step?.toString()
  const impacts = compact(current.map(({effect}) => effect))
  return {
    id: key,
    event,
    severity: highestSeverity(current.map((turn) => turn.severity ?? kindOfEvent(turn.event).severity)),
    service: name,
    text: [...new Set([text, ...impacts, nextStep])].filter(Boolean).join('\n'),
    createdAt: first.since ?? first.at,
    causedBy: causes,
    advice: [step ?? ''],
    // Two health checks can fail with the same text for different reasons.
    ...defined({nextStep, title, cause: key.startsWith('health ') ? undefined : text}),
  }
}

function alertOfFinding(autopilot: Autopilot, finding: StoredFinding): OpenAlert {
  const {body, event, name, nextStep, outage = [], severity, title} = findingAlert(autopilot, finding)
  const text = joinProse([body, nextStep], '\n')
  const outages = [outage].flat().map((down) => `health ${down}`)
  const causes = [finding.code === 'backup-too-old' ? `backup ${name}` : [], outages]
  return {
    id: keyOf(finding),
    event,
    severity: severity ?? kindOfEvent(event).severity,
    service: name,
    text: String(text),
    advice: splitProse(text, '\n'),
    createdAt: finding.openedAt,
    causedBy: causes.flat(),
    ...defined({nextStep: String(nextStep), title}),
  }
}

function openCards(autopilot: Autopilot, alerts: readonly OpenAlert[]): AlertCard[] {
  const {settings, state} = autopilot
  const byKey = new Map(alerts.map((alert) => [alert.id, alert]))
  const rootOf = (alert: OpenAlert): OpenAlert => {
    // An outage is always a root, which rules out cycles.
    const [cause] = alert.id.startsWith('health ') ? [] : compact(alert.causedBy.map((key) => byKey.get(key)))
    return cause === undefined ? alert : rootOf(cause)
  }

  const roots = alerts.filter((alert) => rootOf(alert) === alert)
  return byCause(roots).map((group) => {
    const effects = alerts.filter((alert) => !group.includes(alert) && group.includes(rootOf(alert)))
    const messages = settings.channels.map(({name}) => state.messages.about(group[0]!.id, name))
    const deliveries = compact(messages.map(({sent, waiting}) => waiting ?? sent))
    return {
      ...cardOf(autopilot, group, deliveries, group[0]!.advice),
      severity: highestSeverity([...group, ...effects].map(({severity}) => severity)),
      effects: effects.map((effect) => notificationTitle([effect])),
    }
  })
}

/**
 * Returns the messages that stand for resolved alerts: each one that reports an end, and the last one about an alert
 * that was closed without a message, for example by `ack`.
 * @param messages newest first
 */
function lastMessages(messages: readonly StoredNotification[], openKeys: ReadonlySet<string>): StoredNotification[] {
  return messages.flatMap((message) => {
    const {id, nextStep: _, phase, subject, text, ...rest} = message
    if (phase === 'ends') return [message]

    const isLast = messages.find((newest) => newest.subject === subject)?.id === id
    if (subject === undefined || openKeys.has(subject) || !isLast) return []
    // Only the first line says what happened. The rest is advice that no longer applies.
    return [{...rest, id, text: text.split('\n')[0] ?? ''}]
  })
}

/** Merges the messages that were queued together for one cause, across services and channels. */
function pastCards(autopilot: Autopilot, messages: readonly StoredNotification[]): AlertCard[] {
  const groups = groupBy(messages, ({cause, createdAt, event, service, text}) =>
    JSON.stringify([Math.floor(createdAt / MINUTE_MS), event, cause ?? [service, text]]),
  )

  return [...groups.values()].map((group) => {
    const byService = new Map(group.map((message) => [message.service, message]))
    return cardOf(autopilot, [...byService.values()], group)
  })
}

function cardOf(
  {settings}: Autopilot,
  group: readonly Notification[],
  messages: readonly StoredNotification[],
  advice: readonly Prose[] = [],
): AlertCard {
  const {severity, text, title} = messageOf('', group)
  const lines = text.split('\n').map((line) => advice.find((known) => String(known) === line) ?? line)
  const names = new Set(group.map(({service}) => serviceOf(service)))
  const deliveries = messages.map(
    ({channel, sentAt}) => `${sentAt === undefined ? 'waiting for' : 'sent to'} ${channel}`,
  )
  return {
    title,
    text: joinProse(lines, '\n'),
    severity,
    service: names.size === 1 ? settings.services.find(({name}) => names.has(name))?.name : undefined,
    time: Math.min(...group.map(({createdAt}) => createdAt)),
    effects: [],
    deliveries: [...new Set(deliveries)],
  }
}
