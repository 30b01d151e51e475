import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {DAY_MS, formatDuration} from '../../domain/time/duration.js'
import {highestSeverity, kindOfEvent, type Notification, type Phase} from '../core/settings/notification.js'
import type {SubjectChange} from '../core/state/messages.js'

/** The last notification that a channel received about one problem, such as the health of a service. */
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
 * If a problem recurs this many times within the alert cooldown (the minimum time between alerts), a single "unstable"
 * alert is sent instead of one each time.
 */
const UNSTABLE_COUNT = 3
/**
 * How long a flapping service must keep the same state to count as stable again, as a fraction of the alert cooldown
 * (the minimum time between alerts).
 */
const STABLE_FRACTION = 1 / 4
/**
 * A problem may end before its alert could be sent. It is then reported afterwards, unless it began more than this many
 * ms ago.
 */
const LATE_REPORT_MS = 3 * DAY_MS
/** A failure that happens again for the same reason is reported again after this time. */
const REPEAT_MS = 7 * DAY_MS

const isEnd = ({event}: SubjectChange): boolean => kindOfEvent(event).isEnd === true

const resolvedTitle = (title: string): string => (title === '' ? 'resolved' : `resolved (${title})`)

/**
 * Returns a text that is equal for repeats of the same failure, so without dates, sizes and IDs. An outage is known by
 * its event, because health checks and missed runs describe it in different words.
 */
function reasonOf({event, text}: SubjectChange): string {
  return kindOfEvent(event).topic === 'health' ? event : text.replaceAll(/[\w-]*\d[\w-]*/g, '')
}

/**
 * Returns the next notification to send to a channel about one problem. Returns undefined if the channel is up to date.
 * @param recorded the problem's events, oldest first
 * @param last the last notification that the channel received about the problem
 */
export function dueMessage(
  recorded: readonly SubjectChange[],
  last: LastReceived | undefined,
  now: number,
  {cooldownMs, timeText}: AlertRules,
): DueMessage | undefined {
  // An event that is dated in the future comes from a wrong clock. Treat it as old, so that it does not suppress new
  // alerts.
  const past = (at: number): number => (at <= now + CLOCK_TOLERANCE_MS ? at : now - cooldownMs - 1)
  const turns = recorded.map((turn) => ({...turn, at: past(turn.at)}))
  const sent = last !== undefined && past(last.sentAt) === last.sentAt ? {...last, at: past(last.at)} : undefined
  const changes = turns.filter((turn, at) => at === 0 || isEnd(turn) !== isEnd(turns[at - 1]!))
  const starts = changes.filter((turn) => !isEnd(turn))
  const [newest, changed, begun] = [turns.at(-1), changes.at(-1), starts.at(-1)]
  if (newest === undefined || changed === undefined || begun === undefined) return undefined

  const knownPhase = sent?.isCertain === true ? sent.phase : undefined
  const problems = turns.slice(turns.indexOf(begun)).filter((turn) => !isEnd(turn))
  const {title, topic} = kindOfEvent(begun.event)
  const from = begun.since ?? begun.at
  const compose = (phase: Phase, texts: readonly string[], period?: string): DueMessage => {
    const impacts = compact(problems.map(({effect}) => effect))
    const current = phase === 'ends' ? [] : problems
    const latest = current.at(-1)
    const nextStep = latest?.nextStep?.toString()
    // "recovered" is the natural opposite of "down". For other problems, the title has to say which one has ended.
    const isResolved = phase === 'ends' && topic !== 'health'
    return {
      phase,
      event: (latest ?? newest).event,
      severity: highestSeverity(current.map(({event, severity}) => severity ?? kindOfEvent(event).severity)),
      text: [...new Set([...texts, ...impacts].flatMap((text) => text.split('\n'))), period, nextStep]
        .filter(Boolean)
        .join('\n'),
      ...defined({nextStep, title: isResolved ? resolvedTitle(problems.at(-1)?.title ?? title) : latest?.title}),
      ...(topic !== 'health' && {cause: [...new Set(problems.map(({text}) => text))].join('\n')}),
    }
  }

  // The alert for a problem that `homelab doctor` detected says "Found" instead of "Since", because the problem may
  // have existed long before it was detected.
  const since = (): string => `${topic === 'finding' ? 'Found' : 'Since'} ${timeText(from)}.`
  const texts = problems.map(({text}) => text)

  const recent = starts.filter(({at}) => now - at < cooldownMs)
  const isUnstable = recent.length >= UNSTABLE_COUNT || knownPhase === 'unstable'
  if (isUnstable && now - changed.at < cooldownMs * STABLE_FRACTION) {
    const often = `${recent.length} times in ${formatDuration((now - (recent[0]?.at ?? now)) / 1000)}`
    return knownPhase === 'unstable' ? undefined : compose('unstable', [`${title} ${often}`, ...texts])
  }

  if (isEnd(newest)) {
    const period = `From ${timeText(from)} to ${timeText(changed.at)}.`
    // Only a channel that got the alert gets the all-clear.
    if (last === undefined || (last.isCertain && last.phase === 'ends')) {
      const isUnreported = begun.at > Math.max(sent?.at ?? -Infinity, now - LATE_REPORT_MS)
      return isUnreported ? compose('begins', texts, period) : undefined
    }

    return topic === 'health'
      ? compose('ends', [newest.text], period)
      : compose('ends', [newest.text], `The problem began at ${timeText(from)}: ${texts[0]?.split('\n')[0]}`)
  }

  if (sent === undefined || knownPhase === undefined || knownPhase === 'ends' || knownPhase === 'unstable') {
    return compose('begins', texts, since())
  }

  const known = new Set(problems.filter((turn) => turn.at <= sent.at).map((turn) => reasonOf(turn)))
  const isNew = (turn: SubjectChange): boolean =>
    turn.at > sent.at && (turn.at - sent.sentAt >= REPEAT_MS || !known.has(reasonOf(turn)))
  const newTexts = problems.filter((turn) => isNew(turn)).map(({text}) => text)
  return newTexts.length > 0 && now - sent.sentAt >= cooldownMs ? compose('begins', newTexts, since()) : undefined
}
