import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {joinProse, type Prose} from '../../../../domain/text/advice.js'
import {firstLineOf} from '../../../../domain/text/lines.js'
import {zonedTimeFormatter} from '../../../../domain/time/format.js'
import {countsAsProblem} from '../../../backup/catalog/findings.js'
import {BACKUP_PROBLEMS, needsAttention} from '../../../backup/catalog/status.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {splitProse} from '../../../core/prose-lines.js'
import {
  byCause,
  highestSeverity,
  messageOf,
  notificationTitle,
  nameList,
  type Notification,
  type Severity,
} from '../../../core/settings/notification.js'
import {allClear, sharedCause} from '../../../notifications/due.js'
import {Outbox, type Delivered} from '../../../notifications/outbox.js'
import {rootOf} from '../../../problems/causes.js'
import {flappingServices} from '../../../problems/flapping.js'
import {severityOf, type Problem} from '../../../problems/problem.js'
import {isTask} from '../../../problems/subject.js'
import type {OpenFinding} from '../components/findings.js'
import type {ServiceRow} from './facts.js'

const MAX_PAST = 200
const MINUTE_MS = 60_000

/** One entry of the alerts page. It stands for all alerts with the same cause. */
export interface AlertCard {
  readonly title: string
  readonly text: Prose
  readonly severity: Severity
  /** The configured service that the alert is about, if it is about only one. */
  readonly service: string | undefined
  /** When the problem began or ended, or when a message was queued, in ms since 1970. Absent if that is not known. */
  readonly time?: number
  /** The titles of the open alerts that follow from this one. */
  readonly effects: readonly string[]
  /** The state of the newest message at each channel, such as `sent to phone`, or `muted`. */
  readonly deliveries: readonly string[]
}

export interface Alerts {
  readonly open: readonly AlertCard[]
  /** The open findings that no card in `open` explains. */
  readonly findings: readonly OpenFinding[]
  /** Problems that have ended or were acknowledged, newest first. */
  readonly resolved: readonly AlertCard[]
  /** Messages that are never open, such as the weekly summary, newest first. */
  readonly announcements: readonly AlertCard[]
}

/** A problem or an announcement, in the form in which messages are composed. */
interface Entry extends Notification {
  readonly configured: string | undefined
  /** The lines of `text` that may have commands. */
  readonly advice: readonly Prose[]
  readonly deliveries: readonly string[]
}

/**
 * Returns the open problems of the ledger and its history. Sends no requests.
 * @param findings the open findings of the services
 */
export function alertsOf(
  autopilot: Autopilot,
  services: readonly ServiceRow[],
  findings: readonly OpenFinding[],
): Alerts {
  const {ledger, settings, timing} = autopilot
  const outbox = autopilot.part(Outbox)
  const announced = [...outbox.waiting().toReversed(), ...outbox.sent(MAX_PAST)].filter(
    ({recipient, thread}) => !thread && !recipient,
  )

  // A finding has a card with buttons, which also stands for its consequences. It loses that card to another cause.
  const all = ledger.open()
  const listed = findings.flatMap((card) => [card, ...(card.merged ?? [])])
  const hasOwnCard = (problem: Problem): boolean => listed.some(({finding}) => isOfFinding(problem, finding))
  const open = all.filter((problem) => !hasOwnCard(rootOf(problem, all)))
  // As in the channels, an unstable service has had no all-clear yet.
  const unstable = flappingServices(ledger, settings.cooldownMs, timing.now())
    .filter(({service}) => services.some(({isUnstable, name}) => isUnstable && name === service))
    .map(({last: {closed: _, ...last}, text}): Problem => ({...last, title: 'unstable', text}))
  const past = [...ledger.endedByStop(), ...ledger.history(MAX_PAST)]
    .filter(({id}) => !unstable.some((problem) => problem.id === id))
    .sort((a, b) => b.closed!.at - a.closed!.at)
  return {
    open: [...openCards(autopilot, [...open, ...unstable]), ...evidenceCards(services, [...all, ...unstable])],
    findings: findings.filter(({finding}) => !open.some((problem) => isOfFinding(problem, finding))),
    resolved: pastCards(
      autopilot,
      past.map((problem) => closedEntry(autopilot, problem)),
    ),
    announcements: pastCards(
      autopilot,
      announced.map((sent) => ({...sent, configured: sent.service, advice: [], deliveries: [deliveryText(sent)]})),
    ),
  }
}

const isOfFinding = ({subject}: Problem, {id}: {readonly id: string}): boolean =>
  subject.kind === 'finding' && subject.key === id

const deliveryText = ({channel, sentAt}: Delivered): string =>
  `${sentAt === undefined ? 'waiting for' : 'sent to'} ${channel}`

/** Returns what is the same for an open and a closed problem. */
function entryBase(autopilot: Autopilot, problem: Problem) {
  const {closed, id, subject} = problem
  const isMuted = closed === undefined ? autopilot.ledger.mutedUntil(subject) !== undefined : closed.wasMuted === true
  const deliveries = autopilot
    .part(Outbox)
    .deliveriesOf(problem)
    .map((delivered) => {
      const lacksAllClear = closed !== undefined && delivered.phase !== 'ends'
      return `${lacksAllClear ? 'only the alert was ' : ''}${deliveryText(delivered)}`
    })
  return {
    id: String(id),
    service: subject.name,
    configured: subject.service,
    deliveries: isMuted ? [...deliveries, 'muted'] : deliveries,
  }
}

function openEntry(autopilot: Autopilot, problem: Problem): Entry {
  const {code, nextStep, occurrences, openedAt, text, title} = problem
  const impacts = compact(occurrences.map(({impact}) => impact))
  return {
    ...entryBase(autopilot, problem),
    event: code,
    severity: severityOf(problem),
    text: [...new Set([String(text), ...impacts, String(nextStep)])].join('\n'),
    nextStep: String(nextStep),
    createdAt: openedAt,
    advice: [...splitProse(text, '\n'), nextStep],
    ...defined({title, cause: sharedCause([problem])}),
  }
}

function closedEntry(autopilot: Autopilot, problem: Problem): Entry {
  const {code, occurrences, text, title} = problem
  const {at, event, text: ending} = problem.closed!
  const base = {...entryBase(autopilot, problem), createdAt: at, advice: []}
  const timeText = zonedTimeFormatter(autopilot.settings.timeZone)
  if (event !== undefined) return {...base, ...allClear(occurrences, {at, event, text: ending}, timeText)}

  // Only the first line says what happened. The rest is advice that no longer applies.
  const summary = `${firstLineOf(String(text))}\nEnded: ${String(ending)}.`
  const cause = sharedCause([problem])
  return {...base, event: code, severity: severityOf(problem), text: summary, ...defined({title, cause})}
}

function openCards(autopilot: Autopilot, open: readonly Problem[]): AlertCard[] {
  const byRoot = Map.groupBy(open, (problem) => rootOf(problem, open))
  const roots = new Map([...byRoot.keys()].map((root) => [openEntry(autopilot, root), root]))
  return byCause([...roots.keys()]).map((group) => {
    const causes = group.map((entry) => roots.get(entry)!)
    const related = causes.flatMap((cause) => byRoot.get(cause)!)
    const effects = related.filter((problem) => !causes.includes(problem) && problem.subject.kind !== 'scan')
    return {
      ...cardOf(autopilot, group),
      severity: highestSeverity(related.map((problem) => severityOf(problem))),
      effects: effects.map((effect) => notificationTitle([openEntry(autopilot, effect)])),
    }
  })
}

/** An empty ledger is not ok. Lists the services that lack evidence, such as a first backup, and have no problem yet. */
function evidenceCards(services: readonly ServiceRow[], open: readonly Problem[]): AlertCard[] {
  const isListed = ({cause, findings = [], name}: ServiceRow): boolean =>
    findings.some(countsAsProblem) ||
    open.some(
      ({subject}) =>
        subject.name === cause || (subject.service === name && !isTask(subject) && subject.kind !== 'finding'),
    )
  const reasonOf = ({backup, problem}: ServiceRow): Prose => problem ?? BACKUP_PROBLEMS[backup] ?? backup
  const unlisted = services.filter((service) => needsAttention(service) && !isListed(service))
  return [...Map.groupBy(unlisted, (service) => String(reasonOf(service))).values()].map((group) => ({
    title: `${nameList(group.map(({name}) => name))}: ${group.length === 1 ? 'needs' : 'need'} attention`,
    text: reasonOf(group[0]!),
    severity: 'warning',
    service: group.length === 1 ? group[0]!.name : undefined,
    effects: [],
    deliveries: [],
  }))
}

/** Merges the entries that have one cause and one time, across services and channels. */
function pastCards(autopilot: Autopilot, entries: readonly Entry[]): AlertCard[] {
  const groups = Map.groupBy(entries, ({cause, createdAt, event, service, text}) =>
    JSON.stringify([Math.floor(createdAt / MINUTE_MS), event, cause ?? [service, text]]),
  )
  return [...groups.values()].map((group) => cardOf(autopilot, group))
}

function cardOf({settings}: Autopilot, entries: readonly Entry[]): AlertCard {
  const group = [...new Map(entries.map((entry) => [entry.service, entry])).values()]
  const {severity, text, title} = messageOf('', group)
  const lines = text.split('\n').map((line) => group[0]!.advice.find((known) => String(known) === line) ?? line)
  const names = new Set(group.map(({configured}) => configured))
  return {
    title,
    text: joinProse(lines, '\n'),
    severity,
    service: names.size === 1 ? settings.services.find(({name}) => names.has(name))?.name : undefined,
    time: Math.min(...group.map(({createdAt}) => createdAt)),
    effects: [],
    deliveries: [...new Set(entries.flatMap(({deliveries}) => deliveries))],
  }
}
