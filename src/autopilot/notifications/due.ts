import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {
  highestSeverity,
  kindOfEvent,
  quietPeriodMs,
  type Notification,
  type Phase,
  type GoodNewsEvent,
} from '../core/settings/notification.js'
import {howOften, UNSTABLE_COUNT} from '../problems/flapping.js'
import {severityOf, type Closing, type Occurrence} from '../problems/problem.js'

/** A problem as one channel sees it. */
export interface Episode {
  /** The occurrences that alerts are sent about, oldest first. Never empty. */
  readonly occurrences: readonly Occurrence[]
  readonly closed?: (Closing & {readonly event: GoodNewsEvent}) | undefined
  /** True if the problem ended while its alert was held back on purpose, so that it is not reported afterwards. */
  readonly isSuppressed?: boolean
  /** True if the problem itself keeps its alert from arriving. The all-clear alone then tells the whole story. */
  readonly blocksAlerts?: boolean
}

/** The last notification that a channel received about a thread of problems. */
export interface LastReceived {
  /** Time of the newest event that the notification reported. */
  readonly at: number
  /** When the notification was delivered, which can be long after it was queued. */
  readonly sentAt: number
  readonly phase: Phase
  /** False if the notification may not have arrived. */
  readonly isCertain: boolean
}

export interface DueMessage extends Pick<Notification, 'cause' | 'event' | 'nextStep' | 'severity' | 'text' | 'title'> {
  readonly phase: Phase
}

interface AlertRules {
  readonly cooldownMs: number
  /** Formats a time with its time zone. */
  timeText(time: number): string
}

/**
 * A problem may end before its alert could be sent. It is then reported afterwards, unless it began more than this many
 * ms ago.
 */
const LATE_REPORT_MS = 3 * DAY_MS
/** A failure that happens again for the same reason is reported again after this time. */
const REPEAT_MS = 7 * DAY_MS

const resolvedTitle = (title: string): string => (title === '' ? 'resolved' : `resolved (${title})`)

/** True if two occurrences are the same failure. Their texts do not decide, because those have dates, sizes and IDs. */
function isRepeat(a: Occurrence, b: Occurrence): boolean {
  return a.code === b.code && (a.reason === undefined || b.reason === undefined || a.reason === b.reason)
}

/**
 * Returns the next notification to send to a channel about a thread. Returns undefined if the channel is up to date.
 * @param episodes the problems of the thread, oldest first
 * @param last the last notification that the channel received about it
 */
export function dueMessage(
  episodes: readonly Episode[],
  last: LastReceived | undefined,
  now: number,
  {cooldownMs, timeText}: AlertRules,
): DueMessage | undefined {
  const newest = episodes.at(-1)
  if (newest === undefined) return undefined

  // An event that is dated in the future comes from a wrong clock. Treat it as old, so that it does not suppress new
  // alerts.
  const past = (at: number): number => (at <= now + CLOCK_TOLERANCE_MS ? at : now - cooldownMs - 1)
  const sent = last !== undefined && past(last.sentAt) === last.sentAt ? {...last, at: past(last.at)} : undefined
  const knownPhase = sent?.isCertain === true ? sent.phase : undefined
  const parts = phasesOf(newest)
  const occurrences = parts.at(-1)!.map((occurrence) => ({...occurrence, at: past(occurrence.at)}))
  const closed = newest.closed && {...newest.closed, at: past(newest.closed.at)}
  const first = occurrences[0]!
  const {title, topic} = kindOfEvent(first.code)
  const from = first.since ?? first.at
  const texts = occurrences.map(({text}) => String(text))
  // What `homelab doctor` detects may have existed long before.
  const since = (): string => `${topic === 'finding' ? 'Found' : 'Since'} ${timeText(from)}.`

  if (first.isUnstable && closed === undefined) {
    return knownPhase === 'unstable' ? undefined : alert('unstable', occurrences, texts, since())
  }

  const outages = episodes.filter(({isSuppressed}) => !isSuppressed).flatMap((episode) => phasesOf(episode))
  const starts = outages.filter(([start]) => !start!.isUnstable).map(([start]) => past(start!.at))
  const recent = starts.filter((at) => now - at < cooldownMs)
  // The alert about an unstable service does not stand for an outage that follows, unless those keep coming too.
  const wasFlapping = knownPhase === 'unstable' && parts.length === 1
  const isFlapping = !first.isUnstable && ((recent.length >= UNSTABLE_COUNT && !newest.isSuppressed) || wasFlapping)
  if (isFlapping && now - (closed ?? first).at < quietPeriodMs(cooldownMs)) {
    return knownPhase === 'unstable'
      ? undefined
      : alert('unstable', occurrences, [howOften(title, recent, now), ...texts])
  }

  if (closed !== undefined) {
    // Only a channel that got the alert gets the all-clear.
    if (last !== undefined && !(last.isCertain && last.phase === 'ends')) return allClear(occurrences, closed, timeText)

    const isUnreported = !newest.isSuppressed && first.at > Math.max(sent?.at ?? -Infinity, now - LATE_REPORT_MS)
    if (!isUnreported) return undefined
    if (newest.blocksAlerts) return allClear(occurrences, closed, timeText)
    return alert('begins', occurrences, texts, periodText(from, closed.at, timeText))
  }

  if (sent === undefined || knownPhase === undefined || knownPhase === 'ends' || knownPhase === 'unstable') {
    return alert('begins', occurrences, texts, since())
  }

  const known = occurrences.filter(({at}) => at <= sent.at)
  const isNew = (occurrence: Occurrence): boolean =>
    occurrence.at > sent.at &&
    (occurrence.at - sent.sentAt >= REPEAT_MS || !known.some((other) => isRepeat(occurrence, other)))
  const newTexts = occurrences.filter(isNew).map(({text}) => String(text))
  const isDue = newTexts.length > 0 && now - sent.sentAt >= cooldownMs
  return isDue ? alert('begins', occurrences, newTexts, since()) : undefined
}

/** Splits the occurrences of a problem wherever an unstable service went down, or came back. */
function phasesOf({occurrences}: Episode): Occurrence[][] {
  const parts: Occurrence[][] = []
  for (const occurrence of occurrences) {
    const part = parts.at(-1)
    if (part !== undefined && part[0]!.isUnstable === occurrence.isUnstable) part.push(occurrence)
    else parts.push([occurrence])
  }

  return parts
}

function alert(
  phase: Phase,
  occurrences: readonly Occurrence[],
  texts: readonly string[],
  period?: string,
): DueMessage {
  const latest = occurrences.at(-1)!
  const nextStep = String(latest.nextStep)
  return {
    phase,
    event: latest.code,
    severity: highestSeverity(occurrences.map((occurrence) => severityOf(occurrence))),
    text: compact([...linesOf(texts, occurrences), period, nextStep]).join('\n'),
    nextStep,
    ...defined({title: latest.title, cause: sharedCause(occurrences)}),
  }
}

/** Returns the message that a problem is over. */
export function allClear(
  occurrences: readonly Occurrence[],
  closed: NonNullable<Episode['closed']>,
  timeText: AlertRules['timeText'],
): DueMessage {
  const first = occurrences[0]!
  const {title, topic} = kindOfEvent(first.code)
  const from = first.since ?? first.at
  const lines = linesOf([String(closed.text)], occurrences)
  const message = {phase: 'ends', event: closed.event, severity: 'info'} as const
  // "recovered" is the natural opposite of "down". For other problems, the message has to say which one has ended.
  if (topic === 'health') return {...message, text: [...lines, periodText(from, closed.at, timeText)].join('\n')}
  return {
    ...message,
    title: resolvedTitle(occurrences.at(-1)?.title ?? title),
    text: [...lines, `The problem began at ${timeText(from)}: ${String(first.text).split('\n')[0]}`].join('\n'),
    ...defined({cause: sharedCause(occurrences)}),
  }
}

function periodText(from: number, to: number, timeText: AlertRules['timeText']): string {
  return `From ${timeText(from)} to ${timeText(to)}.`
}

/** Returns the lines of the texts and of the impacts, each once. */
function linesOf(texts: readonly string[], occurrences: readonly Occurrence[]): string[] {
  const impacts = compact(occurrences.map(({impact}) => impact))
  return [...new Set([...texts, ...impacts].flatMap((text) => text.split('\n')))].filter(Boolean)
}

/** Returns the text by which alerts are merged. Two health checks can fail with the same text for different reasons. */
export function sharedCause(occurrences: readonly Pick<Occurrence, 'code' | 'text'>[]): string | undefined {
  if (kindOfEvent(occurrences[0]!.code).topic === 'health') return undefined
  return [...new Set(occurrences.map(({text}) => String(text)))].join('\n')
}
