import {
  byCause,
  kindOfEvent,
  messageOf,
  type Notification,
  type NotificationEvent,
  type Topic,
} from '../settings/notification.js'
import {monitored, serviceInName} from '../settings/monitored.js'
import {withConfigFile} from '../settings/suggested-commands.js'
import type {Channel} from '../settings/settings.js'
import type {Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {uuidFrom} from '../../domain/text/uuid.js'
import {CLOCK_TOLERANCE_MS} from '../../domain/time/clock.js'
import {momentsIn} from '../../domain/time/zone.js'
import {isOver, type StoredNotification, type Subject, type Turn} from '../state/messages.js'
import type {Autopilot} from '../autopilot.js'
import {dueMessage, type DueMessage, type Told} from './due.js'
import {remedyFor} from './remedy.js'

export interface UnsentMessage {
  readonly channel: string
  readonly reason: string
}

interface EventDetails {
  /** Topic of the problem, if the kind of event does not determine it. */
  readonly topic?: Topic
  /** Identifies the problem, if its name changes. Default: the name. */
  readonly id?: string
  /** When it began, if that is earlier than now. */
  readonly since?: number
  /** Consequences of the problem. */
  readonly effect?: string
  /** Replaces the title of the event. */
  readonly title?: string
}

const RETRY_MS = 30_000
/** How long a message is reserved for the process that sends it. If that process dies, others send it after this time. */
const LEASE_MS = 120_000
const KEPT_MS = 72 * 3_600_000
/** Maximum number of causes that are reported in separate messages. If there are more, they are combined. */
const MAX_SINGLE = 3
const UNACCEPTED = 'This channel did not accept the text. To read it: homelab autopilot notify --history'
/** A server that asks to try again later gets this time before it counts as failed. */
const BUSY_MS = 15 * 60_000
/** While messages are sent, new ones may become due. */
const MAX_ROUNDS = 5
/** Multiples of this number spread evenly between 0 and 1. */
const GOLDEN = 0.618_033_988_749_895

/** Records problems and news, and tells each channel what it does not know yet. Nothing is lost if this process ends. */
export class Outbox {
  private readonly timeText: (time: number) => string

  constructor(private readonly autopilot: Autopilot) {
    this.timeText = momentsIn(autopilot.settings.timeZone)
  }

  /**
   * Records an event. Must be called in the transaction that records its reason. `dueMessage` decides when channels hear of
   * problems and their ends; news are sent to all that want them.
   */
  queue(
    event: NotificationEvent,
    name: string,
    text: string,
    {effect, id = name, since, title, ...more}: EventDetails = {},
  ): void {
    const {messages} = this.autopilot.state
    const {isEnd = false, problem, topic = more.topic} = kindOfEvent(event)
    const all = this.autopilot.settings.channels
    if (topic === undefined) return this.announce(event, name, text, all)
    const key = `${more.topic ?? topic} ${id}`
    const {file} = this.autopilot.settings
    const known = messages.subject(key) ?? {key, file, name, turns: []}
    let informed: readonly Channel[] = []
    if (!isOver(known) || !isEnd) {
      const turn: Turn = {
        at: nextAfter(known.turns.at(-1), this.autopilot.timing.now()),
        event,
        text,
        ...defined({effect, since, title}),
      }
      const subject = {...known, file, name, turns: [...known.turns, turn]}
      informed = this.settle(isEnd ? this.ended(subject) : subject)
    }

    // A success is news even for channels that knew of no problem.
    if (isEnd && !problem)
      this.announce(
        event,
        name,
        text,
        all.filter((channel) => !informed.includes(channel)),
      )
  }

  /** Ends a problem without a message, for example because the user has acknowledged it. */
  dismiss({id, topic}: {readonly topic: Topic; readonly id: string}): void {
    const {settings, state} = this.autopilot
    const subject = state.messages.subject(`${topic} ${id}`)
    if (subject === undefined) return
    for (const {name} of settings.channels) {
      const {waiting} = state.messages.about(subject.key, name)
      if (waiting !== undefined) state.messages.withdraw(waiting)
    }

    state.messages.putSubject({...subject, turns: []}, true)
  }

  /** Tries once to send a message that cannot be queued, e.g. because the disk is full. */
  async sendUnrecorded(event: NotificationEvent, service: string, text: string): Promise<boolean> {
    const id = this.newId()
    const message = messageOf(id, [{id, event, service, text, createdAt: this.autopilot.timing.now()}])
    const channels = this.autopilot.settings.channels.filter(({on}) => on.has(event))
    const results = await Promise.all(channels.map((channel) => channel.send(message, this.autopilot.programs)))
    return channels.length === 0 || results.some((sent) => sent.isOk() || sent.error.kind === 'outcome-unknown')
  }

  /** Returns the notifications that were not sent yet, oldest first. */
  waiting(): StoredNotification[] {
    this.autopilot.state.transaction(() => this.settleAll())
    return this.autopilot.state.messages.waiting(this.autopilot.timing.now() - KEPT_MS)
  }

  /** Sends all notifications that are due, and returns the channels that failed. */
  async deliver(): Promise<UnsentMessage[]> {
    const failed = new Map<string, string>()
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const due = this.due()
      const channels = this.autopilot.settings.channels.filter(({name}) => due.some(({channel}) => channel === name))
      if (channels.length === 0) break
      const sent = await Promise.all(
        channels.map(async (channel) => {
          const own = due.filter((one) => one.channel === channel.name)
          return {channel, problem: await this.deliverTo(channel, own)}
        }),
      )
      for (const {channel, problem} of sent) {
        if (problem !== undefined) failed.set(channel.name, problem.message)
        this.record(channel, problem)
      }
    }

    return [...failed].map(([channel, reason]) => ({channel, reason}))
  }

  private newId(): string {
    const {state, timing} = this.autopilot
    // Unique among the recorded ones whatever the random numbers are.
    const offset = state.messages.last() * GOLDEN
    let digit = 0
    return uuidFrom(() => (timing.random() + offset * ++digit) % 1)
  }

  private announce(event: NotificationEvent, service: string, text: string, channels: readonly Channel[]): void {
    const notification = {id: this.newId(), event, service, text, createdAt: this.autopilot.timing.now()}
    for (const {name, on} of channels) if (on.has(event)) this.autopilot.state.messages.add(notification, name)
  }

  /** Decides what is still to be said of all subjects, and reserves what is due. */
  private due(): StoredNotification[] {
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
    for (const subject of messages.unsettled(this.autopilot.settings.file))
      if (this.isForgotten(subject)) messages.putSubject({...subject, turns: []}, true)
      else this.settle(subject)
  }

  /**
   * True while the run is in progress that an event is from: others in the run may have the same cause, and become one message with
   * it. Nobody waits long for that.
   */
  private isEarly(topic: Topic, {name, turns}: Subject): boolean {
    const {settings, state, timing} = this.autopilot
    const {at = 0} = turns.at(-1) ?? {}
    const isRun = topic === 'backup' || topic === 'update' || topic === 'restore-test'
    return isRun && timing.now() - at < settings.cooldownMs / 4 && state.isRunning(name)
  }

  /** True for the health of a service that was removed from the autopilot file. */
  private isForgotten({key, name}: Subject): boolean {
    const service = serviceInName(name)
    const {services} = this.autopilot.settings.monitoring
    return key.startsWith('health ') && service !== undefined && !services.some((one) => one.name === service)
  }

  /**
   * Replaces the waiting notifications about a subject by what is true now.
   * @returns the channels that are told about its end
   */
  private settle(subject: Subject): readonly Channel[] {
    const {settings, state, timing} = this.autopilot
    const {key, name, turns} = subject
    const topic = key.split(' ')[0] as Topic
    const now = timing.now()
    const rules = {cooldownMs: settings.cooldownMs, remedy: remedyFor(topic, name), timeText: this.timeText}
    const isMuted = this.muteOf(name) !== undefined
    let id: string | undefined
    const seen = turns.at(-1)?.at ?? now
    const isEarly = this.isEarly(topic, subject)
    let isSettled = isOver(subject)
    const informed = settings.channels.filter((channel) => {
      if (name === nameOf(channel)) return false
      const {sent, waiting} = state.messages.about(key, channel.name)
      // The result of sending is not known yet.
      if (waiting?.isHeld === true) return (isSettled = false)
      const isDoubtful = waiting?.message !== undefined
      const told = toldBy(isDoubtful ? waiting : sent)
      // A channel that fails has nothing to say of others: they may have the same cause.
      const isSilent = isMuted || (topic === 'channel' && this.autopilot.state.messages.isOpen(topic, nameOf(channel)))
      if (isSilent) isSettled = false
      const wanted = isSilent ? undefined : wantedBy(channel, dueMessage(turns, told, now, rules), told)
      const due = isEarly ? undefined : wanted
      const isSame = waiting !== undefined && isAlike(waiting, due)
      if (waiting !== undefined && !isSame && !(isDoubtful && due === undefined)) state.messages.withdraw(waiting)
      if (isSame && !isDoubtful && due !== undefined && waiting.text !== due.text)
        state.messages.rewrite(waiting, due, seen)
      if (!isSame && due !== undefined) {
        const {begun: _, ...what} = due
        id ??= this.newId()
        state.messages.add({...what, id, service: name, createdAt: now}, channel.name, {subject: key, seen})
      }

      if (wanted !== undefined || (told !== undefined && told.phase !== 'ends') || isDoubtful) isSettled = false
      return wanted?.phase === 'ends'
    })
    state.messages.putSubject(subject, isSettled)
    return informed
  }

  /** Returns until when nothing is said of a name; undefined if it is not muted. */
  private muteOf(name: string): number | undefined {
    const mutes = this.autopilot.state.messages.mutes()
    return mutes.get(name) ?? mutes.get(name.split(' ')[0] ?? '')
  }

  /** Ends the silence about what works again. What happened in silence is not mentioned later. */
  private ended(subject: Subject): Subject {
    const {messages} = this.autopilot.state
    const until = this.muteOf(subject.name)
    if (until === undefined && !subject.key.startsWith('channel ')) return subject
    if (until === Infinity) messages.unmute(subject.name)
    const isKnown = this.autopilot.settings.channels.some(({name}) => {
      const {phase = 'ends'} = messages.about(subject.key, name).sent ?? {}
      return phase !== 'ends'
    })
    return isKnown ? subject : {...subject, turns: []}
  }

  private async deliverTo(channel: Channel, due: readonly StoredNotification[]): Promise<Failure | undefined> {
    const {installation, programs, state, timing} = this.autopilot
    let refused: Failure | undefined
    for (const [id, notifications] of this.messages(due)) {
      const ids = notifications.map((one) => one.id)
      // The id is recorded before sending. After a crash, the message is sent again with the same id, so that receivers can
      // ignore the repetition.
      state.messages.update(channel.name, ids, {message: id})
      const readable = notifications.map((notification) =>
        forReaders({...notification, text: withConfigFile(notification.text, installation.customFile)}),
      )
      const send = (all: readonly Notification[]): Promise<Result<void, Failure>> =>
        channel.send({...messageOf(id, all, this.timeText), ...this.linkTo(notifications)}, programs)
      let sent = await send(readable)
      // A text that a server does not accept, e.g. because a guest has written what spam filters look for, would hold up all others.
      if (sent.isErr() && sent.error.kind === 'refused')
        sent = await send(readable.map((one) => ({...one, text: UNACCEPTED})))
      // What some recipients have got is not sent again.
      if (sent.isErr() && sent.error.kind === 'partial') refused = sent.error
      else if (sent.isErr()) {
        // A message that certainly did not arrive, by no attempt, may be combined with others next time.
        const isNew = notifications.every(({message: earlier}) => earlier === undefined)
        if (isNew && sent.error.kind !== 'outcome-unknown') state.messages.update(channel.name, ids, {message: null})
        const waiting = due.map((one) => one.id)
        state.messages.update(channel.name, waiting, {notBefore: timing.now() + RETRY_MS})
        return sent.error
      }

      state.messages.update(channel.name, ids, {sentAt: timing.now()})
    }

    return refused
  }

  /** Returns the page of the dashboard about notifications: that of their service, or the first one. */
  private linkTo(notifications: readonly StoredNotification[]): {readonly url?: string} {
    const {dashboardUrl, services} = this.autopilot.settings
    if (dashboardUrl === undefined) return {}
    const names = new Set(notifications.map(({service}) => service.split(/[ @]/)[0]))
    const [service] = services.filter(({name}) => names.has(name))
    return {url: names.size === 1 && service ? `${dashboardUrl}/services/${service.name}` : `${dashboardUrl}/`}
  }

  private messages(due: readonly StoredNotification[]): Map<string, StoredNotification[]> {
    const messages = new Map<string, StoredNotification[]>()
    const causes = byCause(due.filter(({message}) => message === undefined))
    const digest = causes.length > MAX_SINGLE ? this.newId() : undefined
    const ids = new Map(causes.flatMap((group) => group.map((one) => [one, digest ?? group[0]?.id] as const)))
    for (const one of due) {
      const id = one.message ?? ids.get(one) ?? one.id
      messages.set(id, [...(messages.get(id) ?? []), one])
    }

    return messages
  }

  /** Reports a channel that fails through the others, and when it works again. */
  private record(channel: Channel, failed: Failure | undefined): void {
    const {state, timing} = this.autopilot
    const since = timing.now() - BUSY_MS
    const isWaiting = state.messages.waiting(0).some((one) => one.channel === channel.name && one.createdAt < since)
    if (failed?.details?.['isBusy'] === true && !isWaiting) return
    // The channel itself can report a recipient that is refused, to the others.
    const isPart = failed?.kind === 'partial'
    state.transaction(() => {
      for (const name of [nameOf(channel), partOf(channel)]) {
        const problem = isPart === (name === partOf(channel)) ? failed?.message : undefined
        const last = state.messages.subject(`channel ${name}`)?.turns.at(-1)
        const known = last?.event === 'channel_failed' ? last.text : undefined
        if (problem === known || (failed !== undefined && this.isBlamed(failed))) continue
        if (problem !== undefined) this.queue('channel_failed', name, problem)
        else this.queue('service_recovered', name, 'it gets messages again', {topic: 'channel'})
      }
    })
  }

  /** True if the internet connection is known to be the cause of a failure. */
  private isBlamed({kind}: Failure): boolean {
    return kind === 'unreachable' && this.autopilot.state.messages.isOpen('health', monitored('internet').name)
  }
}

/** Names of a channel, and of some of its recipients, in messages. */
const nameOf = ({name}: Channel): string => `channel ${name}`
const partOf = ({name}: Channel): string => `part of channel ${name}`

/** Returns a time for a turn that is later than the last one, unless that is from a clock that was ahead. */
function nextAfter(last: Turn | undefined, now: number): number {
  return last === undefined || last.at > now + CLOCK_TOLERANCE_MS ? now : Math.max(now, last.at + 1)
}

/** Returns what a receiver gets of a notification. */
function forReaders({cause, createdAt, event, id, phase, service, text, title}: StoredNotification) {
  return {id, event, service, text, createdAt, ...defined({phase, cause, title})}
}

function toldBy(one: StoredNotification | undefined): Told | undefined {
  if (one?.phase === undefined) return undefined
  const {createdAt, isDoubtful = false, phase, seen = createdAt, sentAt} = one
  return {at: seen, phase, sentAt: sentAt ?? createdAt, isCertain: sentAt !== undefined && !isDoubtful}
}

/** A channel that knows of a problem also hears of its end. */
function wantedBy({on}: Channel, due: DueMessage | undefined, told: Told | undefined): DueMessage | undefined {
  if (due === undefined) return undefined
  const isWanted = on.has(due.event) || (due.phase === 'ends' && (told !== undefined || on.has(due.begun)))
  return isWanted ? due : undefined
}

function isAlike({phase}: StoredNotification, due: DueMessage | undefined): boolean {
  return phase === due?.phase || (phase === 'lasts' && due?.phase === 'begins')
}
