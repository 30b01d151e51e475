import {processIdentity, isAlive} from '../../config/process/identity.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Notification, NotificationEvent, Phase, Severity} from '../core/settings/notification.js'
import type {Database, Row} from '../core/state/database.js'

/** Where a notification goes. Each route has its own queue, and its own pause after a failure. */
export interface Route {
  readonly channel: string
  /** Set if only this recipient of the channel is meant, because the others already have the notification. */
  readonly recipient?: string | undefined
}

export interface StoredNotification extends Notification, Route {
  /** The thread of the problem that the notification is about. Absent for announcements. */
  readonly thread?: string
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

/** How long an undelivered notification is retried. */
export const RETRIED_MS = 72 * 3_600_000
const KEPT_MS = 90 * 86_400_000

/** The table of queued and sent notifications. */
export class OutboxRecords {
  constructor(
    private readonly database: Database,
    private readonly now: () => number,
    private readonly processId: number,
  ) {}

  /**
   * Queues a notification for a channel. `seen` is the time of the latest change of `thread` that it reports.
   */
  add(
    {cause, createdAt, event, id, nextStep, phase, service, severity, text, title}: Notification,
    channel: string,
    {recipient, seen, thread}: {readonly thread?: string; readonly seen?: number; readonly recipient?: string} = {},
  ): void {
    this.database.run(
      `insert into outbox (id, channel, event, service, text, created_at, not_before, phase, cause, subject, seen, title,
         severity, next_step, recipient)
       values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
      id,
      channel,
      event,
      service,
      text,
      createdAt,
      createdAt,
      phase ?? null,
      cause ?? null,
      thread ?? null,
      seen ?? null,
      title ?? null,
      severity,
      nextStep ?? null,
      recipient ?? null,
    )
  }

  /** Returns the last notification about a thread that was sent to a channel, and the one that waits to be sent. */
  about(thread: string, channel: string): {readonly sent?: StoredNotification; readonly waiting?: StoredNotification} {
    const last = (condition: string): StoredNotification | undefined => {
      const sql = `select * from outbox where subject = ? and channel = ? and sent_at ${condition} order by rowid desc limit 1`
      const row = this.database.get(sql, thread, channel)
      return row && notificationOf(row)
    }

    return defined({sent: last('is not null'), waiting: last('is null')})
  }

  /** Returns all notifications about a thread, oldest first. */
  ofThread(thread: string): StoredNotification[] {
    return this.database.all('select * from outbox where subject = ? order by rowid', thread).map(notificationOf)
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
   * Notifications about problems expire only if other recipients of the channel have got them.
   */
  waiting(since: number): StoredNotification[] {
    const sql = `select * from outbox where sent_at is null
      and (created_at >= ? or (phase is not null and recipient is null)) order by created_at, rowid`
    return this.database.all(sql, since).map((row) => notificationOf(row))
  }

  /** Returns the recipients of a channel that have their own unsent notifications. */
  recipientsBehind(channel: string): string[] {
    const own = this.waiting(this.now() - RETRIED_MS).filter((notification) => notification.channel === channel)
    return [...new Set(compact(own.map(({recipient}) => recipient)))]
  }

  /** Returns the sent notifications, newest first. */
  sent(limit: number): StoredNotification[] {
    const sql =
      'select * from outbox where sent_at is not null and recipient is null order by sent_at desc, rowid desc limit ?'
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
  claim(since: number, until: number, isPaused: (route: Route) => boolean): StoredNotification[] {
    const now = this.now()
    const waiting = this.waiting(since)
    // Ignore a "send after" time (`notBefore`) that is implausibly far in the future. It came from a wrong clock, so
    // the notification is due now.
    const isLater = ({notBefore}: StoredNotification): boolean => notBefore > now && notBefore <= until
    const held = waiting.filter((notification) => notification.isHeld && isLater(notification))
    const busy = new Set(held.map(({channel}) => channel))
    const due = waiting.filter(
      (notification) => !busy.has(notification.channel) && !isLater(notification) && !isPaused(notification),
    )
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
      recipient: textIn('recipient'),
      thread: textIn('subject'),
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
