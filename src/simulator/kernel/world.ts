import type {Schema} from '../../schema/schema.js'
import {Access} from '../access/privileges.js'
import {Consoles} from '../console/consoles.js'
import type {GuestSystem} from '../qemu/agent/guest-system.js'
import {Broadcasts} from './broadcasts.js'
import {Clock, type ClockMode} from './clock.js'
import {FileLocks} from './file-locks.js'
import {die} from './pve-error.js'
import type {MetaRecord, NodeRecord} from './state.js'
import {Store} from './store.js'
import {Tasks} from './tasks.js'

/** How long other nodes need to notice that a node is gone, and that it is back (docs/proxmox/cluster.md, "Quorum loss"). */
const LOSS_SECONDS = 8
const RETURN_SECONDS = 3.9
/** How long connections to a node are refused after a power failure, in seconds. Then its address no longer exists. */
const REFUSED_SECONDS = 4
/**
 * How long a connection to a missing node takes to fail: the first one after a power failure, later ones, and those to nodes that
 * failed long ago.
 */
const FIRST_SEARCH_SECONDS = 20
const KNOWN_SEARCH_SECONDS = 1
const SEARCH_SECONDS = 3
/**
 * How long a node takes after power-on until other nodes see it, until its API answers, and from there to its first values
 * (docs/proxmox/cluster.md, "A node comes back").
 */
const RING_SECONDS = 4.1
const BOOT_SECONDS = 5
const FIRST_FIGURES_SECONDS = 12
/** How long the firmware and the boot loader take. */
const WAKE_SECONDS = 60

/** Why a request cannot be forwarded to another node, as the proxy reports it. */
interface Unreachable {
  readonly status: 595 | 596
  readonly reason: string
  /** Seconds until the error is reported. */
  readonly delay: number
}

/** One simulated cluster: state, clock, tasks and permissions. Handlers work with this object. */
export class World {
  readonly tasks: Tasks
  readonly access: Access
  readonly fileLocks: FileLocks
  /** The status updates that the nodes have sent each other. */
  readonly broadcasts: Broadcasts
  readonly consoles = new Consoles()
  /** The server processes that have measured the CPU usage of a node before, as `NODE/WORKER`. */
  readonly cpuReaders = new Set<string>()
  /** Runs real programs in VMs, for tests; absent: the guest agent gives fixed replies. */
  guestSystem: GuestSystem | undefined
  /** Called when a node has booted. */
  onBoot: (node: string) => void = () => undefined
  /** Fingerprint of each node's certificate, set by the server. */
  readonly fingerprints = new Map<string, string>()
  /** Certificate of each node in PEM, set by the server. */
  readonly certificates = new Map<string, string>()
  /** Certificate of the cluster's CA in PEM, set by the server. */
  caCertificate: string | undefined
  /** When each node first tried to reach a failed one, in epoch ms. */
  private readonly searches = new Map<string, number>()
  /** Cached replies of this second and the one before, and the version of the state that they belong to. */
  private answers = {now: new Map<string, object>(), before: new Map<string, object>(), second: 0, version: 0}
  private readonly memo = new Map<(record: never) => unknown, WeakMap<object, unknown>>()

  constructor(
    readonly store: Store,
    readonly clock: Clock,
    public schema: Schema,
  ) {
    this.tasks = new Tasks(store, clock)
    this.access = new Access(store, schema.version)
    this.fileLocks = new FileLocks(clock)
    this.broadcasts = new Broadcasts(store, clock)
  }

  /** Returns `derive(record)`, and caches the result as long as the record exists. Records are immutable, so it never changes. */
  derived<R extends object, T>(record: R, derive: (record: R) => T): T {
    let known = this.memo.get(derive as (record: never) => unknown)
    if (!known) this.memo.set(derive as (record: never) => unknown, (known = new WeakMap()))

    let value = known.get(record) as T | undefined
    if (value === undefined) known.set(record, (value = derive(record)))
    return value
  }

  /**
   * Caches the result of `make` until the state changes, for at most two seconds. For long lists that clients poll. The result is
   * frozen, and its JSON text is cached as well.
   */
  answerOnce<T extends object>(question: string, make: () => T): T {
    const {version} = this.store
    const second = Math.floor((this.clock.nowMs() * this.clock.pace) / 1000)
    if (version !== this.answers.version) {
      this.answers = {now: new Map(), before: new Map(), second, version}
    } else if (second !== this.answers.second) {
      this.answers = {
        now: new Map(),
        before: second === this.answers.second + 1 ? this.answers.now : new Map(),
        second,
        version,
      }
    }

    const {now, before} = this.answers
    let answer = (now.get(question) ?? before.get(question)) as T | undefined
    if (!answer) now.set(question, (answer = Object.freeze(make())))
    return answer
  }

  get meta(): MetaRecord {
    return this.store.of('meta').get('world') ?? die('the simulator has no state')
  }

  get release(): Schema['version'] {
    return this.schema.version
  }

  /** Deletes everything, including tasks and timers, before a new fixture is loaded. */
  restart(): void {
    this.tasks.close()
    this.fileLocks.clear()
    this.consoles.cut()
    this.clock.clear()
    this.store.clear()
  }

  /** Stops the simulation; the state stays in its directory. */
  close(): void {
    this.tasks.close()
    this.consoles.cut()
    this.clock.stop()
    this.store.close()
  }

  /** Continues with a loaded state; tasks of the earlier process are marked as ended. */
  resume(): void {
    this.tasks.recover()
    this.broadcasts.reset()
  }

  node(name: string): NodeRecord {
    return this.store.of('nodes').get(name) ?? die(`no such cluster node '${name}'`)
  }

  /** The nodes of the cluster, by name. */
  members(): readonly NodeRecord[] {
    return [...this.store.of('nodes').values()].filter((node) => node.member)
  }

  /** True if a node sees another one (or itself) as a member of the cluster. Changes are noticed with a delay. */
  sees(from: string, to: NodeRecord): boolean {
    if (from === to.node) return to.power !== 'off'

    const self = this.store.of('nodes').get(from)
    return self !== undefined && this.isInRing(self) && this.isInRing(to)
  }

  /** True if two nodes can connect to each other at this moment. */
  reaches(from: string, to: NodeRecord): boolean {
    if (from === to.node) return to.power !== 'off'
    return to.power !== 'off' && to.connected && (this.store.of('nodes').get(from)?.connected ?? false)
  }

  /** True if the node belongs to the majority of its cluster. A stand-alone server always does. */
  isQuorate(from: string): boolean {
    return this.isMajority(from, (node) => this.sees(from, node))
  }

  /** True if the node will still have quorum when all nodes have noticed the latest changes. */
  willBeQuorate(from: string): boolean {
    return this.isMajority(from, (node) => this.reaches(from, node))
  }

  /**
   * Seconds until the cluster has reorganized itself after losing a node; 0 if it has. Until then, all writes wait
   * (docs/proxmox/cluster.md, "A node loses power").
   */
  ringFormsIn(from: string): number {
    const changes = this.members()
      .filter((node) => node.node !== from || !node.connected)
      .map(lostSince)
    const left = changes.map((since) => (since === undefined ? 0 : this.secondsLeft(since, LOSS_SECONDS)))
    return Math.max(0, ...left)
  }

  /**
   * Status of a node in the lists of another one (docs/proxmox/stale-views.md, "Silent nodes").
   * @param reading which updates the server process knows
   */
  nodeStatus(from: string, node: NodeRecord, reading = this.broadcasts.read()): 'offline' | 'online' | 'unknown' {
    if (!this.sees(from, node)) return 'offline'
    return this.broadcasts.knows(node.node, reading) ? 'online' : 'unknown'
  }

  /** @throws PveError 500 `cluster not ready - no quorum?` on a node without quorum */
  checkQuorum(node: string): void {
    if (!this.isQuorate(node)) die('cluster not ready - no quorum?')
  }

  /** Why a request cannot be forwarded to another node; undefined if it can. */
  unreachable(from: string, to: NodeRecord): Unreachable | undefined {
    if (from === to.node) return undefined

    const refused = {status: 595, reason: 'Connection refused', delay: 0} as const
    if (to.power === 'refusing' || (to.power === 'on' && this.isStarting(to))) return refused
    if (this.reaches(from, to)) return undefined
    if (to.power === 'off' && to.downSince !== undefined && this.secondsLeft(to.downSince, REFUSED_SECONDS) > 0) {
      return refused
    }

    return {status: 595, reason: 'No route to host', delay: this.searchSeconds(from, to)}
  }

  /** How long a connection to a missing node takes to fail. Requests during the first attempt after a failure wait until that ends. */
  private searchSeconds(from: string, {node, power, downSince}: NodeRecord): number {
    // After some minutes, the other nodes have forgotten the failed one.
    if (power !== 'off' || !this.broadcasts.knows(node, this.clock.nowMs())) return SEARCH_SECONDS

    const search = `${from} ${node} ${downSince}`
    const began = this.searches.get(search) ?? this.clock.nowMs()
    this.searches.set(search, began)
    return Math.max(KNOWN_SEARCH_SECONDS, this.secondsLeft(began, FIRST_SEARCH_SECONDS))
  }

  /** True if a node is on, but its API does not answer yet. */
  isStarting(node: NodeRecord): boolean {
    return this.secondsLeft(node.bootedAt, BOOT_SECONDS) > 0
  }

  /**
   * Simulates a power failure of a node: its tasks end, and the last values of its guests stay visible for five minutes.
   * @param secondsAgo when it happened, because other nodes need some seconds to notice
   */
  killNode(name: string, secondsAgo = 0): void {
    if (this.node(name).power === 'off') return

    const since = this.clock.nowMs() - secondsAgo * 1000
    this.broadcasts.silence(name)
    this.store.of('nodes').update(name, {power: 'off', downSince: since})
    this.tasks.nodeDied(name)
    this.consoles.cut(name)
  }

  /** Disconnects a node from all others; it continues to run. */
  cutNode(name: string): void {
    if (!this.node(name).connected) return

    this.store.of('nodes').update(name, {connected: false, cutSince: this.clock.nowMs(), joinedSince: undefined})
  }

  /** Connects a node to the others again. */
  joinNode(name: string): void {
    if (this.node(name).connected) return

    this.store.of('nodes').update(name, {connected: true, cutSince: undefined, joinedSince: this.clock.nowMs()})
  }

  /** Delivers a Wake-on-LAN packet. A node that is on or already booting ignores it. */
  wakeNode(name: string): void {
    const before = this.store.of('nodes').get(name)
    if (before?.power !== 'off') return

    this.clock.after(WAKE_SECONDS, () => {
      if (this.store.of('nodes').get(name) === before) this.bootNode(name)
    })
  }

  /** Boots a node: its guests are stopped, and its earlier tasks are marked as interrupted. */
  bootNode(name: string): void {
    this.store.of('nodes').update(name, {
      power: 'on',
      downSince: undefined,
      daemonDown: undefined,
      blockedWorkers: undefined,
      bootedAt: this.clock.nowMs(),
    })
    this.broadcasts.forget(name)
    this.broadcasts.speakIn(BOOT_SECONDS + FIRST_FIGURES_SECONDS, name)
    for (const guest of [...this.store.of('guests').values()]) {
      if (guest.node === name && guest.run) this.store.of('guests').update(guest.vmid, {run: undefined})
    }

    this.tasks.recover(name)
    this.clock.after(BOOT_SECONDS, () => {
      if (this.node(name).power === 'on') this.onBoot(name)
    })
  }

  /** A node that is disconnected from the others cannot reach the quorum device either. */
  private isMajority(from: string, isPresent: (node: NodeRecord) => boolean): boolean {
    const members = this.members()
    const {quorumDevice: device} = this.meta
    const deviceVotes = device?.algorithm === 'lms' ? Math.max(1, members.length - 1) : 1
    const more = device === undefined ? 0 : deviceVotes
    const isReached = device?.connected === true && this.store.of('nodes').get(from)?.connected === true
    return members.filter((node) => isPresent(node)).length + (isReached ? more : 0) > (members.length + more) / 2
  }

  /** True if the other nodes see this one as a member of the cluster. Changes are noticed with a delay. */
  private isInRing({power, connected, downSince, cutSince, joinedSince, bootedAt}: NodeRecord): boolean {
    if (power === 'off') return downSince !== undefined && this.secondsLeft(downSince, LOSS_SECONDS) > 0
    if (!connected) return cutSince !== undefined && this.secondsLeft(cutSince, LOSS_SECONDS) > 0
    if (this.secondsLeft(bootedAt, RING_SECONDS) > 0) return false
    return joinedSince === undefined || this.secondsLeft(joinedSince, RETURN_SECONDS) === 0
  }

  /** Remaining seconds of a period that started at the given time; always 0 at instant speed. */
  secondsLeft(sinceMs: number, seconds: number): number {
    if (this.clock.mode.kind === 'instant') return 0
    return Math.max(0, seconds - ((this.clock.nowMs() - sinceMs) * this.clock.pace) / 1000)
  }
}

function lostSince(node: NodeRecord): number | undefined {
  if (node.power === 'off') return node.downSince
  return node.connected ? undefined : node.cutSince
}

/** Creates a world in memory, or continues with the state in a directory. */
export function openWorld(schema: Schema, clock: ClockMode, directory?: string): World {
  const store: Store = new Store(directory, () => running.nowMs())
  const running = new Clock(clock, store.loadedTime)
  return new World(store, running, schema)
}
