import {dictionary} from '../../domain/dictionary.js'
import {counted, trimmedLines} from '../../domain/text/lines.js'

/** What a problem is about. A service can have one of each. */
export type Topic = 'backup' | 'channel' | 'finding' | 'health' | 'restore-test' | 'update'

interface EventKind {
  /** True for the events of the group `failure`. */
  readonly problem: boolean
  readonly title: string
  /** The problem that begins with the event, or ends with it. Other events are news. */
  readonly topic?: Topic
  readonly isEnd?: true
}

/** The events that cause notifications. */
export const EVENTS = {
  backup_success: {problem: false, title: 'backed up', topic: 'backup', isEnd: true},
  backup_failed: {problem: true, title: 'backup failed', topic: 'backup'},
  backup_stale: {problem: true, title: 'no recent backup', topic: 'backup'},
  backup_notice: {problem: true, title: 'please review', topic: 'backup'},
  copies_kept: {problem: true, title: 'old backups not deleted', topic: 'backup'},
  update_available: {problem: false, title: 'update available'},
  update_success: {problem: false, title: 'updated', topic: 'update', isEnd: true},
  update_failed: {problem: true, title: 'update failed', topic: 'update'},
  rollback_executed: {problem: true, title: 'rolled back'},
  service_down: {problem: true, title: 'down', topic: 'health'},
  check_failed: {problem: true, title: 'cannot be checked', topic: 'health'},
  service_recovered: {problem: true, title: 'recovered', topic: 'health', isEnd: true},
  external_access_failed: {problem: true, title: 'not reachable from outside', topic: 'health'},
  disk_space_warning: {problem: true, title: 'almost full', topic: 'health'},
  quorum_lost: {problem: true, title: 'lost', topic: 'health'},
  node_down: {problem: true, title: 'down', topic: 'health'},
  file_not_used: {problem: true, title: 'changed, but not used', topic: 'health'},
  /** Its name says everything. */
  cluster_problem: {problem: true, title: '', topic: 'finding'},
  channel_failed: {problem: true, title: 'gets no messages', topic: 'channel'},
  restore_test_success: {problem: false, title: 'restore tested', topic: 'restore-test', isEnd: true},
  restore_test_failed: {problem: true, title: 'restore test failed', topic: 'restore-test'},
} as const satisfies Readonly<Record<string, EventKind>>

/** What people should know if the autopilot file has no channel. */
export const NO_CHANNEL =
  'nobody will hear of problems, because the autopilot file has no channel for messages; add one to notifications, e.g. {type: ntfy, url: "https://ntfy.sh/my-lab"}'

export type NotificationEvent = keyof typeof EVENTS
export const EVENT_NAMES = Object.keys(EVENTS) as NotificationEvent[]

export function kindOfEvent(event: NotificationEvent): EventKind {
  return EVENTS[event]
}

/** Names for groups of events, which can be used in the setting `on` of a channel. */
export const EVENT_GROUPS = dictionary<readonly NotificationEvent[]>({
  all: EVENT_NAMES,
  failure: EVENT_NAMES.filter((event) => EVENTS[event].problem),
  success: EVENT_NAMES.filter((event) => !EVENTS[event].problem),
})

/** What a message says of a problem. `unstable`: it begins and ends all the time. */
export type Phase = 'begins' | 'ends' | 'lasts' | 'unstable'

/** A notification that is stored until it has been sent. */
export interface Notification {
  /** Id that stays the same in each attempt, so that receivers can recognise repeated messages. */
  readonly id: string
  readonly event: NotificationEvent
  readonly service: string
  readonly text: string
  /** Replaces the title of the event. */
  readonly title?: string
  /** ms since 1970 */
  readonly createdAt: number
  /** Absent for news. */
  readonly phase?: Phase
  /** Notifications of the same phase with the same cause become one message. */
  readonly cause?: string
}

/** A message with one or several notifications. */
export interface Message {
  readonly id: string
  readonly title: string
  readonly text: string
  readonly problem: boolean
  readonly notifications: readonly Notification[]
  /** Page of the dashboard about it. */
  readonly url?: string
}

/** Returns notifications by what they have in common, e.g. the backups of all services that a cluster without an answer has prevented. */
export function byCause<N extends Notification>(notifications: readonly N[]): N[][] {
  const groups = new Map<string, N[]>()
  for (const one of notifications) {
    const key = one.cause === undefined ? one.id : `${one.phase} ${one.event} ${one.cause}`
    groups.set(key, [...(groups.get(key) ?? []), one])
  }

  return [...groups.values()]
}

/** Returns a message for one cause, or a digest of several. */
export function messageOf(id: string, notifications: readonly Notification[], timeText = isoTime): Message {
  const problem = notifications.some(({event}) => EVENTS[event].problem)
  const parts = byCause(notifications).map((group) => ({title: titleOf(group), text: textOf(group), group}))
  const [first] = parts
  const problems = parts.filter(({group}) => group.some(({event}) => EVENTS[event].problem)).length
  const isOne = parts.length === 1 && first !== undefined
  const title = isOne ? first.title : `${parts.length} messages, ${problems} about problems`
  const lines = parts.map((part) =>
    isOne ? part.text : `${timeText(part.group[0]?.createdAt ?? 0)} ${part.title}: ${part.text}`,
  )
  return {id, title: visible(title), text: visible(lines.join('\n')), problem, notifications}
}

const isoTime = (time: number): string => `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')}Z`

/** Removes control characters, invisible ones that e.g. change the direction of writing, and halves of characters. */
const visible = (text: string): string => text.replaceAll(/(?!\n)[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu, ' ')

function titleOf(group: readonly Notification[]): string {
  const [first] = group
  if (first === undefined) return ''
  const names = group.length === 1 ? first.service : `${first.service} and ${counted(group.length - 1, 'other')}`
  const title = first.title ?? EVENTS[first.event].title
  const state = first.phase === 'unstable' ? 'unstable' : first.phase === 'lasts' ? `still ${title}` : title
  return [names, state].filter(Boolean).join(': ')
}

const MAX_NAMED = 20

/** Returns the text of a notification; of several, the lines that all of them have, and the names. */
function textOf(group: readonly Notification[]): string {
  const [first, ...others] = group
  if (first === undefined || others.length === 0) return first?.text ?? ''
  const common = trimmedLines(first.text).filter((line) => others.every(({text}) => text.includes(line)))
  const names = group.map(({service}) => service)
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return [...common, `This concerns ${names.slice(0, MAX_NAMED).join(', ')}${more}.`].join('\n')
}
