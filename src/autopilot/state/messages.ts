import {
  kindOfEvent,
  type Notification,
  type NotificationEvent,
  type Phase,
  type Topic,
} from '../settings/notification.js'
import {defined} from '../../domain/defined.js'
import {parseList, type Database, type Row} from './database.js'
import {holder, isAlive} from './holder.js'

export interface StoredNotification extends Notification {
  readonly channel: string
  readonly notBefore: number
  /** Id of the message with which the notification was sent, if it is not certain that it arrived. */
  readonly message?: string
  /** True while a process is sending it. */
  readonly isHeld: boolean
  readonly sentAt?: number
  /** True if it was given up without knowing whether it had arrived. */
  readonly isDoubtful?: boolean
  /** Time of the last turn of its subject that it knows of. */
  readonly seen?: number
}

/** Something that has happened to a subject, e.g. that a service went down. */
export interface Turn {
  readonly at: number
  readonly event: NotificationEvent
  readonly text: string
  /** Replaces the title of the event. */
  readonly title?: string
  /** When it began, if that is earlier than when it was certain. */
  readonly since?: number
  /** What it has prevented, for all messages about the problem. */
  readonly effect?: string
}

/** What messages are about: `health web`, `backup web`. */
export interface Subject {
  readonly key: string
  /** Path of the autopilot file that it belongs to. */
  readonly file: string
  /** Name in messages. */
  readonly name: string
  /** What has happened to it, oldest first. */
  readonly turns: readonly Turn[]
}

/** True if the last problem of a subject has ended. */
export function isOver({turns}: Pick<Subject, 'turns'>): boolean {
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

  subject(key: string): Subject | undefined {
    const row = this.database.get('select * from subjects where key = ?', key)
    return row && subjectOf(row)
  }

  /** Returns the subjects of which some channel may still have to say something. */
  unsettled(file: string): Subject[] {
    const sql = "select * from subjects where is_settled = 0 and file in (?, '') order by key"
    return this.database.all(sql, file).map((row) => subjectOf(row))
  }

  /** True if something has a problem now. */
  isOpen(topic: Topic, name: string): boolean {
    const subject = this.subject(`${topic} ${name}`)
    return subject !== undefined && !isOver(subject)
  }

  /** Returns the subjects of a topic that have a problem now. */
  open(topic: Topic): Subject[] {
    const sql = "select * from subjects where is_settled = 0 and key glob ? || ' *' order by key"
    const all = this.database.all(sql, topic).map((row) => subjectOf(row))
    return all.filter((subject) => !isOver(subject))
  }

  /** Records a subject. It is unsettled until every channel has said the last word about it. */
  putSubject({file, key, name, turns}: Subject, isSettled = false): void {
    const kept = JSON.stringify(turns.slice(-MAX_TURNS))
    this.database.put('subjects', {key, file, name, turns: kept, is_settled: Number(isSettled)})
  }

  /** Returns until when nothing is said of a name, in ms since 1970; infinity: until it works again. */
  mutes(): Map<string, number> {
    const rows = this.database.all('select * from mutes where until is null or until > ?', this.now())
    return new Map(rows.map(({name, until}) => [String(name), until === null ? Infinity : Number(until)]))
  }

  /** @param until absent: until it works again */
  mute(name: string, until: number | undefined): void {
    this.database.run('insert or replace into mutes values (?, ?, ?)', name, this.now(), until ?? null)
  }

  unmute(name: string): void {
    this.database.run('delete from mutes where name = ?', name)
  }

  /** Ends the silence until something works again, if that began before this time. */
  endMute(name: string, before: number): void {
    this.database.run('delete from mutes where name = ? and until is null and since < ?', name, before)
  }

  /** @param about key of the subject, and its last turn that the notification knows of */
  add(
    {cause, createdAt, event, id, phase, service, text, title}: Notification,
    channel: string,
    {seen, subject}: {readonly subject?: string; readonly seen?: number} = {},
  ): void {
    this.database.run(
      `insert into outbox (id, channel, event, service, text, created_at, not_before, phase, cause, subject, seen, title)
       values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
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
    )
  }

  /** Returns the last notification of a channel about a subject that was sent, and the one that still waits. */
  about(subject: string, channel: string): {readonly sent?: StoredNotification; readonly waiting?: StoredNotification} {
    const last = (condition: string): StoredNotification | undefined => {
      const sql = `select * from outbox where subject = ? and channel = ? and sent_at ${condition} order by rowid desc limit 1`
      const row = this.database.get(sql, subject, channel)
      return row && notificationOf(row)
    }
    return defined({sent: last('is not null'), waiting: last('is null')})
  }

  /** Returns the number of the last notification. */
  last(): number {
    return Number(this.database.get('select max(rowid) as last from outbox')?.['last'] ?? 0)
  }

  /** Gives up a notification that is not true any more. It is remembered if it may have arrived. */
  withdraw({channel, id, message}: StoredNotification): void {
    const sql =
      message === undefined
        ? 'delete from outbox where channel = ? and id = ?'
        : 'update outbox set sent_at = not_before, is_doubtful = 1 where channel = ? and id = ?'
    this.database.run(sql, channel, id)
  }

  /** Returns notifications that were not sent yet, oldest first. News expire; problems do not, as long as they are true. */
  waiting(since: number): StoredNotification[] {
    const sql =
      'select * from outbox where sent_at is null and (created_at >= ? or phase is not null) order by created_at, rowid'
    return this.database.all(sql, since).map((row) => notificationOf(row))
  }

  /** Returns what was sent, newest first. */
  sent(limit: number): StoredNotification[] {
    const sql = 'select * from outbox where sent_at is not null order by sent_at desc, rowid desc limit ?'
    return this.database.all(sql, limit).map((row) => notificationOf(row))
  }

  /** Gives up what dead processes had reserved. */
  release(): void {
    const held = this.database.all('select distinct holder from outbox where sent_at is null and holder is not null')
    for (const {holder: one} of held.filter((row) => !isAlive(String(row['holder']))))
      this.database.run('update outbox set not_before = ?, holder = null where holder = ?', this.now(), String(one))
  }

  /**
   * Reserves the notifications that are due for this process. A channel that is in use is left out, because an older message must
   * not arrive after a newer one.
   * @param until other processes ignore them until this time, unless this process dies
   */
  claim(since: number, until: number): StoredNotification[] {
    const now = this.now()
    const waiting = this.waiting(since)
    // A later time than the end of all leases is from a clock that was ahead.
    const isLater = ({notBefore}: StoredNotification): boolean => notBefore > now && notBefore <= until
    const busy = new Set(waiting.flatMap((one) => (one.isHeld && isLater(one) ? one.channel : [])))
    const due = waiting.filter((one) => !busy.has(one.channel) && !isLater(one))
    const sql = 'update outbox set not_before = ?, holder = ? where channel = ? and id = ?'
    const self = due.length === 0 ? null : holder(this.processId)
    for (const {channel, id} of due) this.database.run(sql, until, self, channel, id)
    this.database.run('delete from outbox where coalesce(sent_at, created_at) < ?', now - KEPT_MS)
    return due
  }

  /** Changes the text of a notification that was not sent yet. */
  rewrite({channel, id}: StoredNotification, {event, text}: Pick<Notification, 'event' | 'text'>, seen: number): void {
    const sql = 'update outbox set event = ?, text = ?, seen = ? where channel = ? and id = ?'
    this.database.run(sql, event, text, seen, channel, id)
  }

  update(
    channel: string,
    ids: readonly string[],
    change: {readonly message: string | null} | {readonly notBefore: number} | {readonly sentAt: number},
  ): void {
    const [[key, value] = ['message', null]] = Object.entries(change) as [string, number | string | null][]
    const column = {message: 'message', notBefore: 'holder = null, not_before', sentAt: 'holder = null, sent_at'}[key]
    this.database.transaction(() => {
      for (const id of ids)
        this.database.run(`update outbox set ${column} = ? where channel = ? and id = ?`, value, channel, id)
    })
  }
}

function subjectOf({file, key, name, turns}: Row): Subject {
  return {key: String(key), file: String(file), name: String(name), turns: parseList<Turn>(turns)}
}

function notificationOf(row: Row): StoredNotification {
  const textIn = (column: string): string | undefined => (row[column] ?? undefined) as string | undefined
  return {
    id: String(row['id']),
    channel: String(row['channel']),
    event: row['event'] as NotificationEvent,
    service: String(row['service']),
    text: String(row['text']),
    createdAt: Number(row['created_at']),
    notBefore: Number(row['not_before']),
    ...defined({
      message: textIn('message'),
      phase: textIn('phase') as Phase | undefined,
      cause: textIn('cause'),
      title: textIn('title'),
    }),
    isHeld: row['holder'] !== null,
    ...(row['is_doubtful'] === 1 && {isDoubtful: true}),
    ...(row['sent_at'] !== null && {sentAt: Number(row['sent_at'])}),
    ...(row['seen'] !== null && {seen: Number(row['seen'])}),
  }
}
