import {err, ok, type Result} from 'neverthrow'
import {checkFailed} from '../../../../src/autopilot/core/settings/check-outcome.js'
import type {HealthCheck} from '../../../../src/autopilot/core/settings/health-check.js'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {EVENT_GROUPS, type Message, type Phase} from '../../../../src/autopilot/core/settings/notification.js'
import type {Channel, ServiceChecks} from '../../../../src/autopilot/core/settings/settings.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {ClusterWatch, type ClusterHealthFacts} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {Outbox} from '../../../../src/autopilot/notifications/outbox.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {dice} from '../../placement/random-clusters.js'
import {FakeClock} from '../../time/fake-clock.js'
import {DEFAULTS} from '../autopilot-settings.js'
import {memoryDatabase} from '../memory-database.js'
import {StubAutopilot} from '../stub-autopilot.js'

const INTERVAL_MS = 60_000
/** In each step, the daemon checks some of the services. */
const PARTS = 2
const STEP_MS = INTERVAL_MS / PARTS
const COOLDOWN_MS = 16 * INTERVAL_MS
const STEPS = 56
const CHANNELS = ['mail', 'phone']

/**
 * Everything that can fail, with its dependencies. The guest has no checks, so its state comes from the cluster's guest
 * list.
 */
const NEEDS = {api: [], 'node pve1': ['api'], guest: ['node pve1', 'api'], db: [], web: ['db'], nas: []} as const
type Thing = keyof typeof NEEDS
const THINGS = Object.keys(NEEDS) as Thing[]
const nameOf = (thing: Thing): string => (thing === 'api' ? monitored('api').name : thing)

const ping = (host: string): HealthCheck => ({type: 'ping', host, timeoutMs: 1})
const SERVICES: readonly ServiceChecks[] = [
  {name: 'guest', dependsOn: [], checks: [], guest: {type: 'vm'}},
  ...(['db', 'web', 'nas'] as const).map((name) => ({name, dependsOn: NEEDS[name], checks: [ping(name)]})),
]

/** An alert that a channel received. */
interface Heard {
  readonly name: string
  readonly phase: Phase | undefined
  /** When the problem began, as the message says. */
  readonly since: string | undefined
  readonly at: number
}

/** The behavior of a channel. With `lost` and `late`, the sender cannot tell whether an alert arrived. */
type Mood = 'late' | 'lost' | 'off' | 'works'

/**
 * Injects random outages while the daemon restarts, `check` runs concurrently, and channels fail.
 * @returns the violations in the alerts
 */
export async function randomOutages(seed: number): Promise<readonly string[]> {
  const die = dice(seed)
  const clock = Object.assign(new FakeClock(), {random: die.next})
  const database = await memoryDatabase()
  const broken = new Set<Thing>()
  const moods = new Map<string, Mood>(CHANNELS.map((name) => [name, 'works']))
  const said = new Map<string, Heard[]>()
  const wrongs: string[] = []
  /** The start of each outage whose dependencies are healthy. */
  const since = new Map<Thing, number>()
  const outages: {readonly thing: Thing; readonly from: number}[] = []
  const doubts = new Set<string>()
  const threshold = die.between(1, 3)

  const receive = (channel: string, {id, notifications}: Message, seen: Set<string>): void => {
    if (seen.has(id)) return

    seen.add(id)
    const heard = said.get(channel) ?? []
    for (const {phase, service, text} of notifications) {
      const since = /^Since .*/m.exec(text)?.[0]
      const last = heard.findLast(({name}) => name === service)
      const isSame = phase === 'begins' && last?.phase !== 'ends' && last?.since === since && since !== undefined
      if (isSame && !doubts.has(`${channel} ${service}`)) wrongs.push(`${channel} hears twice that ${service} is down`)

      heard.push({name: service, phase, since, at: clock.now()})
    }

    said.set(channel, heard)
  }

  const channels = CHANNELS.map((name): Channel => {
    const seen = new Set<string>()
    return {
      name,
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(undefined),
      async send(message): Promise<Result<void, Failure>> {
        const mood = moods.get(name)
        if (mood === 'works' || mood === 'late') receive(name, message, seen)
        // After a lost response, a duplicate alert is better than none.
        if (mood !== 'off') {
          for (const {service} of message.notifications) {
            doubts[mood === 'works' ? 'delete' : 'add'](`${name} ${service}`)
          }
        }

        return mood === 'works' ? ok(undefined) : err(failure(mood === 'off' ? 'unreachable' : 'outcome-unknown', 'no'))
      },
    }
  })

  const facts = (): Result<ClusterHealthFacts, Failure> => {
    if (broken.has('api')) return err(failure('unreachable', 'Cannot list the nodes: no answer'))

    const status = broken.has('node pve1') ? 'offline' : 'online'
    const running = status === 'offline' ? 'unknown' : broken.has('guest') ? 'stopped' : 'running'
    const guest = {vmid: 100, name: 'guest', node: 'pve1', type: 'qemu', template: false, tags: []} as const
    return ok({
      quorate: true,
      unavailable: [],
      storages: [],
      nodes: [{node: 'pve1', status}],
      guests: [{...guest, status: running}],
    })
  }

  const monitoring = {...DEFAULTS.monitoring, cluster: true, services: SERVICES, uplink: []}
  const settings = {
    ...DEFAULTS,
    channels,
    cooldownMs: COOLDOWN_MS,
    monitoring: {...monitoring, intervalMs: INTERVAL_MS, failureThreshold: threshold},
  }
  /** A process; `meanwhile` happens after it has read the state of the cluster. */
  const start = (meanwhile: () => Promise<void>) =>
    new StubAutopilot({
      settings,
      timing: clock,
      health: new HealthRecords(database),
      state: new AutopilotState(database, () => clock.now(), process.pid),
    })
      .with(Checker, {
        probe: async ({host}: HealthCheck) =>
          broken.has(host as Thing) ? checkFailed(`${String(host)} does not answer`) : undefined,
      })
      .with(ClusterWatch, {
        async read() {
          const read = facts()
          await meanwhile()
          return read
        },
      })
  const {signal} = new AbortController()
  const isBlamed = (thing: Thing): boolean =>
    NEEDS[thing].some((dependency) => broken.has(dependency) || isBlamed(dependency))
  const change = (): void => {
    const thing = die.pick(THINGS)
    if (!broken.delete(thing)) broken.add(thing)

    for (const subject of THINGS) {
      const from = since.get(subject)
      const isBroken = broken.has(subject) && !isBlamed(subject)
      if (isBroken === (from !== undefined)) continue
      if (isBroken) since.set(subject, clock.now())
      else since.delete(subject)
      if (from !== undefined && clock.now() - from > (threshold + 1) * INTERVAL_MS) outages.push({thing: subject, from})
    }
  }

  const check = async (): Promise<void> => {
    const other = start(async () => {})
    await other.part(Monitor).check(SERVICES, signal)
    await other.part(Outbox).deliver()
  }

  const meanwhile = async (): Promise<void> => {
    if (!isRandom || !die.chance(0.05)) return

    clock.advance(die.between(1, 5000))
    change()
    await check()
  }

  let isRandom = true
  let daemon = start(meanwhile)
  const step = async (at: number): Promise<void> => {
    const options = {repeat: false, maxAgeMs: INTERVAL_MS * 0.9}
    const part = SERVICES.filter((_, index) => index % PARTS === at % PARTS)
    await daemon.part(Monitor).check(part, signal, options)
    await daemon.part(Outbox).deliver()
    clock.advance(STEP_MS)
  }

  for (let at = 0; at < STEPS; at++) {
    if (die.chance(0.2)) change()
    if (die.chance(0.1)) daemon = start(meanwhile)
    if (die.chance(0.1)) await check()

    for (const name of CHANNELS) {
      if (die.chance(0.15)) moods.set(name, die.pick(['late', 'lost', 'off', 'works', 'works']))
    }

    await step(at)
  }

  isRandom = false
  for (const channel of channels) {
    moods.set(channel.name, 'works')
    // The owner tests the repaired channel, which ends its pause.
    daemon.part(Outbox).recordTest(channel)
  }

  const judge = (isStable: boolean): void => {
    for (const channel of CHANNELS) {
      for (const thing of THINGS) {
        const last = said.get(channel)?.findLast(({name}) => name === nameOf(thing))?.phase ?? 'ends'
        if (last === 'unstable' && !isStable) continue

        const isDown = last !== 'ends'
        // The state of what depends on something broken cannot be known, and is not reported.
        if (isBlamed(thing) || isDown === broken.has(thing)) continue

        wrongs.push(`the last message of ${channel} about ${thing} is ${last}${isStable ? ' in the end' : ''}`)
      }
    }
  }

  const stepsOf = (intervals: number): number => (intervals * INTERVAL_MS) / STEP_MS
  for (let at = 0; at < stepsOf(threshold + 1); at++) await step(STEPS + at)

  judge(false)
  for (let at = 0; at < stepsOf(COOLDOWN_MS / INTERVAL_MS / 4); at++) await step(at)

  judge(true)
  for (const channel of CHANNELS) {
    for (const {from, thing} of outages) {
      const heard = said.get(channel)?.filter(({name}) => name === nameOf(thing)) ?? []
      // A channel that has not heard of the previous recovery gets no alert for the next outage.
      const isKnown = (heard.findLast(({at}) => at < from)?.phase ?? 'ends') !== 'ends'
      if (!isKnown && !heard.some(({at}) => at >= from)) wrongs.push(`${channel} never hears that ${thing} was down`)
    }
  }

  database.close()
  // Yield to the event loop, or no memory is freed until the last history has ended.
  await new Promise<void>((resolve) => void setImmediate(resolve))
  return wrongs
}
