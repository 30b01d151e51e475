import type {Clock} from './clock.js'
import type {GuestRecord, StorageRecord, VolumeRecord} from './state.js'
import type {Store} from './store.js'

const CYCLE_MS = 10_000
/** Delay between the cycles of two nodes. */
const PHASE_MS = 7000
/** Each server process caches the status values, from the start of a second on, for this time. */
const SECOND_MS = 1000
const KEEP_MS = 2000
/** Status values expire after this time. */
const FORGET_MS = 300_000
/** At instant speed, the first change becomes visible after this real time, and values are updated once a second. */
const BLINK_MS = 100
const INSTANT_CYCLE_MS = 1000
const NEVER = 0

/** When a node's pvestatd sent its status values: the last time, the time before, and the next time; epoch ms. */
interface Beat {
  last: number
  before: number
  next: number
  /** Bytes that volumes have used since then, by storage and (for local ones) node: `local pve1`. */
  readonly taken: Map<string, number>
}

/** The last known state of a VMID before a change. */
interface Former {
  /** Absent if no guest was known. */
  readonly guest: GuestRecord | undefined
  readonly at: number
  /** When the node sent newer values; until then, this state is shown. */
  until: number
  /** True if another guest has this VMID now. */
  isReused: boolean
}

/** A guest as its node last reported it to the others. */
interface SentGuest {
  readonly guest: GuestRecord
  /** When the values were sent, in epoch ms. */
  readonly at: number
  /** True if the values are those of a deleted guest that had the same VMID. */
  readonly isOther: boolean
}

/**
 * What nodes know about each other. The pvestatd of each node sends names, states and usage every ten seconds, at different
 * times. Only these times are stored, and the records of guests that have changed since. There are no timers: updates that are
 * due are processed before the next change and the next request.
 */
export class Broadcasts {
  /** If true, updates are sent only by `send`. */
  held = false
  private readonly beats = new Map<string, Beat>()
  private readonly former = new Map<number, Former[]>()
  /** New storages, and when each node first reported them. */
  private readonly added = new Map<string, Map<string, number>>()
  /** When each server process last refreshed its values. */
  private readonly readings = new Map<string, number>()
  private isUpToDate = true

  constructor(
    private readonly store: Store,
    private readonly clock: Clock,
  ) {
    store.beforeChange('guests', (vmid, guest) => this.remember(Number(vmid), guest))
    store.beforeChange('storages', (storage, before, after) => this.add(storage, before, after))
    store.beforeChange('volumes', (_, before, after) => this.count(before, after))
  }

  /** Starts as if all nodes had long known the current state. */
  reset(): void {
    this.beats.clear()
    this.former.clear()
    this.added.clear()
    this.readings.clear()
    const now = this.moment()
    for (const {node, nodeid, power, downSince = NEVER} of this.store.of('nodes').values()) {
      const last = power === 'off' ? downSince : now - this.lasts((nodeid * PHASE_MS) % CYCLE_MS)
      this.beats.set(node, {last, before: last, next: power === 'off' ? Infinity : last + this.cycle, taken: new Map()})
    }
  }

  /** Stops the updates of a node. At instant speed, its values expire at once. */
  silence(node: string): void {
    this.catchUp()
    const beat = {...this.beat(node), next: Infinity}
    this.beats.set(node, this.isInstant && !this.held ? {...beat, last: NEVER, before: NEVER} : beat)
  }

  isSilent(node: string): boolean {
    return this.beat(node).next === Infinity
  }

  /** Starts the updates of a node after the given time. */
  speakIn(seconds: number, node: string): void {
    this.catchUp()
    const next = this.moment() + (this.isInstant ? BLINK_MS : this.lasts(seconds * 1000))
    this.beats.set(node, {...this.beat(node), next})
  }

  /** Deletes everything that is known about a node. */
  forget(node: string): void {
    this.beats.delete(node)
  }

  /** Sends the updates of all nodes immediately, except for silent ones. */
  send(): void {
    this.catchUp()
    this.readings.clear()
    const at = this.moment()
    this.say(new Map([...this.beats].filter(([, {next}]) => next !== Infinity).map(([node]) => [node, at])))
  }

  /**
   * Which updates a server process knows: those sent before its last refresh. Without a process, all of them.
   * @returns epoch ms, for the methods below
   */
  read(process?: string): number {
    this.catchUp()
    if (process === undefined) return this.now()

    const now = this.moment()
    const known = this.readings.get(process)
    if (known !== undefined && now - known < this.lasts(KEEP_MS)) return known
    if (!this.isInstant) this.readings.set(process, now)
    return now
  }

  /** When the latest update in a reading was sent. If two readings have the same time, their values are equal. */
  latest(reading: number): number {
    return Math.max(NEVER, ...[...this.beats.keys()].map((node) => this.sentAt(node, reading)))
  }

  /** When a node sent its last update, in epoch ms. */
  sentAt(node: string, reading = Infinity): number {
    const {last, before} = this.beat(node)
    return last <= reading ? last : before
  }

  /** True if the last update of a node has not expired. */
  knows(node: string, reading: number): boolean {
    return reading - this.sentAt(node, reading) < this.lasts(FORGET_MS)
  }

  /** True if a node has reported a storage since it was added. */
  knowsStorage(storage: string, node: string, reading: number): boolean {
    const sent = this.added.get(storage)
    return sent === undefined || (sent.get(node) ?? Infinity) <= reading
  }

  /** The last reported state of a guest, or of an earlier one with the same VMID; undefined if there is none. */
  guest(guest: GuestRecord, reading: number): SentGuest | undefined {
    const former = this.former.get(guest.vmid)?.find(({until}) => until > reading)
    const sent = former ? former.guest : guest
    if (!sent) return undefined

    const at = Math.min(former?.at ?? Infinity, this.sentAt(sent.node, reading))
    return reading - at < this.lasts(FORGET_MS) ? {guest: sent, at, isOther: former?.isReused ?? false} : undefined
  }

  /** All guests as their nodes counted them in their last update. */
  *guests(reading: number): IterableIterator<GuestRecord> {
    const shown = new Map<number, Former>()
    for (const [vmid, list] of this.former) {
      const former = list.find(({until}) => until > reading)
      if (former) shown.set(vmid, former)
    }

    for (const guest of this.store.of('guests').values()) if (!shown.has(guest.vmid)) yield guest

    for (const {guest, at} of shown.values()) if (guest && at >= this.sentAt(guest.node, reading)) yield guest
  }

  /** Bytes that volumes have used since a node's last update, by storage and (for local ones) node: `local pve1`. */
  takenSince(node: string): ReadonlyMap<string, number> {
    return this.beat(node).taken
  }

  private get isInstant(): boolean {
    return this.clock.mode.kind === 'instant'
  }

  private now(): number {
    return Math.round(this.clock.nowMs())
  }

  /** Updates are sent at the start of a second; at instant speed at any time. */
  private moment(): number {
    const now = this.now()
    return this.isInstant ? now : now - (now % this.lasts(SECOND_MS))
  }

  private get cycle(): number {
    return this.isInstant ? INSTANT_CYCLE_MS : this.lasts(CYCLE_MS)
  }

  /** Converts a duration to the displayed time. */
  private lasts(ms: number): number {
    return ms / this.clock.pace
  }

  private beat(node: string): Beat {
    return this.beats.get(node) ?? {last: NEVER, before: NEVER, next: Infinity, taken: new Map()}
  }

  /** Stores the known state of a guest before it changes. */
  private remember(vmid: number, guest: GuestRecord | undefined): void {
    this.catchUp()
    const known = this.former.get(vmid)
    const last = known?.at(-1)
    if (last?.until === Infinity) {
      last.isReused ||= guest === undefined
      return
    }

    const at = guest ? this.sentAt(guest.node) : NEVER
    const former = {guest: at === NEVER ? undefined : guest, at, until: Infinity, isReused: false}
    if (known) known.push(former)
    else this.former.set(vmid, [former])

    this.hasten()
  }

  private add(storage: string, before: StorageRecord | undefined, after: StorageRecord | undefined): void {
    if (before && after) return

    this.catchUp()
    if (after) this.added.set(storage, new Map())
    else this.added.delete(storage)

    this.hasten()
  }

  /** Records how much a change of a volume changes the used space. */
  private count(before: VolumeRecord | undefined, after: VolumeRecord | undefined): void {
    const bytes = (after?.used ?? 0) - (before?.used ?? 0)
    if (bytes === 0) return

    this.catchUp()
    const {storage, node = ''} = (after ?? before)!
    const place = `${storage} ${node}`
    for (const {taken} of this.beats.values()) taken.set(place, (taken.get(place) ?? 0) + bytes)

    this.hasten()
  }

  /** At instant speed, shows the first change soon. */
  private hasten(): void {
    if (!this.isInstant || !this.isUpToDate) return

    this.isUpToDate = false
    const next = this.now() + BLINK_MS
    for (const beat of this.beats.values()) if (beat.next !== Infinity) beat.next = next
  }

  /** Processes all updates that are due. */
  private catchUp(): void {
    if (this.held) return

    const now = this.now()
    let due: Map<string, number> | undefined
    for (const [node, {next}] of this.beats) {
      if (next <= now) (due ??= new Map()).set(node, next + Math.floor((now - next) / this.cycle) * this.cycle)
    }

    if (due) this.say(due)
  }

  /** @param nodes when each node sends its update */
  private say(nodes: ReadonlyMap<string, number>): void {
    for (const [node, at] of nodes) {
      this.beats.set(node, {last: at, before: this.beat(node).last, next: at + this.cycle, taken: new Map()})
    }

    for (const sent of this.added.values()) for (const [node, at] of nodes) if (!sent.has(node)) sent.set(node, at)

    this.isUpToDate = true
    const now = this.now()
    const guests = this.store.of('guests')
    for (const [vmid, list] of this.former) {
      const guest = guests.get(vmid)
      const last = list.at(-1)
      if (guest && last?.until === Infinity) last.until = nodes.get(guest.node) ?? Infinity

      // server processes that have not refreshed yet still show replaced values
      const kept = list.filter(
        ({at, until}) => until > now - this.lasts(CYCLE_MS) / 2 && (guest || now - at < this.lasts(FORGET_MS)),
      )
      if (kept.length === 0) this.former.delete(vmid)
      else if (kept.length < list.length) this.former.set(vmid, kept)
    }
  }
}
