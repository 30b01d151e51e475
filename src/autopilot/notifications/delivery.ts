import {randomUUID} from 'node:crypto'
import type {Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {homelab, joinProse, type Prose} from '../../domain/text/advice.js'
import {zonedTimeFormatter} from '../../domain/time/format.js'
import {nextStep, type Announcement} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {byCause, kindOfEvent, messageOf, type Message, type Notification} from '../core/settings/notification.js'
import type {Channel} from '../core/settings/settings.js'
import {dashboardBaseUrl, isLoopbackUrl} from '../core/state/daemons.js'
import {reportChannel} from './channel-failures.js'
import type {Pauses} from './pauses.js'
import type {OutboxRecords, Route, StoredNotification} from './records.js'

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
    private readonly pauses: Pauses,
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

  /** Sends the queued notifications of one route, and records each result. Returns the failure, if there was one. */
  async send(channel: Channel, route: Route, due: readonly StoredNotification[]): Promise<Failure | undefined> {
    const {programs, state, timing} = this.autopilot
    const rejected = this.text(REJECTED)
    let partial: Failure | undefined
    for (const [id, notifications] of this.byMessageId(due)) {
      const ids = notifications.map((notification) => notification.id)
      // Record the message ID before sending. A retry after a crash then reuses the ID, and receivers can ignore the duplicate.
      this.records.update(channel.name, ids, {message: id})
      // A recipient that waits for earlier notifications gets this one after them.
      const except = route.recipient === undefined ? this.records.recipientsBehind(channel.name) : []
      const send = (all: readonly Linkable[]): Promise<Result<void, Failure>> =>
        channel.send(this.message(id, all), programs, {except, ...defined({only: route.recipient})})
      let sent = await send(notifications)
      // If the server rejects an alert's text, as spam filters do, send only the title. Otherwise, the alert would
      // block all later ones in the queue.
      if (sent.isErr() && sent.error.kind === 'refused') {
        sent = await send(notifications.map((notification) => ({...notification, text: rejected, nextStep: rejected})))
      }

      const failed = sent.isErr() ? sent.error : undefined
      if (failed !== undefined && failed.kind !== 'partial') {
        state.transaction(() => {
          // If the message may have arrived, keep its ID for the retry, so that the receiver can drop the duplicate. If
          // it definitely did not arrive, clear the ID, so that the retry can also include newer alerts.
          const isNew = notifications.every(({message: earlier}) => earlier === undefined)
          if (isNew && failed.kind !== 'outcome-unknown') this.records.update(channel.name, ids, {message: null})

          const waiting = due.map((notification) => notification.id)
          this.records.update(channel.name, waiting, {notBefore: timing.now()})
          this.pauses.extend(route, failed)
        })
        this.reportFailure(channel, route, failed)
        return failed
      }

      partial = failed ?? partial
      state.transaction(() => {
        this.records.update(channel.name, ids, {sentAt: timing.now()})
        this.pauses.end(channel.name, (recipient) =>
          route.recipient === undefined
            ? recipient !== undefined && except.includes(recipient)
            : recipient !== route.recipient,
        )
        this.queueForMissing(channel, notifications, except, failed)
      })
    }

    this.reportDelivery(channel, route, partial)
    return partial
  }

  /** Queues copies of sent notifications for the recipients that were skipped or have failed, so nobody gets them twice. */
  private queueForMissing(
    {name: channel}: Channel,
    notifications: readonly StoredNotification[],
    skipped: readonly string[],
    partial: Failure | undefined,
  ): void {
    const failed = partial?.details?.retryFor ?? []
    for (const recipient of new Set([...skipped, ...failed])) {
      for (const notification of notifications) {
        this.records.add({...notification, id: randomUUID()}, channel, {recipient})
      }

      if (partial !== undefined && failed.includes(recipient)) this.pauses.extend({channel, recipient}, partial)
    }
  }

  private reportFailure(channel: Channel, route: Route, failed: Failure): void {
    if (this.pauses.isBrief(route, failed)) return

    reportChannel(this.autopilot, channel, failed, route.recipient === undefined ? 'channel' : 'recipient')
  }

  private reportDelivery(channel: Channel, {recipient}: Route, partial: Failure | undefined): void {
    if (recipient === undefined) reportChannel(this.autopilot, channel)

    const isComplete = partial === undefined && this.records.recipientsBehind(channel.name).length === 0
    // A recipient that was only deferred is reported if its own attempts keep failing.
    const hasFailed = partial !== undefined && partial.details?.isBusy !== true
    if (isComplete || hasFailed) reportChannel(this.autopilot, channel, partial, 'recipient')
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
    return Map.groupBy(due, (notification) => {
      const first = groups.find((group) => group.includes(notification))?.[0] ?? notification
      return notification.message ?? digestId ?? first.id
    })
  }
}
