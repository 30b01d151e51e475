import {kindOfEvent, type NotificationEvent, type Phase} from '../settings/notification.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {DAY_MS, formatDuration} from '../../domain/time/duration.js'
import type {Turn} from '../state/messages.js'

/** The last message of a channel about a subject. */
export interface Told {
  /** Time of the last turn that it knew of. */
  readonly at: number
  /** When it was sent, which may be much later than it was written. */
  readonly sentAt: number
  readonly phase: Phase
  /** False if it may not have arrived. */
  readonly isCertain: boolean
}

export interface DueMessage {
  readonly phase: Phase
  readonly event: NotificationEvent
  /** The event that began the problem. */
  readonly begun: NotificationEvent
  readonly text: string
  readonly title?: string
  readonly cause?: string
}

export interface TellingRules {
  readonly cooldownMs: number
  /** Returns a time with its zone. */
  timeText(time: number): string
  /** Command that helps, for problems whose text names none. */
  readonly remedy: string
}

/** If a problem begins so often within the cooldown, one message says so instead of each. */
const MAX_BEGINNINGS = 3
/** Part of the cooldown after which a subject without changes is stable again. */
const CALM = 1 / 4
/** Number of cooldowns until the first reminder. The time between them doubles, up to a day. */
const PATIENCE = 4
/** A problem that has ended before a channel could be told is mentioned for this time. */
const MENTIONED_MS = 3 * DAY_MS

/** A run that keeps failing for the same reason is reported again after this time. */
const REPEAT_MS = 7 * DAY_MS

const isEnd = ({event}: Turn): boolean => kindOfEvent(event).isEnd === true

/** Dates, sizes and IDs differ between failures that have the same reason. */
const reasonOf = ({text}: Turn): string => text.replaceAll(/[\w-]*\d[\w-]*/g, '')

/**
 * Decides what a channel has to say about a subject now, so that its last message is true: from what has happened to the subject,
 * oldest first, and from what the channel has said last.
 */
export function dueMessage(
  recorded: readonly Turn[],
  last: Told | undefined,
  now: number,
  {cooldownMs, remedy, timeText}: TellingRules,
): DueMessage | undefined {
  // Times in the future are from a clock that was ahead.
  const past = (at: number): number => (at <= now + CLOCK_TOLERANCE_MS ? at : now - cooldownMs - 1)
  const turns = recorded.map((turn) => ({...turn, at: past(turn.at)}))
  const told = last !== undefined && past(last.sentAt) === last.sentAt ? {...last, at: past(last.at)} : undefined
  const changes = turns.filter((turn, at) => at === 0 || isEnd(turn) !== isEnd(turns[at - 1]!))
  const beginnings = changes.filter((turn) => !isEnd(turn))
  const [newest, changed, begun] = [turns.at(-1), changes.at(-1), beginnings.at(-1)]
  if (newest === undefined || changed === undefined || begun === undefined) return undefined
  const heard = told?.isCertain === true ? told.phase : undefined
  const problems = turns.slice(turns.indexOf(begun)).filter((turn) => !isEnd(turn))
  const {title, topic} = kindOfEvent(begun.event)
  const latestTitle = problems.at(-1)?.title
  const from = begun.since ?? begun.at
  const say = (phase: Phase, texts: readonly string[], more: readonly string[]): DueMessage => {
    const effects = problems.flatMap(({effect}) => effect ?? [])
    const lines = [...new Set([...texts, ...effects]), ...more]
    const isHelpful = phase === 'ends' || lines.some((line) => line.includes('homelab '))
    return {
      phase,
      event: phase === 'ends' ? newest.event : begun.event,
      begun: begun.event,
      text: [...lines, ...(isHelpful ? [] : [remedy])].join('\n'),
      ...(phase !== 'ends' && latestTitle !== undefined && {title: latestTitle}),
      ...(topic !== 'health' && {cause: [...new Set(problems.map(({text}) => text))].join('\n')}),
    }
  }
  // Nobody knows how long a finding was there before.
  const since = (): string => `${topic === 'finding' ? 'Found' : 'Since'} ${timeText(from)}.`
  const texts = problems.map(({text}) => text)

  const recent = beginnings.filter(({at}) => now - at < cooldownMs)
  if (now - changed.at < cooldownMs * CALM && (recent.length >= MAX_BEGINNINGS || heard === 'unstable')) {
    const often = `${recent.length} times in ${formatDuration((now - (recent[0]?.at ?? now)) / 1000)}`
    return heard === 'unstable' ? undefined : say('unstable', [`${title} ${often}`, ...texts], [])
  }

  if (isEnd(newest)) {
    const isUnheard = begun.at > Math.max(told?.at ?? -Infinity, now - MENTIONED_MS)
    if (!isUnheard && (told === undefined || heard === 'ends')) return undefined
    return topic === 'health'
      ? say('ends', [newest.text], [`From ${timeText(from)} to ${timeText(changed.at)}.`])
      : say('ends', [newest.text], [`Before, since ${timeText(from)}: ${texts[0]?.split('\n')[0]}`])
  }

  if (told === undefined || heard === undefined || heard === 'ends' || heard === 'unstable')
    return say('begins', texts, [since()])
  if (topic === 'health') {
    const pause = Math.min(DAY_MS, Math.max(cooldownMs * PATIENCE, told.sentAt - begun.at))
    const duration = `for ${formatDuration((now - from) / 1000)}`
    return cooldownMs > 0 && now - told.sentAt >= pause ? say('lasts', [duration, ...texts], [since()]) : undefined
  }

  // A backup that keeps failing is also reported by its age. Other failed runs have no such second alert.
  const repeatMs = topic === 'backup' ? Math.max(cooldownMs, REPEAT_MS) : cooldownMs
  const known = new Set(problems.flatMap((turn) => (turn.at <= told.at ? reasonOf(turn) : [])))
  const isNews = (turn: Turn): boolean =>
    turn.at > told.at && (turn.at - told.sentAt >= repeatMs || !known.has(reasonOf(turn)))
  const news = problems.filter((turn) => isNews(turn)).map(({text}) => text)
  return news.length > 0 && now - told.sentAt >= cooldownMs ? say('begins', news, [since()]) : undefined
}
