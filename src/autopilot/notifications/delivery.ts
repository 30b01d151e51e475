import {randomUUID} from 'node:crypto'
import type {Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {groupBy} from '../../domain/group-by.js'
import {homelab, joinProse, type Prose} from '../../domain/text/advice.js'
import {zonedTimeFormatter} from '../../domain/time/format.js'
import {nextStep, type Announcement} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {byCause, kindOfEvent, messageOf, type Message, type Notification} from '../core/settings/notification.js'
import type {Channel} from '../core/settings/settings.js'
import {dashboardBaseUrl, isLoopbackUrl} from '../core/state/daemons.js'
import type {OutboxRecords, StoredNotification} from './records.js'

const RETRY_MS = 30_000
/** If a channel has queued notifications with more than this many different causes, they are sent as one digest. */
const MAX_SEPARATE = 3
const REJECTED = nextStep(
  'This channel rejected the text of the alert. To read the full alert',
  homelab`autopilot notify --history`,
)

type Linkable = Notification & Pick<StoredNotification, 'thread'>

/** Turns notifications into messages with dashboard links, and sends them through a notification channel. */
export class Delivery {
  constructor(
    private readonly autopilot: Autopilot,
    private readonly records: OutboxRecords,
  ) {}

  announcement({body, event, name, nextStep: step, title}: Announcement): Notification {
    return {
      id: randomUUID(),
      event,
      severity: kindOfEvent(event).severity,
      service: name,
      text: this.text(joinProse([body, step], '\n')),
      createdAt: this.autopilot.timing.now(),
      ...defined({nextStep: step && this.text(step), title}),
    }
  }

  /** Returns text as it is sent, with commands that can be pasted. */
  private text(text: Prose): string {
    return String(this.autopilot.adapt(text))
  }

  /** Builds one message from notifications. */
  message(id: string, notifications: readonly Linkable[]): Message {
    const {settings} = this.autopilot
    const payload = notifications.map((notification): Notification => {
      const {cause, createdAt, event, nextStep: step, phase, service, severity, text, title} = notification
      const optional = defined({phase, cause, title, nextStep: step})
      return {id: notification.id, event, severity, service, text, createdAt, ...optional}
    })
    return {
      ...messageOf(id, payload, zonedTimeFormatter(settings.timeZone)),
      ...defined({url: this.linkTo(notifications)}),
    }
  }

  /** Sends queued notifications through one channel, and records each result. Returns the failure, if there was one. */
  async send(channel: Channel, due: readonly StoredNotification[]): Promise<Failure | undefined> {
    const {programs, timing} = this.autopilot
    const rejected = this.text(REJECTED)
    let partial: Failure | undefined
    for (const [id, notifications] of this.byMessageId(due)) {
      const ids = notifications.map((notification) => notification.id)
      // Record the message ID before sending. A retry after a crash then reuses the ID, and receivers can ignore the duplicate.
      this.records.update(channel.name, ids, {message: id})
      const send = (all: readonly Linkable[]): Promise<Result<void, Failure>> =>
        channel.send(this.message(id, all), programs)
      let sent = await send(notifications)
      // If the server rejects an alert's text, as spam filters do, send only the title. Otherwise, the alert would
      // block all later ones in the queue.
      if (sent.isErr() && sent.error.kind === 'refused') {
        sent = await send(notifications.map((notification) => ({...notification, text: rejected, nextStep: rejected})))
      }

      // A notification that reached only some recipients counts as sent, because a retry would send it to them twice.
      if (sent.isErr() && sent.error.kind === 'partial') {
        partial = sent.error
      } else if (sent.isErr()) {
        // If the message may have arrived, keep its ID for the retry, so that the receiver can drop the duplicate. If
        // it definitely did not arrive, clear the ID, so that the retry can also include newer alerts.
        const isNew = notifications.every(({message: earlier}) => earlier === undefined)
        if (isNew && sent.error.kind !== 'outcome-unknown') this.records.update(channel.name, ids, {message: null})

        const waiting = due.map((notification) => notification.id)
        this.records.update(channel.name, waiting, {notBefore: timing.now() + RETRY_MS})
        return sent.error
      }

      this.records.update(channel.name, ids, {sentAt: timing.now()})
    }

    return partial
  }

  /** Returns the dashboard page of the service that all the notifications are about, or else the overview. */
  private linkTo(notifications: readonly Linkable[]): string | undefined {
    const {ledger, settings} = this.autopilot
    const base = URL.parse(dashboardBaseUrl(this.autopilot) ?? '')
    // A phone cannot open a loopback address.
    if (base === null || isLoopbackUrl(base.href)) return undefined

    const serviceOf = ({service, thread}: Linkable): string | undefined =>
      thread === undefined ? service : ledger.thread(thread).at(-1)?.subject.service
    const names = new Set(notifications.map(serviceOf))
    const service = names.size === 1 ? settings.services.find(({name}) => names.has(name)) : undefined
    // Use only the origin and path of the dashboard URL, because its login or query could contain a secret.
    const root = base.origin + base.pathname.replace(/\/+$/, '')
    return service === undefined ? `${root}/` : `${root}/services/${encodeURIComponent(service.name)}`
  }

  private byMessageId(due: readonly StoredNotification[]): Map<string, StoredNotification[]> {
    const groups = byCause(due.filter(({message}) => message === undefined))
    const digestId = groups.length > MAX_SEPARATE ? randomUUID() : undefined
    return groupBy(due, (notification) => {
      const first = groups.find((group) => group.includes(notification))?.[0] ?? notification
      return notification.message ?? digestId ?? first.id
    })
  }
}
