import {processIdentity, isAlive} from '../../../config/process/identity.js'
import {defined} from '../../../domain/defined.js'
import type {Prose} from '../../../domain/text/advice.js'
import {
  kindOfEvent,
  type Notification,
  type NotificationEvent,
  type Phase,
  type Severity,
  type Topic,
} from '../settings/notification.js'
import {parseList, type Database, type Row} from './database.js'
import {withAdvice, withStoredAdvice} from './stored-advice.js'

/** Stands in place of a name in the mute that covers all problems. */
export const EVERYTHING = '*'

export interface StoredNotification extends Notification {
  readonly channel: string
  /** The key of the `AlertSubject` that the notification is about. Absent for one-time announcements. */
  readonly subject?: string
  readonly notBefore: number
  /** The message ID from an earlier, unconfirmed attempt to send this notification. A retry uses the same ID. */
  readonly message?: string
  /** True while a process is sending the notification. */
  readonly isHeld: boolean
  readonly sentAt?: number
  /**
   * True if the user may have received this notification even though it was cancelled. This happens if an earlier
   * attempt to send it had an unknown result.
   */
  readonly isDoubtful?: boolean
  /** The time of the latest state change (such as a service going down) that this notification reports. */
  readonly seen?: number
}

/** A state change that can cause an alert, such as a service going down. */
export interface SubjectChange {
  readonly at: number
  readonly event: NotificationEvent
  readonly text: string
  /** The alert title, if it differs from the default for this event type. */
  readonly title?: string
  /** When the problem first appeared. Set only if some time passed before the problem was confirmed. */
  readonly since?: number
  /** The impact of the problem, such as missed backups, shown in every alert about it. */
  readonly effect?: string
  /** The alert severity, if it differs from the default for this event type. */
  readonly severity?: Severity
  readonly nextStep?: Prose
  /** The keys of the subjects that would explain the problem, such as `health node pve2`. */
  readonly causes?: readonly string[]
  /** Set if the problem outlasts its cause until the next scheduled backup or test. */
  readonly needsNightlyRun?: true
}

/**
 * Something that alerts are sent about, identified by problem category and name. Examples are `health web` and `backup
 * web`.
 */
export interface AlertSubject {
  readonly key: string
  /** The name of the affected service or other item, as shown in alerts. */
  readonly name: string
  /** The history of the problem, oldest first. For example: went down, recovered, went down again. */
  readonly turns: readonly SubjectChange[]
}

/** True if the problem behind an alert is over, for example because a service that was down has recovered. */
export function isOver({turns}: Pick<AlertSubject, 'turns'>): boolean {
  const last = turns.at(-1)
  return last === undefined || kindOfEvent(last.event).isEnd === true
}

const MAX_TURNS = 50
const KEPT_MS = 90 * 86_400_000

/** The recorded problems, and the notifications about them. */
export class Messages {
  constructor(
    private readonly database: Database,
    private readonly now: () => number,
    private readonly processId: number,
  ) {}

  subject(key: string): AlertSubject | undefined {
    const row = this.database.get('select * from subjects where key = ?', key)
    return row && subjectOf(row)
  }

  /** Returns the problems that may still need a notification, such as a "resolved" message. */
  unsettled(): AlertSubject[] {
    const sql = 'select * from subjects where is_settled = 0 order by key'
    return this.database.all(sql).map((row) => subjectOf(row))
  }

  /**
   * True if the named service, node or other item has an unresolved problem under this alert topic, such as `backup`.
   */
  isOpen(topic: Topic, name: string): boolean {
    const subject = this.subject(`${topic} ${name}`)
    return subject !== undefined && !isOver(subject)
  }

  /**
   * Returns the services, nodes and other items that have an unresolved problem under this alert topic, such as
   * `backup`.
   */
  open(topic: Topic): AlertSubject[] {
    const sql = "select * from subjects where is_settled = 0 and key glob ? || ' *' order by key"
    const all = this.database.all(sql, topic).map((row) => subjectOf(row))
    return all.filter((subject) => !isOver(subject))
  }

  /**
   * Saves the alert history of one problem, such as an outage of the service `web`.
   * @param isSettled true if no notifications about it remain to be sent
   */
  putSubject({key, name, turns}: AlertSubject, isSettled = false): void {
    const kept = JSON.stringify(turns.slice(-MAX_TURNS).map(withStoredAdvice))
    this.database.put('subjects', {key, name, turns: kept, is_settled: Number(isSettled)})
  }

  /**
   * Returns when each mute expires, by name, in ms since 1970. Infinity means muted until the service is healthy again.
   */
  mutes(): Map<string, number> {
    const rows = this.database.all('select * from mutes where until is null or until > ?', this.now())
    return new Map(rows.map(({name, until}) => [String(name), until === null ? Infinity : Number(until)]))
  }

  /** Returns until when the alerts for a name are muted, also by a mute of `EVERYTHING`. Undefined if they are not. */
  mutedUntil(...names: readonly string[]): number | undefined {
    const ends = [...this.mutes()].filter(([name]) => name === EVERYTHING || names.includes(name))
    return ends.length === 0 ? undefined : Math.max(...ends.map(([, until]) => until))
  }

  /**
   * Mutes the alerts for a service.
   * @param until ms since 1970; undefined to mute until the service is healthy again
   */
  mute(name: string, until: number | undefined): void {
    this.database.run('insert or replace into mutes values (?, ?, ?)', name, this.now(), until ?? null)
  }

  unmute(name: string): void {
    this.database.run('delete from mutes where name = ?', name)
  }

  /**
   * Unmutes a service whose alerts were muted until it is healthy again.
   * @param before only a mute that began before this time is ended
   */
  endMute(name: string, before: number): void {
    this.database.run('delete from mutes where name = ? and until is null and since < ?', name, before)
  }

  /**
   * Queues a notification for a channel. `subject` identifies what the alert is about, such as `health web`. `seen` is
   * the time of the latest state change that the notification reports.
   */
  add(
    {cause, createdAt, event, id, nextStep, phase, service, severity, text, title}: Notification,
    channel: string,
    {seen, subject}: {readonly subject?: string; readonly seen?: number} = {},
  ): void {
    this.database.run(
      `insert into outbox (id, channel, event, service, text, created_at, not_before, phase, cause, subject, seen, title,
         severity, next_step)
       values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
      id,
      channel,
      event,
      service,
      text,
      createdAt,
      createdAt,
      phase ?? null,
      cause ?? null,
      subject ?? null,
      seen ?? null,
      title ?? null,
      severity,
      nextStep ?? null,
    )
  }

  /**
   * Returns two notifications about an alert subject, such as a service's health: the last one sent to the channel, and
   * the one waiting to be sent.
   */
  about(subject: string, channel: string): {readonly sent?: StoredNotification; readonly waiting?: StoredNotification} {
    const last = (condition: string): StoredNotification | undefined => {
      const sql = `select * from outbox where subject = ? and channel = ? and sent_at ${condition} order by rowid desc limit 1`
      const row = this.database.get(sql, subject, channel)
      return row && notificationOf(row)
    }

    return defined({sent: last('is not null'), waiting: last('is null')})
  }

  /** Cancels an outdated notification. Its record is kept if it may already have been delivered. */
  withdraw({channel, id, message}: StoredNotification): void {
    const sql =
      message === undefined
        ? 'delete from outbox where channel = ? and id = ?'
        : 'update outbox set sent_at = not_before, is_doubtful = 1 where channel = ? and id = ?'
    this.database.run(sql, channel, id)
  }

  /**
   * Returns unsent notifications, oldest first. Informational ones are omitted if they were created before `since`.
   * Notifications about problems never expire.
   */
  waiting(since: number): StoredNotification[] {
    const sql =
      'select * from outbox where sent_at is null and (created_at >= ? or phase is not null) order by created_at, rowid'
    return this.database.all(sql, since).map((row) => notificationOf(row))
  }

  /** Returns the sent notifications, newest first. */
  sent(limit: number): StoredNotification[] {
    const sql = 'select * from outbox where sent_at is not null order by sent_at desc, rowid desc limit ?'
    return this.database.all(sql, limit).map((row) => notificationOf(row))
  }

  /** Releases the notifications that dead processes had claimed for sending. */
  release(): void {
    const held = this.database.all('select distinct holder from outbox where sent_at is null and holder is not null')
    for (const {holder: deadHolder} of held.filter((row) => !isAlive(String(row['holder'])))) {
      this.database.run(
        'update outbox set not_before = ?, holder = null where holder = ?',
        this.now(),
        String(deadHolder),
      )
    }
  }

  /**
   * Claims the due notifications for this process. Skips channels that another process is sending to, so that messages
   * arrive in order.
   * @param until other processes ignore the claimed notifications until this time, unless this process dies
   */
  claim(since: number, until: number): StoredNotification[] {
    const now = this.now()
    const waiting = this.waiting(since)
    // Ignore a "send after" time (`notBefore`) that is implausibly far in the future. It came from a wrong clock, so
    // the notification is due now.
    const isLater = ({notBefore}: StoredNotification): boolean => notBefore > now && notBefore <= until
    const held = waiting.filter((notification) => notification.isHeld && isLater(notification))
    const busy = new Set(held.map(({channel}) => channel))
    const due = waiting.filter((notification) => !busy.has(notification.channel) && !isLater(notification))
    const sql = 'update outbox set not_before = ?, holder = ? where channel = ? and id = ?'
    const self = due.length === 0 ? null : processIdentity(this.processId)
    for (const {channel, id} of due) this.database.run(sql, until, self, channel, id)

    this.database.run('delete from outbox where coalesce(sent_at, created_at) < ?', now - KEPT_MS)
    return due
  }

  /** Changes the text of a notification that was not sent yet. */
  rewrite(
    {channel, id}: StoredNotification,
    {event, nextStep, severity, text, title}: Pick<Notification, 'event' | 'nextStep' | 'severity' | 'text' | 'title'>,
    seen: number,
  ): void {
    const sql =
      'update outbox set event = ?, severity = ?, title = ?, text = ?, next_step = ?, seen = ? where channel = ? and id = ?'
    this.database.run(sql, event, severity, title ?? null, text, nextStep ?? null, seen, channel, id)
  }

  update(
    channel: string,
    ids: readonly string[],
    change: {readonly message: string | null} | {readonly notBefore: number} | {readonly sentAt: number},
  ): void {
    const [[key, value] = ['message', null]] = Object.entries(change) as [string, number | string | null][]
    const column = {message: 'message', notBefore: 'holder = null, not_before', sentAt: 'holder = null, sent_at'}[key]
    this.database.transaction(() => {
      for (const id of ids) {
        this.database.run(`update outbox set ${column} = ? where channel = ? and id = ?`, value, channel, id)
      }
    })
  }
}

function subjectOf({key, name, turns}: Row): AlertSubject {
  return {key: String(key), name: String(name), turns: parseList<SubjectChange>(turns).map(withAdvice)}
}

function notificationOf(row: Row): StoredNotification {
  const textIn = (column: string): string | undefined => (row[column] ?? undefined) as string | undefined
  return {
    id: String(row['id']),
    channel: String(row['channel']),
    event: row['event'] as NotificationEvent,
    severity: row['severity'] as Severity,
    service: String(row['service']),
    text: String(row['text']),
    createdAt: Number(row['created_at']),
    notBefore: Number(row['not_before']),
    ...defined({
      subject: textIn('subject'),
      message: textIn('message'),
      phase: textIn('phase') as Phase | undefined,
      cause: textIn('cause'),
      title: textIn('title'),
      nextStep: textIn('next_step'),
    }),
    isHeld: row['holder'] !== null,
    ...(row['is_doubtful'] === 1 && {isDoubtful: true}),
    ...(row['sent_at'] !== null && {sentAt: Number(row['sent_at'])}),
    ...(row['seen'] !== null && {seen: Number(row['seen'])}),
  }
}
