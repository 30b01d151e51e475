import {randomUUID} from 'node:crypto'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {homelab} from '../../domain/text/advice.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {zonedTimeFormatter} from '../../domain/time/format.js'
import {nextStep, type Alert, type ProblemAlert} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import {damageOf, isLockId} from '../core/causes.js'
import {monitored, serviceInName} from '../core/settings/monitored.js'
import {isFailureEvent, kindOfEvent, type Topic} from '../core/settings/notification.js'
import type {Channel} from '../core/settings/settings.js'
import {isOver, type StoredNotification, type AlertSubject, type SubjectChange} from '../core/state/messages.js'
import {channelAlertName, recipientOf} from './channel-failures.js'
import {explainingEvents} from './consequences.js'
import {Delivery} from './delivery.js'
import {dueMessage, type DueMessage, type LastReceived} from './due.js'

interface UnsentMessage {
  readonly channel: string
  readonly reason: string
}

/** How long a notification is reserved for the process that sends it. After this time, another process may send it. */
const LEASE_MS = 120_000
const KEPT_MS = 72 * 3_600_000
/** A notification server may answer "try again later" for this long before its channel is reported as failed. */
const BUSY_MS = 15 * 60_000
/**
 * Maximum number of passes over the alert queue in one delivery. Several are needed because sending can queue further
 * alerts, such as one about a failed channel.
 */
const MAX_ROUNDS = 5
/** How long an alert waits for the health checks to confirm the outage that would explain it. */
const MAX_SUSPICION_MS = 3_600_000

/** Records alerts in the state database, and keeps every notification channel up to date on them. Queued alerts survive a crash. */
export class Outbox {
  private readonly timeText: (time: number) => string
  private readonly delivery: Delivery

  constructor(private readonly autopilot: Autopilot) {
    this.timeText = zonedTimeFormatter(autopilot.settings.timeZone)
    this.delivery = new Delivery(autopilot)
  }

  /**
   * Records an alert. Call this in the transaction that records its cause, so that a crash cannot lose the alert.
   * One-time announcements are queued immediately. For alerts about problems and recoveries, `dueMessage` decides when
   * to send them.
   */
  queue(alert: Alert): void {
    const {settings, state, timing} = this.autopilot
    const {body, event, name, id = name, since, title} = alert
    const {isEnd = false, topic: eventTopic} = kindOfEvent(event)
    const topic = alert.topic ?? eventTopic
    if (topic === undefined) return this.announce(alert, settings.channels)

    const key = `${topic} ${id}`
    const known = state.messages.subject(key) ?? {key, turns: []}
    let informed: readonly Channel[] = []
    if (!isOver(known) || !isEnd) {
      const {impact: effect, nextStep: step, severity} = alert as Partial<ProblemAlert>
      const turn: SubjectChange = {
        at: nextAfter(known.turns.at(-1), timing.now()),
        event,
        text: this.delivery.text(body),
        ...defined({effect, since, title, severity, nextStep: step && this.autopilot.adapt(step)}),
        ...(!isEnd && this.possibleCauses(alert as ProblemAlert)),
      }
      const subject = {key, name, turns: [...known.turns, turn]}
      informed = this.settle(isEnd ? this.resolved(subject) : subject)
    }

    // Notification channels that subscribe to successes are notified of every success, not only of those that resolve a
    // problem.
    const others = settings.channels.filter((channel) => !informed.includes(channel))
    if (isEnd && !isFailureEvent(event)) this.announce(alert, others)
  }

  /** Closes a problem without a recovery notification, for example because the user has acknowledged it. */
  dismiss({id, topic}: {readonly topic: Topic; readonly id: string}): void {
    const subject = this.autopilot.state.messages.subject(`${topic} ${id}`)
    if (subject !== undefined) this.close(subject)
  }

  /** Closes all matching problems without a recovery notification. */
  dismissAll(matches: (subject: AlertSubject) => boolean): void {
    for (const subject of this.autopilot.state.messages.unsettled()) if (matches(subject)) this.close(subject)
  }

  /** Closes the failures of a notification channel that is being removed. */
  dismissChannel(channel: Channel): void {
    this.dismissAll(({name}) => name === channelAlertName(channel) || name === recipientOf(channel))
  }

  /** True if the channels that want an alert have already heard of it, through an open problem that it explains. */
  isKnownByConsequence({event, id}: ProblemAlert): boolean {
    const {settings, state} = this.autopilot
    const cause = `${kindOfEvent(event).topic} ${id}`
    const consequences = state.messages.open('backup').filter(({turns}) => turns.at(-1)?.causes?.includes(cause))
    const channels = settings.channels.filter(({on}) => on.has(event))
    return consequences.some(({key}) =>
      channels.every(({name}) => state.messages.about(key, name).sent?.phase === 'begins'),
    )
  }

  private close(subject: AlertSubject): void {
    const {settings, state} = this.autopilot
    for (const {name} of settings.channels) {
      const {waiting} = state.messages.about(subject.key, name)
      if (waiting !== undefined) state.messages.withdraw(waiting)
    }

    state.messages.putSubject({...subject, turns: []}, true)
  }

  /** Sends an alert once without queuing it, for when the state database is unusable. Returns false if every channel failed. */
  async sendUnrecorded(alert: Alert): Promise<boolean> {
    const notification = this.delivery.announcement(alert)
    const message = this.delivery.message(notification.id, [notification])
    const channels = this.autopilot.settings.channels.filter(({on}) => on.has(alert.event))
    const results = await Promise.all(channels.map((channel) => channel.send(message, this.autopilot.programs)))
    return channels.length === 0 || results.some((sent) => sent.isOk() || sent.error.kind === 'outcome-unknown')
  }

  /** Returns the notifications that have not been sent yet, oldest first. */
  waiting(): StoredNotification[] {
    this.autopilot.state.transaction(() => this.settleAll())
    return this.autopilot.state.messages.waiting(this.autopilot.timing.now() - KEPT_MS)
  }

  /** Sends all notifications that are due, and returns the channels that failed. */
  async deliver(): Promise<UnsentMessage[]> {
    const failed = new Map<string, string>()
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const due = this.claimDue()
      const channels = this.autopilot.settings.channels.filter(({name}) => due.some(({channel}) => channel === name))
      if (channels.length === 0) break

      const sent = await Promise.all(
        channels.map(async (channel) => {
          const own = due.filter((notification) => notification.channel === channel.name)
          return {channel, problem: await this.delivery.send(channel, own)}
        }),
      )
      for (const {channel, problem} of sent) {
        if (problem !== undefined) failed.set(channel.name, problem.message)

        this.reportChannel(channel, problem)
      }
    }

    return [...failed].map(([channel, reason]) => ({channel, reason}))
  }

  private announce(alert: Alert, channels: readonly Channel[]): void {
    const notification = this.delivery.announcement(alert)
    for (const {name, on} of channels) if (on.has(alert.event)) this.autopilot.state.messages.add(notification, name)
  }

  /** Brings the notification queue up to date, and reserves the due notifications for this process. */
  private claimDue(): StoredNotification[] {
    const {state, timing} = this.autopilot
    const {messages} = state
    return state.transaction(() => {
      messages.release()
      this.settleAll()
      const now = timing.now()
      return messages.claim(now - KEPT_MS, now + LEASE_MS)
    })
  }

  private settleAll(): void {
    const {messages} = this.autopilot.state
    for (const subject of messages.unsettled()) {
      if (this.isRemovedService(subject)) messages.putSubject({...subject, turns: []}, true)
      else this.settle(subject)
    }
  }

  /**
   * True if an alert should wait until its job has finished, so that failures with the same cause become one message.
   * The wait is limited to a quarter of the alert cooldown.
   */
  private waitsForRun(topic: Topic, {name, turns}: AlertSubject): boolean {
    const {settings, state, timing} = this.autopilot
    const {at = 0} = turns.at(-1) ?? {}
    const isRun = topic === 'backup' || topic === 'update' || topic === 'restore-test'
    return isRun && timing.now() - at < settings.cooldownMs / 4 && state.isRunning(name)
  }

  /** Returns the problems that would explain an alert. They need not be open yet. */
  private possibleCauses(alert: ProblemAlert): Pick<SubjectChange, 'causes' | 'needsNightlyRun'> {
    const {catalog, health} = this.autopilot
    const outages = [alert.outage ?? []].flat()
    // The user gets an alert only about the root of an outage, such as a lost quorum.
    const roots = outages.map((outage) =>
      isLockId(outage) ? `finding ${outage}` : `health ${health.last().get(outage)?.cause?.name ?? outage}`,
    )
    // The failed backup may have reported the lock first.
    if (alert.event === 'backup_stale' && outages.some((outage) => isLockId(outage))) roots.push(`backup ${alert.name}`)

    const damage = alert.event === 'restore_test_failed' ? damageOf(alert.name, catalog.openFindings()) : []
    const causes = [...roots, ...damage.map(({id}) => `backup #${id}`)]
    if (causes.length === 0) return {}
    return {causes, ...((alert.needsNightlyRun === true || damage.length > 0) && {needsNightlyRun: true})}
  }

  /**
   * True if an alert waits, because it is a consequence of a problem that the channel hears about, such as a backup that
   * failed while its node was down. If the consequence ends in that time, nothing is sent about it.
   */
  private waitsForCause({key: own, turns}: AlertSubject, {on}: Channel): boolean {
    const {health, state, timing} = this.autopilot
    const latest = turns.findLast(({event}) => kindOfEvent(event).isEnd !== true)
    if (latest?.causes === undefined) return false
    return latest.causes.some((key) => {
      const name = key.slice(key.indexOf(' ') + 1)
      const cause = state.messages.subject(key)
      if (key === own || this.mutedUntil(cause ?? {key, name}) !== undefined) return false
      // The next health checks will confirm or clear a suspected outage.
      if (health.last().get(name)?.state === 'failing') return Math.abs(timing.now() - latest.at) < MAX_SUSPICION_MS
      return explainingEvents(cause?.turns ?? [], latest, timing.now()).some(({event}) => on.has(event))
    })
  }

  /** True for a health problem of a service that was removed from the config file. */
  private isRemovedService({key, name}: AlertSubject): boolean {
    const service = serviceInName(name)
    const {services} = this.autopilot.settings.monitoring
    return key.startsWith('health ') && service !== undefined && !services.some((known) => known.name === service)
  }

  /**
   * Brings the unsent notifications about a problem up to date with its current state.
   * @returns the channels that will be told that the problem is resolved
   */
  private settle(subject: AlertSubject): readonly Channel[] {
    const {settings, state, timing} = this.autopilot
    const {key, name, turns} = subject
    const topic = key.split(' ')[0] as Topic
    const now = timing.now()
    const rules = {cooldownMs: settings.cooldownMs, timeText: this.timeText}
    const isMuted = this.mutedUntil(subject) !== undefined
    let id: string | undefined
    const seen = turns.at(-1)?.at ?? now
    const isEarly = this.waitsForRun(topic, subject)
    let isSettled = isOver(subject)
    const informed = settings.channels.filter((channel) => {
      if (name === channelAlertName(channel)) return false

      const {sent, waiting} = state.messages.about(key, channel.name)
      // Leave a notification alone while a process is sending it.
      if (waiting?.isHeld === true) return (isSettled = false)

      const isDoubtful = waiting?.message !== undefined
      const last = lastReceived(isDoubtful ? waiting : sent)
      // A failing channel gets no alerts about other failing channels, because both failures probably have the same cause.
      const isFailing = topic === 'channel' && state.messages.isOpen(topic, channelAlertName(channel))
      const isSilent = isMuted || isFailing || (!isOver(subject) && this.waitsForCause(subject, channel))
      if (isSilent) isSettled = false

      const wanted = isSilent ? undefined : wantedBy(channel, dueMessage(turns, last, now, rules))
      const due = isEarly ? undefined : wanted
      const isSame = waiting !== undefined && waiting.phase === due?.phase
      if (waiting !== undefined && !isSame && !(isDoubtful && due === undefined)) state.messages.withdraw(waiting)
      if (isSame && !isDoubtful && due !== undefined && waiting.text !== due.text) {
        state.messages.rewrite(waiting, due, seen)
      }

      if (!isSame && due !== undefined) {
        id ??= randomUUID()
        state.messages.add({...due, id, service: name, createdAt: now}, channel.name, {subject: key, seen})
      }

      if (wanted !== undefined || (last !== undefined && last.phase !== 'ends') || isDoubtful) isSettled = false
      return wanted?.phase === 'ends'
    })
    state.messages.putSubject(subject, isSettled)
    return informed
  }

  /**
   * Returns until when alerts for a service or node are muted, or undefined if they are not. A mute without an end time
   * does not apply to problems such as a damaged backup, because it could hide them forever.
   */
  private mutedUntil({key, name}: Pick<AlertSubject, 'key' | 'name'>): number | undefined {
    const {messages} = this.autopilot.state
    const until = messages.mutedUntil(name, name.split(' (')[0] ?? '')
    return until === Infinity && key.startsWith('backup #') ? messages.mutedUntil() : until
  }

  /**
   * Handles a resolved problem, and ends any "mute until recovered" setting. If the original alert was suppressed, the
   * "resolved" notification is suppressed too.
   */
  private resolved(subject: AlertSubject): AlertSubject {
    const {settings, state} = this.autopilot
    const until = this.mutedUntil(subject)
    const isCovered = settings.channels.some((channel) => this.waitsForCause(subject, channel))
    if (until === undefined && !isCovered && !subject.key.startsWith('channel ')) return subject
    if (until === Infinity) state.messages.unmute(subject.name)

    const wasReported = settings.channels.some(({name}) => {
      const {phase = 'ends'} = state.messages.about(subject.key, name).sent ?? {}
      return phase !== 'ends'
    })
    return wasReported ? subject : {...subject, turns: []}
  }

  /** Reports the failure or recovery of a notification channel through the other channels. */
  reportChannel(channel: Channel, failed?: Failure): void {
    const {state, timing} = this.autopilot
    const since = timing.now() - BUSY_MS
    const isOverdue = state.messages
      .waiting(0)
      .some((queued) => queued.channel === channel.name && queued.createdAt < since)
    if (failed?.details?.isBusy === true && !isOverdue) return

    // Track a rejected email recipient separately from a failed channel, so that the email channel can still report the
    // problem to its other recipients.
    const isPartial = failed?.kind === 'partial'
    const step = nextStep('To test the channel', homelab`autopilot notify ${channel.name}`)
    state.transaction(() => {
      for (const name of [channelAlertName(channel), recipientOf(channel)]) {
        const problem = isPartial === (name === recipientOf(channel)) ? failed?.message : undefined
        const last = state.messages.subject(`channel ${name}`)?.turns.at(-1)
        const known = last?.event === 'channel_failed' ? last.text : undefined
        if (problem === known || (failed !== undefined && this.isInternetOutage(failed))) continue
        if (problem !== undefined) this.queue({event: 'channel_failed', name, body: problem, nextStep: step})
        else this.queue({event: 'service_recovered', name, body: 'alerts are delivered again', topic: 'channel'})
      }
    })
  }

  /** True if a channel failed because the internet connection is known to be down. */
  private isInternetOutage({kind}: Failure): boolean {
    return kind === 'unreachable' && this.autopilot.state.messages.isOpen('health', monitored('internet').name)
  }
}

/**
 * Returns the current time, but at least 1 ms after the previous alert event, so that events stay in order. If the
 * clock has jumped far back, just returns the current time.
 */
function nextAfter(last: SubjectChange | undefined, now: number): number {
  return last === undefined || last.at > now + CLOCK_TOLERANCE_MS ? now : Math.max(now, last.at + 1)
}

function lastReceived(notification: StoredNotification | undefined): LastReceived | undefined {
  if (notification?.phase === undefined) return undefined

  const {createdAt, isDoubtful = false, phase, seen = createdAt, sentAt} = notification
  return {at: seen, phase, sentAt: sentAt ?? createdAt, isCertain: sentAt !== undefined && !isDoubtful}
}

/**
 * Filters a notification by the events that a channel subscribes to (its `on` setting). A channel that subscribes to a
 * problem is also told when the problem is resolved.
 */
function wantedBy({on}: Channel, due: DueMessage | undefined): DueMessage | undefined {
  if (due === undefined) return undefined

  const isWanted = on.has(due.event) || due.phase === 'ends'
  return isWanted ? due : undefined
}
